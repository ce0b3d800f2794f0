package tier5_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// Items and users of the story below; the suites have others.
const (
	oldItem, privateItem, blockedItem, erasedItem, lostItem = 7001, 7002, 7003, 7004, 7005
	forwardedItem                                           = 7006
	busyItems, firstBusy                                    = 10, 7100
	erasedEarly, erasedLater, erasedInCut, remains          = firstUser + 1, firstUser + 2, firstUser + 3, firstUser + 4
	firstUser                                               = 9_000_000
)

func view(item int) likes.Mutation {
	return likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: post(item)}, Event: likes.NewEventID(time.Now())}
}

func (r *region) apply(t *testing.T, ms ...likes.Mutation) {
	t.Helper()
	_, err := apply(t.Context(), r.client, ms...)
	require.NoError(t, err)
}

func (r *region) count(item int) string {
	return fmt.Sprintf("%s/v1/count?item_id=%d&item_type=post", r.server.URL, item)
}

func hide(item int) string {
	return fmt.Sprintf(`{"item_id":"%d","item_type":"post","owner_id":"9","visibility":"private"}`, item)
}

// TestRegions takes a service of tier 4 to several regions with a real MirrorMaker 2 between them.
// It is one story, because the servers take longer to start than the checks to run.
func TestRegions(t *testing.T) {
	story(t, newFederation(t, 2, fmt.Sprintf("{audit: true, dsn: %q}", containers.SharedPostgres(t).Database(t))))
}

func TestThreeDatacenters(t *testing.T) {
	longtest.Only(t, "datacenters")
	story(t, newFederation(t, 3, "{audit: true, keyspace: like_counts}"))
}

