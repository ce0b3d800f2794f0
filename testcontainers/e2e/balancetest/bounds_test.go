package balancetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// Under the constant writes of the outage suite, the next write corrects a count that an instance has kept for too long.
// These tests write once and then only read, so a change that an instance has missed stays visible.

func TestTier2KeepsItsBounds(t *testing.T) {
	longtest.Only(t, "outages2")
	keepsItsBounds(t, func(t *testing.T, bin string) *quietFleet {
		w := newWorld2(t, bin, containers.SharedPostgres(t).Database(t), containers.StartRedisCluster(t))
		return &quietFleet{
			cluster: w.cluster, tokens: w.tokens, service: w.service, env: w.likectl.Env, args: []string{"-c", generous(t)}, serve: w.args, data: w.data,
			bound: tiers.Tier2().CountStaleness, applied: func(context.Context) error { return nil },
		}
	})
}

func TestTier3KeepsItsBounds(t *testing.T) {
	longtest.Only(t, "outages3")
	keepsItsBounds(t, func(t *testing.T, bin string) *quietFleet {
		w := newWorld3(t, bin, shared3(t))
		return &quietFleet{
			cluster: w.cluster, tokens: w.tokens, service: w.service, env: w.likectl.Env, args: w.args, serve: []string{"--roles", "api,aggregator"},
			data: []string{w.data(t), w.data(t), w.data(t)}, bound: tiers.Tier3().CountStaleness, applied: w.applied,
		}
	})
}

func keepsItsBounds(t *testing.T, prepare func(t *testing.T, bin string) *quietFleet) {
	bin := fleet.Build(t)
	t.Run("beside the last release", func(t *testing.T) {
		earlier := tiertest.LastRelease(t)
		f := prepare(t, earlier)
		f.start(t, earlier)
		fleet.Program{Bin: bin, Env: f.env}.Run(t, slices.Concat([]string{"schema", "up", "--data", f.data[0]}, f.args)...)
		f.start(t, bin)
		f.start(t, bin)
		f.untilValuesArrive(t)
		for writer := range f.servers {
			f.round(t, writer, true)
		}
	})
	t.Run("through a reshard and a failover", func(t *testing.T) {
		f := prepare(t, bin)
		for range f.data {
			f.start(t, bin)
		}
		f.untilValuesArrive(t)
		finish := f.beginReshard(t)
		f.round(t, 0, true)
		finish()
		f.round(t, 1, true)
		f.untilValuesArrive(t)
		f.cluster.KillNode(t, f.cluster.MasterOf(t, logKey))
		f.round(t, 0, true)
		f.round(t, 1, true)
		f.untilValuesArrive(t)
	})
}

const (
	// logKey is the log of changed counts.
	logKey = "changed"
	// Items 1 to likedItems get likes. The next one becomes private, and the owner of the last blocks the viewer.
	likedItems, viewer = 8, 1_000_000
	visibilityBound    = time.Second
)

// quietFleet is instances without a load balancer, whose items change once in each round.
type quietFleet struct {
	cluster                *containers.RedisCluster
	tokens                 *auth.Authority
	service                string
	env, args, serve, data []string
	bound                  time.Duration
	applied                func(context.Context) error

	servers []*fleet.Server
	rounds  int
}

func (f *quietFleet) start(t *testing.T, bin string) {
	likectl := fleet.Program{Bin: bin, Env: f.env}.With("LIKECTL_LIMITS_ENABLED=true")
	args := slices.Concat(f.args, f.serve, []string{"--data", f.data[len(f.servers)]})
	f.servers = append(f.servers, likectl.Serve(t, args...))
}

func (f *quietFleet) token(t *testing.T, user int) string {
	token, err := f.tokens.Mint(likes.UserID(user), auth.User, time.Hour)
	require.NoError(t, err)
	return token
}

// untilValuesArrive plays rounds until the last instance shows another's likes without having read their counts.
func (f *quietFleet) untilValuesArrive(t *testing.T) {
	fromMemory := func() float64 { // the sample appears with its first read
		n, _ := fleet.Metric(t.Context(), f.servers[len(f.servers)-1].AdminURL, `likectl_cache_reads_total{kind="counters",result="near"}`)
		return n
	}
	for deadline := time.Now().Add(isBack); ; {
		before := fromMemory()
		if pages := f.round(t, 1, false); pages == len(f.servers) && fromMemory()-before > 2 { // two items get no likes
			return
		}
		require.True(t, time.Now().Before(deadline), "no count follows the log of changes")
	}
}

