package pods_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// traffic likes one item as ever new users, and reads its count, over connections that it keeps alive.
type traffic struct {
	url, token   string
	users, liked atomic.Int64
	stop         func()

	mu       sync.Mutex
	failures []error
}

func startTraffic(t *testing.T) *traffic {
	tr := &traffic{
		url:   "http://" + run(t, "kubectl get service likectl -o jsonpath={.spec.clusterIP}:8080"),
		token: run(t, inPod+"token --user 1 --scope service"),
	}
	await(t, "curl --fail --max-time 5 %s/readyz", tr.url)
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for range 6 {
		clients.Go(func() { tr.send(ctx) })
	}
	tr.stop = func() {
		cancel()
		clients.Wait()
	}
	return tr
}

func (tr *traffic) send(ctx context.Context) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
	defer client.CloseIdleConnections()
	for range time.Tick(200 * time.Millisecond) {
		if ctx.Err() != nil {
			return
		}
		likeErr := tr.like(client)
		_, readErr := tr.count(client)
		if err := errors.Join(likeErr, readErr); err != nil {
			tr.mu.Lock()
			tr.failures = append(tr.failures, fmt.Errorf("%s: %w", time.Now().Format(time.TimeOnly), err))
			tr.mu.Unlock()
		}
	}
}

func (tr *traffic) like(client *http.Client) error {
	user := tr.users.Add(1)
	_, err := tr.post(client, "/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":"1","user_id":"%d"}`, user))
	if err == nil {
		tr.liked.Add(1)
	}
	return err
}

func (tr *traffic) count(client *http.Client) (int64, error) {
	body, err := tr.post(client, "/v1/counts", `{"items":[{"item_type":"post","item_id":"1"}]}`)
	if err != nil {
		return 0, err
	}
	var page struct {
		Counts map[string]struct{ Likes int64 }
	}
	if err := json.Unmarshal(body, &page); err != nil || len(page.Counts) == 0 {
		return 0, fmt.Errorf("no count in %s", body)
	}
	return page.Counts["post:1"].Likes, nil
}

func (tr *traffic) post(client *http.Client, path, body string) ([]byte, error) {
	req, err := http.NewRequest(http.MethodPost, tr.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.GetBody = nil // without it, net/http cannot retry
	req.Header.Set("Authorization", "Bearer "+tr.token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %s", path, resp.Status, text)
	}
	return text, err
}

// requireUnharmed waits for further likes, and checks that no request has failed so far.
func (tr *traffic) requireUnharmed(t *testing.T) {
	t.Helper()
	before := tr.users.Load()
	require.Eventually(t, func() bool { return tr.users.Load() > before+30 }, hang, 100*time.Millisecond)
	tr.mu.Lock()
	defer tr.mu.Unlock()
	require.NoError(t, errors.Join(tr.failures...))
}

// finish stops the traffic, and returns the number of likes once the service has counted them all.
func (tr *traffic) finish(t *testing.T) int {
	tr.stop()
	require.NoError(t, errors.Join(tr.failures...))
	require.Eventually(t, func() bool {
		count, err := tr.count(http.DefaultClient)
		return err == nil && count == tr.liked.Load()
	}, hang, time.Second, "the count must reach %d", tr.liked.Load())
	return int(tr.liked.Load())
}