func story(t *testing.T, f *federation) {
	home, other := f.regions[0], f.regions[1]
	step := func(name string, f func(*testing.T)) { require.True(t, t.Run(name, f), name) }

	tier4 := f.tier4(t)
	f.likectl.Run(t, "schema", "up", "-c", tier4)
	f.serve(t, home, tier4)
	home.apply(t, op(likes.Set, firstUser+10, oldItem), op(likes.Set, firstUser+11, oldItem), op(likes.Set, erasedEarly, oldItem), view(oldItem), view(oldItem))
	f.answers(t, http.StatusOK, http.MethodPut, home.server.URL+"/v1/items", hide(privateItem))
	f.expect(t, 0, &region{file: tier4}, "erase", "--user", fmt.Sprint(erasedEarly), "--admin", home.server.AdminURL)
	require.NoError(t, home.server.Stop())
	f.expect(t, 0, home, "schema", "up")
	f.serve(t, home, home.file)
	here := home.instance(t)
	unmirrored(t, here, firstUser+12, oldItem)

	for _, r := range f.regions[1:] {
		f.expect(t, 0, r, "schema", "up")
		require.Contains(t, f.expect(t, 2, r, "export"), "has not joined yet")
		require.Contains(t, f.expect(t, 0, r, "regions", "join"), "copied: edges 3, tallies 1, catalog rows 1, erasures 1")
		require.Contains(t, f.expect(t, 0, r, "regions", "join"), "already joined")
	}
	api := f.likectl.NewServer(t, "-c", other.file, "--roles", "api")
	require.NoError(t, api.Launch())
	require.Contains(t, f.answers(t, http.StatusServiceUnavailable, http.MethodGet, api.URL+"/readyz", ""), `"warming":true`, "nobody has counted yet")
	require.NoError(t, api.Stop())
	instances, topics := []*instance{here}, []store.Log{here.stores.Log}
	for _, r := range f.regions[1:] {
		f.serve(t, r, r.file)
		n := r.instance(t)
		instances, topics = append(instances, n), append(topics, n.stores.Log)
	}
	l := newLogs(topics...)
	converge := func(ctx context.Context) error {
		if err := fleet.Until(ctx, patience, func() error { return l.mirrored(ctx) }); err != nil {
			return err
		}
		return settle(ctx, instances...)
	}

	suites := &tiertest.Cluster{Auditor: instances[1].Auditor, Drift: other.drift}
	harness := tiertest.Harness{Open: func(testing.TB, int) *tiertest.Cluster { return suites }}
	// Before the mirror starts, since record by record it triples the cost. It copies all of this later.
	step("conformance in a region", func(t *testing.T) {
		if longtest.Only(t, "regions"); len(f.regions) > 2 { // `make test-all` runs it on tier 4, which a region is
			t.Skip("TestRegions has it")
		}
		second := other.instance(t)
		suites.Services = []likes.Service{instances[1].Service, second.Service}
		suites.Settle = func(ctx context.Context) error { return settle(ctx, instances[1], second) }
		require.NoError(t, suites.Settle(t.Context()))
		tiertest.Run(t, harness)
	})

	merged := mergeBeforeTheMirror(t, f)
	f.startMirror(t)
	step("merges wait for the mirror", merged)
	step("a retraction reaches all regions", f.checkRetraction)
	step("a region that has joined has what was there before", func(t *testing.T) {
		require.NoError(t, converge(t.Context()))
		counts(t, 3, likes.Likes, oldItem, f.regions...)
		counts(t, 2, likes.Views, oldItem, f.regions...) // from the snapshot, and again through the mirror
		f.answers(t, http.StatusNotFound, http.MethodGet, other.count(privateItem), "")
		_, err := apply(t.Context(), other.client, op(likes.Set, erasedEarly, oldItem))
		require.ErrorIs(t, err, likes.ErrErased)
		require.Equal(t, 5, other.client.Contract().Tier)
	})

	step("clients spread over the regions", func(t *testing.T) {
		suites.Services, suites.Settle = nil, converge
		tokens := &sync.Map{}
		for _, n := range instances {
			suites.Services = append(suites.Services, travelling{n.Service, tokens})
		}
		tiertest.Metamorphic(t, harness)
	})

	step("changes of the catalog and erasures reach all regions", func(t *testing.T) {
		f.answers(t, http.StatusOK, http.MethodPut, other.server.URL+"/v1/items", hide(forwardedItem))
		f.answers(t, http.StatusNotFound, http.MethodGet, home.count(forwardedItem), "")
		for _, r := range f.regions {
			r.apply(t, op(likes.Set, erasedLater, erasedItem), op(likes.Set, erasedInCut, erasedItem), op(likes.Set, remains, erasedItem))
		}
		counts(t, 3, likes.Likes, erasedItem, f.regions...)
		f.expect(t, 0, other, "erase", "--user", fmt.Sprint(erasedLater), "--admin", other.server.AdminURL)
		for _, n := range instances { // at once: the receipt says so
			e, _, err := n.Users.Erasure(t.Context(), erasedLater)
			require.NoError(t, err)
			require.False(t, e.Finished.IsZero())
		}
		counts(t, 2, likes.Likes, erasedItem, f.regions...)
	})

	step("a cut, with MirrorMaker killed under load", func(t *testing.T) {
		load := startLoad(t, f.regions)
		ops := longtest.Pick[int64](200, 1000)
		before := load.await(t, ops)
		f.mirror.Kill(t)
		f.link.Down(t)
		t.Logf("P99 of a batch: %v before the cut, %v during it", before, load.await(t, ops))
		load.stop(t)
		for i, r := range f.regions {
			r.apply(t, op(likes.Set, firstUser+20+i, lostItem))
			counts(t, 1, likes.Likes, lostItem, r)
		}
		f.answers(t, http.StatusOK, http.MethodPut, home.server.URL+"/v1/items", hide(blockedItem))
		f.answers(t, http.StatusOK, http.MethodGet, other.count(blockedItem), "")
		f.answers(t, http.StatusServiceUnavailable, http.MethodPut, other.server.URL+"/v1/items", hide(blockedItem))
		require.NoError(t, here.Erasures.BeginErase(t.Context(), []likes.UserID{erasedInCut}, 0))
		counts(t, 1, likes.Likes, erasedItem, home)
		require.Contains(t, f.expect(t, 4, home, "erase", "verify", "--user", fmt.Sprint(erasedInCut), "--admin", home.server.AdminURL), "not finished")
		require.Contains(t, f.expect(t, 1, home, "regions", "--timeout", "2s"), "us-west -> eu-west")

		tiertest.Case(t, 86)
		require.Contains(t, f.expect(t, 1, home, "regions", "verify", "--repair"), "nothing was compared or changed")
		counts(t, 1, likes.Likes, lostItem, f.regions...)

		f.link.Up(t)
		f.mirror.Start(t)
		fleet.Await(t, patience, func() error { return l.mirrored(t.Context()) })
		caughtUp := time.Now()
		for i := range busyItems {
			counts(t, load.likes(i), likes.Likes, firstBusy+i, f.regions...)
			counts(t, load.views[i].Load(), likes.Views, firstBusy+i, f.regions...)
		}
		t.Logf("all counts were equal %v after the mirror had caught up; it had copied %d records twice", time.Since(caughtUp), l.duplicates())
		counts(t, int64(len(f.regions)), likes.Likes, lostItem, f.regions...)
		f.answers(t, http.StatusNotFound, http.MethodGet, other.count(blockedItem), "")
		f.expect(t, 0, home, "erase", "verify", "--user", fmt.Sprint(erasedInCut), "--admin", home.server.AdminURL)
		counts(t, 1, likes.Likes, erasedItem, f.regions...)
	})

	step("a like that reached only one region is found and repaired", func(t *testing.T) {
		unmirrored(t, instances[1], firstUser+30, lostItem)
		var found []struct {
			From, To string
			Missing  int
		}
		require.NoError(t, converge(t.Context()))
		require.Contains(t, f.expect(t, 4, home, "regions", "--sample", "100000"), "by 1 like")
		require.NoError(t, json.Unmarshal([]byte(f.likectl.Run(t, "regions", "verify", "--repair", "--grace", "0s", "--output", "json", "-c", home.file)), &found))
		total := 0
		for _, c := range found {
			total += c.Missing
			require.True(t, c.Missing == 0 || c.From == other.Name, "%+v", c)
		}
		require.Equal(t, len(f.regions)-1, total, "nothing else differs")
		counts(t, int64(len(f.regions))+1, likes.Likes, lostItem, f.regions...)
	})

	step("audit shows every region's count, its history, and an estimate while it is hot", func(t *testing.T) {
		item, n := fmt.Sprint("post:", lostItem), len(f.regions)+1
		f.expect(t, 0, home, "hot", "promote", item, "--admin", home.server.AdminURL)
		want := []string{fmt.Sprintf(`{"count":%d,"estimated_likers":{"merged":%[1]d,`, n), `"eu-west":1,"us-west":2}`, `"versions":[{"region"`}
		for _, r := range f.regions {
			want = append(want, fmt.Sprintf(`{"region":%q,"count":%d,`, r.Name, n))
		}
		fleet.Await(t, patience, func() error {
			return contains(f.expect(t, 0, home, "audit", "--item", item, "--output", "json"), want...)
		})
		t.Log(f.expect(t, 0, home, "audit", "--item", item))
	})

	step("doctor, regions and the metrics show the flows", func(t *testing.T) {
		t.Log(f.expect(t, 0, home, "regions", "--sample", "100000"))
		fleet.Await(t, patience, func() error {
			_, out := f.try(t.Context(), home, "doctor")
			return contains(out, "OK    mirror eu-west -> us-west: a probe arrived")
		})
		fleet.Await(t, patience, func() error {
			_, text, _ := f.call(t.Context(), http.MethodGet, other.server.AdminURL+"/metrics", "")
			return contains(text, `likectl_mirror_lag_seconds{from="us-west"} 0.`, "\nlikectl_catalog_lag_seconds ")
		})
	})

	step("a region that is lost for good rejoins from empty", func(t *testing.T) {
		if len(f.regions) < 3 {
			t.Skip("nightly only: make nightly SHARD=datacenters")
		}
		last, want := len(f.regions)-1, int64(len(f.regions))+1
		lost := f.regions[last]
		require.NoError(t, errors.Join(lost.server.Kill(), instances[last].opened.Close(t.Context(), quiet)))
		lost.broker.Kill(t)
		f.mirror.Kill(t)
		home.apply(t, op(likes.Set, firstUser+40, lostItem))

		fresh := f.newRegion(t, lost.Name+"-2", containers.StartKafka(t), lost.Cassandra[0], lost.Datacenter)
		f.regions[last] = fresh
		f.configure(t)
		for _, r := range f.regions[:last] {
			require.NoError(t, errors.Join(r.server.Stop(), r.server.Start(t.Context())))
		}
		f.expect(t, 0, home, "regions", "leave", lost.Name)
		f.expect(t, 0, fresh, "schema", "up")
		f.expect(t, 0, fresh, "regions", "join")
		f.serve(t, fresh, fresh.file)
		f.startMirror(t)
		fresh.apply(t, op(likes.Set, firstUser+41, lostItem))
		other.apply(t, op(likes.Set, firstUser+42, lostItem))
		counts(t, want+3, likes.Likes, lostItem, f.regions...)
		counts(t, 2, likes.Views, oldItem, fresh)
		counts(t, 1, likes.Likes, erasedItem, fresh)
		f.answers(t, http.StatusNotFound, http.MethodGet, fresh.count(blockedItem), "")
		t.Log(f.expect(t, 0, home, "regions", "verify"))
	})
}

