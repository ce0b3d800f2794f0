package server_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/logtest"
)

// A server resumes an interrupted erasure, can be stopped during it, and logs only the user's hash.
func TestServer_FinishesErasuresThatBrokeOff(t *testing.T) {
	cfg := config.Default()
	cfg.Data, cfg.Listen, cfg.AdminListen = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	const user, rows = likes.UserID(7_431_765_002), 300
	withTier := func(do func(*service.Assembly)) {
		assembly, err := service.Assemble(t.Context(), cfg, service.Options{Create: true, Register: true, KeepBacklog: true})
		require.NoError(t, err)
		do(assembly)
		require.NoError(t, assembly.Close(t.Context()))
	}
	var hash string
	withTier(func(assembly *service.Assembly) {
		ms := make([]likes.Mutation, rows)
		for i := range ms {
			ms[i] = likes.Mutation{Op: likes.Set, Edge: likes.Edge{
				Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}, User: user,
			}}
		}
		for _, r := range assembly.Tier.Service.Apply(t.Context(), ms) {
			require.NoError(t, r.Err)
		}
		require.NoError(t, assembly.Tier.Users.BeginErase(t.Context(), []likes.UserID{user}, 0))
		hash = assembly.Tier.Users.HashUser(user).String()
	})

	var log logtest.Buffer
	serve := func(until func() bool) {
		_, stop := startServer(t, cfg, slog.New(slog.NewTextHandler(&log, nil)))
		if until != nil {
			require.Eventually(t, until, 20*time.Second, time.Millisecond, "%v", &log)
		}
		stop()
	}
	cfg.Erase.MaxRate = 1 // for 300 rows: it is stopped long before
	serve(nil)
	require.NotContains(t, log.String(), "finished an erasure")
	withTier(func(assembly *service.Assembly) {
		left, err := assembly.Tier.Users.Remains(t.Context(), user)
		require.NoError(t, err)
		require.True(t, left.Any())
	})

	cfg.Erase.MaxRate = 5000
	serve(func() bool { return strings.Contains(log.String(), "no erasure is left unfinished") })
	require.Contains(t, log.String(), "user_hash="+hash)
	require.NotContains(t, log.String(), "7431765002")
	withTier(func(assembly *service.Assembly) {
		left, err := assembly.Tier.Users.Remains(t.Context(), user)
		require.NoError(t, err)
		require.False(t, left.Any())
		require.ErrorIs(t, assembly.Tier.Service.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likes.Edge{
			Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: user,
		}}})[0].Err, likes.ErrErased)
	})
}
