package main

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

var annsLike = edge{"ann", "a", "likes"}

// embeddedWithRedis starts a server on SQLite and a real Redis.
func embeddedWithRedis(t *testing.T, tier int) (*service, *servers) {
	s := newService(t, tier)
	on, config := s.newRedis()
	s.writeFile("walk.yaml", config)
	s.start()
	return s, on
}

func TestARepairEndsTheCachedEdges(t *testing.T) {
	t.Parallel()
	test := func(s *service, on *servers, deleteEdges func()) {
		s.likeAndCache(on.cache, annsLike)
		s.until(`"likes":1,`, "GET", countOf("a"), "")
		s.run("export") // it waits for the log
		deleteEdges()
		out, err := s.begin("reconcile", "--all")()
		require.Contains(s.t, fmt.Sprint(out, err), "repaired")
		s.until(`"likes":0,`, "GET", countOf("a"), "")
		s.requireOwn(annsLike, false)
	}
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		s := newService(t, 2)
		on := s.useServers()
		s.start()
		test(s, on, func() { on.shell(t, "psql -c 'delete from edges'") })
	})
	for _, tier := range longtest.Pick([]int{3}, []int{2, 3, 4}) {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			s, on := embeddedWithRedis(t, tier)
			test(s, on, func() {
				s.eachDatabase("rw", func(db *sql.DB) {
					_, err := db.Exec("DELETE FROM edges; DELETE FROM registers; DELETE FROM likectl_redo")
					require.NoError(t, err)
				})
			})
		})
	}
}

func TestARestoredFolderEndsWhatRedisHasCached(t *testing.T) {
	t.Parallel()
	s, on := embeddedWithRedis(t, 2)
	s.until("200 OK", "POST", "/v1/like", bodyOf(edge{"ann", "a", "saves"}))
	s.stop(os.Interrupt)
	require.NoError(t, exec.Command("cp", "-a", filepath.Join(s.dir, s.data), filepath.Join(s.dir, "older")).Run())
	s.start()
	started := time.Now()
	s.likeAndCache(on.cache, annsLike)
	s.stop(os.Interrupt)
	require.Eventually(t, func() bool { return time.Since(started) > 2*time.Second }, time.Minute, 50*time.Millisecond, "epochs count seconds")
	s.data = "older"
	s.start()
	s.likeAndCache(on.cache, edge{"bob", "b", "likes"}) // the cache is in use
	require.Contains(t, s.request(t, "GET", countOf("a"), ""), `"likes":0,`)
	s.requireOwn(annsLike, false)
}

func TestVerifyDeletesWhatARedisSnapshotBroughtBack(t *testing.T) {
	t.Parallel()
	s, on := embeddedWithRedis(t, 2)
	s.likeAndCache(on.cache, annsLike)
	anns := "*:" + strings.TrimSpace(s.run("key", "--user", "ann"))
	require.NoError(t, on.cache.Save(t.Context()).Err())
	s.run("erase", "--user", "ann")
	s.stop(os.Interrupt)
	on.redis.Kill(t)
	on.redis.Start(t)
	require.NotEmpty(t, on.cache.Keys(t.Context(), anns).Val())
	s.run("erase", "verify", "--user", "ann")
	left, err := on.cache.Keys(t.Context(), anns).Result()
	require.NoError(t, err)
	require.Empty(t, left)
}