// travelling is a region whose users carry their version tokens from one region to the next.
type travelling struct {
	likes.Service
	tokens *sync.Map // of likes.Clock by edge; no two clients share an edge
}

func (s travelling) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	token := func(e likes.Edge) likes.Clock {
		held, _ := s.tokens.Load(e)
		c, _ := held.(likes.Clock)
		return c
	}
	ms = slices.Clone(ms)
	for i, m := range ms {
		if m.Op != likes.Add && m.Fixed == 0 {
			ms[i].After = token(m.Edge)
		}
	}
	out := s.Service.Apply(ctx, ms)
	for i, m := range ms {
		if m.Op != likes.Add {
			s.tokens.Store(m.Edge, max(token(m.Edge), m.Fixed, out[i].Version.Clock))
		}
	}
	return out
}

func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("no %q in:\n%s", part, text)
		}
	}
	return nil
}

// unmirrored puts a like into one region's log only, as a region that was lost may have.
func unmirrored(t *testing.T, n *instance, user, item int) {
	t.Helper()
	m := op(likes.Set, user, item)
	m.Fixed = likes.ClockAt(time.Now(), 0)
	fleet.Await(t, patience, func() error {
		return logrecord.AppendTo(t.Context(), n.stores.Log, shard.Layout{Partitions: 8, Stripes: 4}, []likes.Mutation{m}, map[string]string{store.Mirrored: "lost"})
	})
}

