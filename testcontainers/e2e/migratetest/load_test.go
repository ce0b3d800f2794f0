package migratetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

const (
	writers, usersEach, items = 4, 5, 4
	// Users outside the writers': one likes every item for good, one owns a private item, and one
	// is erased.
	loyal, owner, erased = 1001, 1002, 1003
	// pause keeps the load light.
	pause = 5 * time.Millisecond
	// Users from firstNew on each like one item for good, so that counts have a rising floor.
	firstNew = 5_000_000
)

type edge struct{ user, item int }

// load is clients that like, unlike, view and read, and a model of their acknowledged writes. Each user has one
// client, which sends one request after the other, each to any instance.
type load struct {
	f *fixture
	// base is added to item ids, since tests share a Redis.
	base int
	// crashes: instances are killed, so a request without an answer is repeated.
	crashes atomic.Bool
	traffic *fleet.Traffic

	mu       sync.Mutex
	liked    map[edge]bool
	ever     map[edge]bool // a like was sent
	views    [items]struct{ sent, acked int }
	newUsers int
	// kept and viewed have the times at which lasting likes and views were acknowledged.
	kept, viewed [items][]time.Time
	version      string // of loyal's first like
	failures     []error
	latencies    []time.Duration
}

type answer struct {
	fleet.Response `json:"-"`

	Counts map[string]json.Number
	Liked  map[string]bool
	Likers []struct {
		User    string `json:"user_id"`
		LikedAt string `json:"liked_at"`
	}
}

// call sends a request to one of the instances.
func (l *load) call(ctx context.Context, instance int, method, path, body, version string) (a answer, err error) {
	var headers []string
	if version != "" {
		headers = []string{"Like-Min-Version", version}
	}
	server := l.f.servers[instance%len(l.f.servers)]
	api := fleet.Client{Token: l.f.token, HTTP: http.DefaultClient}
	a.Response, err = api.Send(ctx, method, server.URL+path, body, headers...)
	if err == nil && method == "GET" {
		err = json.Unmarshal([]byte(a.Body), &a)
	}
	return a, err
}

// must is call for a request that has to succeed.
func (l *load) must(instance int, method, path, body, version string) (a answer) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		a, err := l.call(ctx, instance, method, path, body, version)
		if err != nil && l.crashes.Load() && retry.Sleep(ctx, 20*time.Millisecond) == nil {
			instance++
			continue
		}
		if err != nil || a.Status/100 != 2 {
			l.fail("%s %s %s: %d %s %v", method, path, body, a.Status, a.Body, err)
		}
		return a
	}
}

func (l *load) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, fmt.Errorf(format, args...))
}

