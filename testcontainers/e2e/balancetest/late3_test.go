package balancetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// isBack is the timeout for a recovery.
const isBack = time.Minute

// TestTier3StartsWithoutItsDatabases: an instance that is started while one Postgres is down, or both are, says in
// which mode it serves, serves what it can, and is in mode 1 by itself when they are back.
func TestTier3StartsWithoutItsDatabases(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "outages3")
	kafka, cache := containers.SharedKafka(t), containers.StartRedis(t)
	servers := [2]*containers.Postgres{containers.StartPostgres(t), containers.StartPostgres(t)}
	dsns := [2]string{servers[0].Database(t), servers[1].Database(t)}
	data := t.TempDir()
	file := fleet.TempFile(t, "tier3.yaml", fmt.Sprintf(`tier: 3
postgres:
  clusters:
    - {dsn: %q, slots: "0-127"}
    - {dsn: %q, slots: "128-255"}
kafka: {addrs: [%s], topic: late, dead_letter_topic: late-dead, partitions: 4, replication: 1, min_isr: 1}
redis: {addrs: [%s]}
`, dsns[0], dsns[1], kafka.Addr(), cache.Addr()))
	likectl := fleet.Program{Bin: fleet.Build(t)}
	likectl.Run(t, "schema", "up", "-c", file, "--data", data)
	s := likectl.Serve(t, "-c", file, "--data", data)

	tokens := fleet.SecretOf(t, data).Tokens(t)
	user := func(u likes.UserID) string {
		token, err := tokens.Mint(u, auth.User, time.Hour)
		require.NoError(t, err)
		return token
	}
	slots, err := shard.Even(2)
	require.NoError(t, err)
	items := [2]int{}
	for i := 1; items[0] == 0 || items[1] == 0; i++ {
		items[slots.Database(likes.Item{Type: 1, ID: likes.ItemID(i)})] = i
	}
	like := func(u likes.UserID, item int) int {
		return ask(t, http.MethodPost, s.URL+"/v1/like", user(u), fmt.Sprintf(`{"item_id":"%d","item_type":"post"}`, item)).Status
	}
	taken := func(u likes.UserID, item int) { // on a busy machine Kafka may time out for a moment
		t.Helper()
		require.Eventually(t, func() bool { return like(u, item) == http.StatusOK }, isBack, 20*time.Millisecond)
	}
	counts := func(item, n int) {
		t.Helper()
		require.Eventually(t, func() bool {
			a := ask(t, http.MethodGet, countURL(s.URL, item), "", "")
			return a.Status == http.StatusOK && a.Header.Get("X-Stale-Data") == "" && a.likesOf(t) == n
		}, isBack, 20*time.Millisecond)
	}
	inMode := func(mode int, away ...string) {
		t.Helper()
		require.Eventually(t, func() bool {
			var ready struct {
				Status       string
				Mode         int
				Dependencies map[string]struct{ OK bool }
			}
			require.NoError(t, json.Unmarshal([]byte(ask(t, http.MethodGet, s.URL+"/readyz", "", "").Body), &ready))
			for _, name := range away {
				if ready.Dependencies[name].OK {
					return false
				}
			}
			return ready.Status == "ready" && ready.Mode == mode
		}, isBack, 20*time.Millisecond)
	}
	held := func(want int) { // an instance that fails to release its id logs that
		t.Helper()
		log, err := s.Log()
		require.NoError(t, err)
		n := holders(t, dsns[0])
		require.True(t, want <= n && n <= want+strings.Count(log, "instance id not released"), "%d ids are held, want %d", n, want)
	}
	for i, item := range items {
		taken(1, item)
		counts(item, 1)
		left, err := fleet.Metric(t.Context(), s.AdminURL, "likectl_instance_lease_seconds")
		require.NoError(t, err)
		require.Greater(t, left, 500.0, i)
	}
	held(1)
	require.NoError(t, s.Stop())
	held(0)

	servers[1].Kill(t)
	require.NoError(t, s.Start(t.Context()))
	inMode(2, "postgres-1")
	taken(2, items[0])
	counts(items[0], 2)
	require.Eventually(t, func() bool { return like(2, items[1]) == http.StatusAccepted }, isBack, 20*time.Millisecond, "it is in the log")
	servers[1].Start(t)
	inMode(1)
	counts(items[1], 2)
	taken(3, items[1])
	require.NoError(t, s.Stop())

	for _, p := range servers {
		p.Kill(t)
	}
	require.NoError(t, s.Start(t.Context()))
	inMode(4, "postgres-0", "postgres-1")
	require.Equal(t, http.StatusServiceUnavailable, like(4, items[1]), "nobody knows the time, nor who may see it")
	for _, p := range servers {
		p.Start(t)
	}
	inMode(1)
	taken(4, items[1])
	counts(items[1], 4)
	counts(items[0], 2)
	held(1)

	// Without an aggregator, a count reports its age.
	require.NoError(t, s.Stop())
	s = likectl.Serve(t, "-c", file, "--data", data, "--roles", "api")
	taken(5, items[0])
	liked := time.Now()
	require.Eventually(t, func() bool {
		a := ask(t, http.MethodGet, countURL(s.URL, items[0]), "", "")
		var count struct {
			AsOf time.Time `json:"as_of"`
		}
		require.NoError(t, json.Unmarshal([]byte(a.Body), &count))
		return a.Status == http.StatusOK && a.likesOf(t) == 2 && a.Header.Get("X-Stale-Data") == "true" && count.AsOf.Before(liked) && time.Since(count.AsOf) > 3*time.Second
	}, isBack, 20*time.Millisecond)
}

// holders returns how many instances hold an id.
func holders(t *testing.T, dsn string) int {
	t.Helper()
	return fleet.Number(t, dsn, "select count(*) from likectl_instances where until > clock_timestamp()")
}
