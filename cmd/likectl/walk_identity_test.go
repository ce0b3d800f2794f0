package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

// TestWalkWithWrongStores walks on real servers, with an SQLite store in the data folder and a Redis that refuses logins.
func TestWalkWithWrongStores(t *testing.T) {
	longtest.Only(t, "walk")
	t.Parallel()
	s := newService(t, 2)
	on := s.useServers()
	on.requireLogin(s)
	takeWalk(s, 1, []step{
		(*walk).eraseBesideLeftover, (*walk).eraseBesideLeftover, on.changeRedisPassword,
		(*walk).importRows, (*walk).mergeUsers, (*walk).reconcile,
	})
}

// eraseBesideLeftover names only the data folder. That must erase the user in the service, or give no receipt.
func (w *walk) eraseBesideLeftover() {
	w.leaveSQLite()
	user, _ := w.retireUser()
	if w.random.IntN(2) == 0 {
		w.stop(os.Kill)
		out, err := w.withFolderOnly("erase", "--user", "7")
		require.Error(w.t, err, out)
	}
	w.start()
	out, err := w.withFolderOnly("erase", "--user", user, "--receipt", user+".json")
	require.NoError(w.t, err, out)
	w.run("erase", "verify", "--user", user, "--receipt", user+".json")
	w.model.erase(user)
}

// requireLogin gives the service a Redis user of its own.
func (on *servers) requireLogin(s *service) {
	on.setPassword(s.t, "configured")
	config, err := os.ReadFile(filepath.Join(s.dir, "walk.yaml"))
	require.NoError(s.t, err)
	s.writeFile("walk.yaml", strings.Replace(string(config), "redis: {", "redis: {username: likectl, password: configured, ", 1))
}

func (on *servers) setPassword(t *testing.T, password string) {
	require.NoError(t, on.cache.ACLSetUser(t.Context(), "likectl", "on", "resetpass", ">"+password, "~*", "+@all").Err())
	require.NoError(t, on.cache.ClientKillByFilter(t.Context(), "USER", "likectl").Err())
}

// changeRedisPassword locks the server out of a Redis that has a user's keys. No receipt is due until they are gone.
func (on *servers) changeRedisPassword(w *walk) {
	e := w.knownEdge()
	w.likeAndCache(on.cache, e)
	pattern := "*:" + strings.TrimSpace(w.run("key", "--user", e.user))
	on.setPassword(w.t, "changed")
	w.traffic(w.randomEdge)
	_, err := w.begin("erase", "--user", e.user)()
	require.ErrorContains(w.t, err, "no receipt yet")

	on.setPassword(w.t, "configured")
	w.run("erase", "--user", e.user)
	left, err := on.cache.Keys(w.t.Context(), pattern).Result()
	require.NoError(w.t, err)
	require.Empty(w.t, left)
	w.model.erase(e.user)
}