func (l *load) body(e edge) string {
	return fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"post"}`, e.user, l.base+e.item)
}

func (l *load) has(instance int, e edge, version string) bool {
	id := fmt.Sprint(l.base + e.item)
	return l.must(instance, "GET", fmt.Sprintf("/v1/has_liked?user_id=%d&item_type=post&item_ids=%s", e.user, id), "", version).Liked[id]
}

func (l *load) counts(instance, item int, version string) (liked, views int) {
	liked, views, _ = l.countsOrStale(instance, item, version)
	return liked, views
}

func (l *load) countsOrStale(instance, item int, version string) (liked, views int, stale bool) {
	a := l.must(instance, "GET", fmt.Sprintf("/v1/count?item_id=%d&item_type=post&counter_types=likes,views", l.base+item), "", version)
	n, _ := a.Counts["likes"].Int64()
	v, _ := a.Counts["views"].Int64()
	return int(n), int(v), a.Stale()
}

// startLoad gives the service its first data and starts the clients.
func startLoad(f *fixture) *load {
	l := &load{f: f, base: 1 + rand.IntN(1<<40), liked: map[edge]bool{}, ever: map[edge]bool{}}
	for item := range items {
		e := edge{loyal, item}
		if a := l.must(item, "POST", "/v1/like", l.body(e), ""); item == 0 {
			l.version = a.Version()
		}
		l.liked[e], l.ever[e] = true, true
	}
	l.must(0, "PUT", "/v1/items", fmt.Sprintf(`{"item_id":"%d","item_type":"post","owner_id":"%d","visibility":"private"}`, l.base+items, owner), "")
	l.must(0, "POST", "/v1/like", l.body(edge{erased, 0}), "")
	f.admin(0, "erase", "--user", fmt.Sprint(erased))
	l.settle()
	l.traffic = fleet.NewTraffic(f.t)
	for w := range writers + 1 {
		rng := rand.New(rand.NewPCG(longtest.Seed(), uint64(w)))
		l.traffic.Repeat(pause, func(int) {
			if w == writers {
				l.read(rng)
			} else {
				l.write(rng, edge{1 + w*usersEach + rng.IntN(usersEach), rng.IntN(items)})
			}
		})
	}
	return l
}

func (l *load) write(rng *rand.Rand, e edge) {
	instance, like := rng.IntN(2), rng.IntN(2) == 0
	if rng.IntN(4) == 0 {
		l.locked(func() { l.views[e.item].sent++ })
		l.must(instance, "POST", "/v1/view", fmt.Sprintf(`{"item_id":"%d","item_type":"post","event_id":"%v"}`, l.base+e.item, likes.NewEventID(time.Now())), "")
		l.locked(func() { l.views[e.item].acked++; l.viewed[e.item] = append(l.viewed[e.item], time.Now()) })
		return
	}
	if rng.IntN(16) == 0 {
		l.locked(func() { like, e.user, l.newUsers = true, firstNew+l.newUsers, l.newUsers+1 })
		defer l.locked(func() { l.kept[e.item] = append(l.kept[e.item], time.Now()) })
	}
	method := "DELETE"
	if like {
		method = "POST"
		l.locked(func() { l.ever[e] = true })
	}
	began := time.Now()
	a := l.must(instance, method, "/v1/like", l.body(e), "")
	l.locked(func() { l.liked[e], l.latencies = like, append(l.latencies, time.Since(began)) })
	// What waits in a spool is not visible elsewhere.
	if rng.IntN(4) == 0 && a.Status == http.StatusOK && l.has(instance+1, e, a.Version()) != like {
		l.fail("%v: another instance does not show liked=%t to the holder of its version token", e, like)
	}
}

// read checks that counts lie between the likes acknowledged a while ago and those sent. That delay is close to the
// contract's bound only in nightly runs.
func (l *load) read(rng *rand.Rand) {
	item, ago := rng.IntN(items), time.Now().Add(-longtest.Pick(time.Minute, 5*time.Second))
	liked, views, stale := l.countsOrStale(rng.IntN(2), item, "")
	var least, most, viewed, sent int
	l.locked(func() {
		if most, sent = l.count(l.ever, item), l.views[item].sent; !stale {
			least, _ = slices.BinarySearchFunc(l.kept[item], ago, time.Time.Compare)
			viewed, _ = slices.BinarySearchFunc(l.viewed[item], ago, time.Time.Compare)
		}
	})
	if liked < 1+least || liked > most || views < viewed || views > sent {
		l.fail("item %d has %d likes and %d views, want %d to %d and %d to %d", item, liked, views, 1+least, most, viewed, sent)
	}
}

func (l *load) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *load) count(edges map[edge]bool, item int) (n int) {
	for e, yes := range edges {
		if yes && e.item == item {
			n++
		}
	}
	return n
}

// more returns after the clients have made some more writes.
func (l *load) more() {
	l.f.t.Helper()
	done := func() (n int) { l.locked(func() { n = len(l.latencies) }); return n }
	want := done() + 40
	fleet.Await(l.f.t, patience, func() error {
		if done() < want {
			return errors.New("the clients make no progress")
		}
		return nil
	})
}

// settle waits until every instance agrees with the oracle. No client may be running.
func (l *load) settle() {
	l.f.t.Helper()
	fleet.Await(l.f.t, patience, func() error {
		require.Empty(l.f.t, l.failures[:min(len(l.failures), 5)])
		for instance := range l.f.servers {
			for item := range items {
				if liked, views := l.counts(instance, item, ""); liked != l.count(l.liked, item) || views != l.views[item].acked {
					return fmt.Errorf("item %d has %d likes and %d views, want %d and %d", item, liked, views, l.count(l.liked, item), l.views[item].acked)
				}
			}
			for e, want := range l.liked {
				if l.has(instance, e, "") != want {
					return fmt.Errorf("%v is not liked=%t", e, want)
				}
			}
		}
		return nil
	})
}

// since returns when the loyal user liked the first item.
func (l *load) since() string {
	for _, m := range l.must(0, "GET", fmt.Sprintf("/v1/likers?item_id=%d&item_type=post", l.base), "", "").Likers {
		if m.User == fmt.Sprint(loyal) {
			return m.LikedAt
		}
	}
	return "never"
}

// finish stops the clients and checks everything.
func (l *load) finish() {
	t := l.f.t
	t.Helper()
	l.more()
	l.traffic.Stop()
	l.settle()
	for instance := range l.f.servers {
		liked, _ := l.counts(instance, 0, l.version)
		require.Equal(t, l.count(l.liked, 0), liked, "a version token of the first tier is valid")
		a, err := l.call(t.Context(), instance, "POST", "/v1/like", l.body(edge{loyal, items}), "")
		require.NoError(t, err)
		require.Equal(t, http.StatusNotFound, a.Status, "the private item stays private")
		a, err = l.call(t.Context(), instance, "POST", "/v1/like", l.body(edge{erased, 0}), "")
		require.NoError(t, err)
		require.Equal(t, http.StatusForbidden, a.Status, "the erased user stays erased")
	}
	l.f.admin(0, "reconcile", "--all", "--dry-run")
	require.Empty(t, l.failures)
	slices.Sort(l.latencies)
	n := len(l.latencies)
	t.Logf("%d likes and unlikes: median %v, P99 %v, slowest %v", n, l.latencies[n/2], l.latencies[n*99/100], l.latencies[n-1])
}
