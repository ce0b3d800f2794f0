package balancetest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/longtest"
	"likectl/pkg/retry"
)

const (
	// loadClients ask at the same time, each for a user of its own.
	loadClients = 16
	loadItems   = 20
)

// Request is one request of a load and how it ended.
type Request struct {
	Method, Path string
	Begin, End   time.Time
	// Status is 0 if there was no answer.
	Status int
	// Failure describes the error, or is "" after a 200.
	Failure string
}

// Load is traffic through a base URL: likes, unlikes, counts, has_liked and views.
type Load struct {
	tb    testing.TB
	base  string
	token string
	http  *http.Client
	stop  context.CancelFunc
	done  sync.WaitGroup
	once  sync.Once

	mu       sync.Mutex
	requests []Request
	liked    map[string]bool // user/item: the last acknowledged state, where known
}

// StartLoad sends requests with a service's token until Stop.
func StartLoad(tb testing.TB, base, serviceToken string) *Load {
	tb.Helper()
	ctx, stop := context.WithCancel(context.Background())
	l := &Load{
		tb: tb, base: base, token: serviceToken, stop: stop, liked: map[string]bool{},
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: loadClients}, Timeout: patience},
	}
	for n := range loadClients {
		l.done.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(n)))
			for retry.Sleep(ctx, longtest.Pick(30*time.Millisecond, 0)) == nil && ctx.Err() == nil {
				l.one(rng, 1000+n)
			}
		})
	}
	tb.Cleanup(func() { l.Stop() })
	return l
}

// Stop ends the load and returns all requests. The last ones are answered, too.
func (l *Load) Stop() []Request {
	l.once.Do(func() {
		l.stop()
		l.done.Wait()
		l.http.CloseIdleConnections()
	})
	return l.requests
}

// Reach returns once that many more requests have been answered.
func (l *Load) Reach(more int) {
	l.tb.Helper()
	was := l.answered()
	require.Eventually(l.tb, func() bool { return l.answered() >= was+more }, patience, 5*time.Millisecond)
}

func (l *Load) answered() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.requests)
}

// one sends one request. Views carry an event id, so that they may be repeated.
func (l *Load) one(rng *rand.Rand, user int) {
	item := 1 + rng.IntN(loadItems)
	body := fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"post"}`, user, item)
	switch p := rng.IntN(20); {
	case p < 6:
		l.write(http.MethodPost, user, item, body)
	case p < 10:
		l.write(http.MethodDelete, user, item, body)
	case p < 15:
		l.send(http.MethodGet, fmt.Sprintf("/v1/count?item_id=%d&item_type=post", item), "")
	case p < 19:
		l.send(http.MethodPost, "/v1/has_liked", fmt.Sprintf(`{"user_id":"%d","item_type":"post","item_ids":["%d"]}`, user, item))
	default:
		l.send(http.MethodPost, "/v1/view", fmt.Sprintf(`{"item_id":"%d","item_type":"post","event_id":"%s"}`, item, likes.NewEventID(time.Now())))
	}
}

func (l *Load) write(method string, user, item int, body string) {
	r := l.send(method, "/v1/like", body)
	l.mu.Lock()
	defer l.mu.Unlock()
	edge := fmt.Sprintf("%d/%d", user, item)
	if r.Failure != "" {
		delete(l.liked, edge) // the outcome is unknown
		return
	}
	l.liked[edge] = method == http.MethodPost
}

func (l *Load) send(method, path, body string) Request {
	r := Request{Method: method, Path: path, Begin: time.Now()}
	text, status, err := l.call(method, path, body)
	r.End, r.Status = time.Now(), status
	switch {
	case err != nil:
		r.Failure = err.Error()
	case r.Status != http.StatusOK:
		r.Failure = string(text)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests = append(l.requests, r)
	return r
}

func (l *Load) call(method, path, body string) ([]byte, int, error) {
	req, err := http.NewRequestWithContext(context.Background(), method, l.base+path, strings.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	req.Header.Set("Authorization", "Bearer "+l.token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := l.http.Do(req)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	return text, resp.StatusCode, err
}

// RequireKept requires that every edge is as it was acknowledged last, once the load
// has stopped. Those whose last request failed are left out. It returns how many it
// compared.
func (l *Load) RequireKept() int {
	l.tb.Helper()
	for edge, liked := range l.liked {
		user, item, _ := strings.Cut(edge, "/")
		text, status, err := l.call(http.MethodPost, "/v1/has_liked", fmt.Sprintf(`{"user_id":"%s","item_type":"post","item_ids":["%s"]}`, user, item))
		require.NoError(l.tb, err)
		require.Equal(l.tb, http.StatusOK, status, "%s", text)
		var got struct {
			Liked map[string]bool `json:"liked"`
		}
		require.NoError(l.tb, json.Unmarshal(text, &got))
		require.Equal(l.tb, liked, got.Liked[item], "user %s, item %s", user, item)
	}
	l.http.CloseIdleConnections()
	return len(l.liked)
}

// Failed returns the requests that failed.
func Failed(requests []Request) (failed []Request) {
	for _, r := range requests {
		if r.Failure != "" {
			failed = append(failed, r)
		}
	}
	return failed
}

// Availability is the share of requests that were answered with 200.
func Availability(requests []Request) float64 {
	return 1 - float64(len(Failed(requests)))/float64(max(len(requests), 1))
}