// round changes counts and visibility through one instance, and requires that all show it within their bounds. It
// returns the number of pages that it has read. Unless it is eager, it reads only after the bounds.
func (f *quietFleet) round(t *testing.T, writer int, eager bool) (pages int) {
	f.rounds++
	write := func(method, path, token, body string, args ...any) {
		a := answered(t, method, f.servers[writer].URL+path, token, fmt.Sprintf(body, args...))
		require.Equal(t, http.StatusOK, a.Status, a.Body)
	}
	for item := range likedItems {
		write(http.MethodPost, "/v1/like", f.token(t, f.rounds), `{"item_type":"post","item_id":"%d"}`, item+1)
	}
	require.NoError(t, f.applied(t.Context()))
	counted, shown := time.Now(), f.rounds%2
	write(http.MethodPut, "/v1/items", f.service, `{"item_type":"post","item_id":"%d","visibility":%q}`, likedItems+1, []string{"private", "public"}[shown])
	write(http.MethodPut, "/v1/items", f.service, `{"item_type":"post","item_id":"%d","owner_id":"500"}`, likedItems+2)
	write([]string{http.MethodPut, http.MethodDelete}[shown], "/v1/blocks", f.service, `{"blocker_id":"500","blocked_id":"%d"}`, viewer)
	changed := time.Now()
	if !eager {
		<-time.After(f.bound)
	}
	for open := slices.Clone(f.servers); len(open) > 0; <-time.After(50 * time.Millisecond) {
		require.Less(t, time.Since(changed), isBack, "no fresh answer")
		open = slices.DeleteFunc(open, func(s *fleet.Server) bool {
			pages++
			began := time.Now()
			counts, fresh := f.page(t, s)
			if !fresh || began.Sub(changed) <= visibilityBound {
				return false
			}
			require.Len(t, counts, likedItems+2*shown, "round %d, instance %d", f.rounds, slices.Index(f.servers, s))
			if began.Sub(counted) <= f.bound {
				return false
			}
			for item := range likedItems {
				require.Equal(t, f.rounds, counts[fmt.Sprint("post:", item+1)]["likes"], "instance %d: %v", slices.Index(f.servers, s), counts)
			}
			return true
		})
	}
	return pages
}

// page returns the counts of the items that the viewer may see, unless the answer is stale or has failed.
func (f *quietFleet) page(t *testing.T, s *fleet.Server) (counts map[string]map[string]int, fresh bool) {
	a := ask(t, http.MethodGet, s.URL+"/v1/reactions?item_type=post&counter_types=likes&item_ids=1,2,3,4,5,6,7,8,9,10", f.token(t, viewer), "")
	if a.Status >= http.StatusInternalServerError || a.Header.Get("X-Stale-Data") != "" || strings.Contains(a.Body, "unavailable") {
		return nil, false
	}
	require.Equal(t, http.StatusOK, a.Status, a.Body)
	var page struct {
		Counts map[string]map[string]int `json:"counts"`
	}
	require.NoError(t, json.Unmarshal([]byte(a.Body), &page), a.Body)
	return page.Counts, true
}

// beginReshard starts to move the used slots of the log's master to another master, and moves half of their keys.
func (f *quietFleet) beginReshard(t *testing.T) (finish func()) {
	ctx, source, target := t.Context(), f.cluster.MasterOf(t, logKey), ""
	for n := 0; target == "" || target == source; n++ {
		target = f.cluster.MasterOf(t, fmt.Sprint(n))
	}
	from, to := redis.NewClient(&redis.Options{Addr: source}), redis.NewClient(&redis.Options{Addr: target})
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	host, port, _ := net.SplitHostPort(target)
	move := func(slot int64) {
		keys, err := from.ClusterGetKeysInSlot(ctx, int(slot), 1000).Result()
		require.NoError(t, err)
		for _, key := range keys {
			require.NoError(t, from.Do(ctx, "migrate", host, port, key, 0, time.Minute.Milliseconds(), "replace").Err())
		}
	}
	keys, err := from.Keys(ctx, "*").Result()
	require.NoError(t, err)
	require.Contains(t, keys, logKey)
	var slots []int64
	for _, key := range keys {
		slot := from.ClusterKeySlot(ctx, key).Val()
		if slices.Contains(slots, slot) {
			continue
		}
		require.NoError(t, to.Do(ctx, "cluster", "setslot", slot, "importing", from.ClusterMyID(ctx).Val()).Err())
		require.NoError(t, from.Do(ctx, "cluster", "setslot", slot, "migrating", to.ClusterMyID(ctx).Val()).Err())
		if slots = append(slots, slot); key == logKey || len(slots)%2 == 0 {
			move(slot)
		}
	}
	return func() {
		for _, slot := range slots {
			move(slot)
			for _, node := range []*redis.Client{to, from} {
				require.NoError(t, node.Do(ctx, "cluster", "setslot", slot, "node", to.ClusterMyID(ctx).Val()).Err())
			}
		}
	}
}