// load is one client in each region, whose users like, unlike and view the busy items.
type load struct {
	clients errgroup.Group
	stopped atomic.Bool
	done    []atomic.Int64
	views   [busyItems]atomic.Int64
	liked   []map[[2]int]bool

	mu   sync.Mutex
	took []time.Duration
}

func startLoad(t *testing.T, regions []*region) *load {
	l := &load{done: make([]atomic.Int64, len(regions))}
	for n, r := range regions {
		liked, rng := map[[2]int]bool{}, rand.New(rand.NewPCG(longtest.Seed(), uint64(n)))
		l.liked = append(l.liked, liked)
		l.clients.Go(func() error {
			for !l.stopped.Load() {
				user, ms := firstUser+1000+100*n+rng.IntN(100), []likes.Mutation(nil)
				for i := range busyItems {
					o := []likes.Op{likes.Set, likes.Set, likes.Clear}[rng.IntN(3)]
					ms, liked[[2]int{user, i}] = append(ms, op(o, user, firstBusy+i)), o == likes.Set
				}
				viewed, began := rng.IntN(busyItems), time.Now()
				if _, err := apply(t.Context(), r.client, append(ms, view(firstBusy+viewed))...); err != nil {
					return err
				}
				l.mu.Lock()
				l.took = append(l.took, time.Since(began))
				l.mu.Unlock()
				l.views[viewed].Add(1)
				l.done[n].Add(busyItems)
			}
			return nil
		})
	}
	return l
}

// await returns when every region has taken the given number of further operations, with the P99 of their latency.
func (l *load) await(t *testing.T, more int64) time.Duration {
	t.Helper()
	l.mu.Lock()
	l.took = nil
	l.mu.Unlock()
	from := make([]int64, len(l.done))
	for n := range from {
		from[n] = l.done[n].Load()
	}
	for n := range l.done {
		want := from[n] + more
		fleet.Await(t, patience, func() error {
			if l.done[n].Load() < want {
				return fmt.Errorf("%s takes no likes", names[n])
			}
			return nil
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.took)
	return l.took[len(l.took)*99/100]
}

func (l *load) stop(t *testing.T) {
	t.Helper()
	l.stopped.Store(true)
	require.NoError(t, l.clients.Wait())
}

func (l *load) likes(item int) (n int64) {
	for _, of := range l.liked {
		for edge, liked := range of {
			if liked && edge[1] == item {
				n++
			}
		}
	}
	return n
}
