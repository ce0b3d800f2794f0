package main

import (
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

func TestAReturnFromTier1EndsWhatIsCached(t *testing.T) {
	t.Parallel()
	s := newService(t, 2)
	on := s.useServers()
	restartAt := func(tier int) {
		s.stop(os.Interrupt)
		s.tier = tier
		s.start()
	}
	s.start()
	s.likeAndCache(on.cache, annsLike)
	s.stop(os.Interrupt)
	const asAnEarlierRelease = `update likectl_notes set text = replace(text, '"tier":2', '"tier":1') where name = 'profile'`
	require.NoError(t, fleet.SQL(t, on.postgres.DSN("postgres"), asAnEarlierRelease))
	restartAt(1)
	s.until("200 OK", "DELETE", "/v1/like", bodyOf(annsLike))
	restartAt(2)
	s.likeAndCache(on.cache, edge{"bob", "b", "likes"}) // the cache is in use
	require.Contains(t, s.request(t, "GET", countOf("a"), ""), `"likes":0,`)
	s.requireOwn(annsLike, false)
}

func TestReconcileEndsCachedViews(t *testing.T) {
	t.Parallel()
	test := func(s *service, on *servers, edit func(statement string), ways ...string) {
		views := 0
		for _, flags := range ways {
			// Only writes keep filling Redis, whose first entries expire within seconds.
			require.Eventually(s.t, func() bool {
				views++
				s.until(`{"status":"`, "POST", "/v1/view", fmt.Sprintf(`{"item_type":"post","item_id":"a","user_id":"u%d"}`, views))
				s.until(fmt.Sprintf(`"views":%d,`, views), "GET", countOf("a"), "")
				keys := on.cache.Keys(s.t.Context(), "[ci]:*").Val()
				return len(keys) > 0 && on.cache.TTL(s.t.Context(), keys[0]).Val() > time.Minute
			}, time.Minute, 100*time.Millisecond)
			edit("update counters set count = count + 1")
			views++
			s.must(s.beginDirect(strings.Fields("reconcile " + flags)...)())
			s.until(fmt.Sprintf(`"views":%d,`, views), "GET", countOf("a"), "")
		}
	}
	t.Run("tier 2", func(t *testing.T) {
		t.Parallel()
		s := newService(t, 2)
		on := s.useServers()
		config, err := os.ReadFile(s.dir + "/walk.yaml")
		require.NoError(t, err)
		s.restartWith(strings.Replace(string(config), "near: {fresh: 20ms}", "", 1)) // counts stay in memory too
		edit := func(statement string) { on.shell(t, "psql -c '"+statement+"'") }
		test(s, on, edit, "--item post:a", "--item post:a --admin http://"+s.admin, "--all")
	})
	t.Run("tier 3", func(t *testing.T) {
		t.Parallel()
		s, on := embeddedWithRedis(t, 3)
		edit := func(statement string) {
			s.eachDatabase("rw", func(db *sql.DB) {
				_, err := db.Exec(statement)
				require.NoError(t, err)
			})
		}
		test(s, on, edit, "--item post:a", "--all")
	})
}
