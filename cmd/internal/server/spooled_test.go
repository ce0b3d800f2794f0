package server_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// An erased user's rejected entries leave the spool, whichever process erased the user. Other rejected entries stay
// until they are discarded.
func TestServer_TakesErasedUsersOutOfItsSpool(t *testing.T) {
	cfg := config.Default()
	cfg.Tier, cfg.Data, cfg.Listen, cfg.AdminListen = 2, t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	const elsewhere, here, nobody = likes.UserID(7), likes.UserID(8), likes.UserID(9)
	s, err := spool.Open(t.Context(), spool.PathIn(cfg.Data), spool.Config{MaxEntries: 100, MaxBytes: 1 << 20, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	for _, u := range []likes.UserID{elsewhere, here, nobody} {
		e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: u}
		require.NoError(t, s.Append(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e, Fixed: likes.ClockAt(time.Now(), 1)}}))
	}
	_, err = s.Drain(t.Context(), 3, func(_ context.Context, ms []likes.Mutation) []likes.Result {
		out := make([]likes.Result, len(ms))
		for i := range out {
			out[i].Err = likes.Errorf(likes.ErrNotFound, "there is no such item")
		}
		return out
	})
	require.NoError(t, err)
	require.Equal(t, 3, s.Aside())
	require.NoError(t, s.Close(t.Context()))
	assembly, err := service.Assemble(t.Context(), cfg, service.Options{Create: true, Register: true, KeepBacklog: true})
	require.NoError(t, err)
	require.NoError(t, assembly.Tier.Users.BeginErase(t.Context(), []likes.UserID{elsewhere}, 0))
	_, err = assembly.Tier.Users.StepErase(t.Context(), elsewhere, 10)
	require.NoError(t, err)
	require.NoError(t, assembly.Close(t.Context()))

	server, stop := startServer(t, cfg, service.Quiet())
	left := func() []likes.UserID {
		v, err := spool.OpenView(t.Context(), spool.PathIn(cfg.Data))
		require.NoError(t, err)
		defer func() { require.NoError(t, v.Close()) }()
		all, err := v.Rejected(t.Context(), 0, 100)
		require.NoError(t, err)
		var users []likes.UserID
		for _, r := range all {
			users = append(users, r.Mutation.Edge.User)
		}
		return users
	}
	require.Eventually(t, func() bool { return len(left()) == 2 }, 20*time.Second, time.Millisecond)
	require.Equal(t, []likes.UserID{here, nobody}, left())

	client, err := service.AdminClient(cfg, "http://"+server.AdminAddr())
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.BeginErase(t.Context(), []likes.UserID{here}, 0))
	require.Equal(t, []likes.UserID{nobody}, left())
	n, err := client.Discard(t.Context(), 1, 2)
	require.NoError(t, err)
	require.Zero(t, n, "those are gone")
	n, err = client.Discard(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Empty(t, left())
	stop()
}
