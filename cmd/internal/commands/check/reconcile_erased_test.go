package check

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A restore of the edge store alone brings back rows of a user whose erasure the database has as finished.
func TestAnErasedUsersRestoredRowsAreDeleted(t *testing.T) {
	ctx, file := t.Context(), filepath.Join(t.TempDir(), "tier4.yaml")
	require.NoError(t, os.WriteFile(file, []byte("tier: 4\nembedded: true\ndata: "+t.TempDir()), 0o600))
	cfg, err := config.Load(file, nil)
	require.NoError(t, err)
	with := func(do func(*service.Assembly)) {
		assembly, err := service.Assemble(ctx, cfg, service.Options{Create: true, Register: true})
		require.NoError(t, err)
		defer func() { require.NoError(t, assembly.Close(ctx)) }()
		do(assembly)
	}
	eraseUser := func(assembly *service.Assembly) {
		work, err := erase.New(assembly.Tier.Erasures, erase.Config{Users: []likes.UserID{1}, PerSecond: erase.MaxPerSecond}, func(likes.UserID, store.Erasure) error { return nil })
		require.NoError(t, err)
		_, err = work.Run(ctx)
		require.NoError(t, err)
	}
	row := store.SlotEdge{
		Edge:     likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1},
		Register: likes.Register{Liked: true, Clock: 1, LikedAt: time.Now()},
	}
	var receipt store.Erasure
	with(func(assembly *service.Assembly) {
		require.NoError(t, assembly.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: row.Edge, Fixed: 1, LikedAt: row.LikedAt}})[0].Err)
		eraseUser(assembly)
		receipt, _, err = assembly.Tier.Store.Erasure(ctx, 1)
		require.NoError(t, err)
	})
	reconcile := func(args ...string) {
		_, _, err := execute(t, append(args, "-c", file)...)
		require.NoError(t, err)
	}
	for name, repair := range map[string]func(){"erase": func() { with(eraseUser) }, "reconcile": func() { reconcile("--since", "1h") }} {
		with(func(assembly *service.Assembly) {
			require.NoError(t, assembly.Stores.Registers.Put(ctx, []store.SlotEdge{row}))
		})
		reconcile("--all") // the count now includes the row
		repair()
		with(func(assembly *service.Assembly) {
			remains, err := assembly.Tier.Store.Remains(ctx, 1)
			require.NoError(t, err)
			require.Zero(t, remains, name)
			counts := make([]store.CountRow, 1)
			require.NoError(t, assembly.Tier.Store.Counts(ctx, likes.Likes, []likes.Item{row.Item}, counts))
			require.Zero(t, counts[0].N, name)
			now, _, err := assembly.Tier.Store.Erasure(ctx, 1)
			require.NoError(t, err)
			require.Equal(t, receipt, now, name)
		})
	}
}
