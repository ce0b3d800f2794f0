package transfer

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
)

func TestAFileIsSortedAndAPipeIsNot(t *testing.T) {
	const text = "user_id,item_type,item_id\n3,post,1\n1,post,1\n2,post,1\n"
	for path, want := range map[string][]likes.UserID{write(t, "likes.csv", text): {1, 2, 3}, "-": {3, 1, 2}} {
		in, err := openInput(t.Context(), strings.NewReader(text), path)
		require.NoError(t, err)
		var got []likes.UserID
		o := importOptions{Path: path, Batch: 3, Reading: importer.ReaderConfig{Types: likes.DefaultItemTypes()}}
		require.NoError(t, importInto(t.Context(), importStreams{out: io.Discard, err: io.Discard}, o, in, &importTarget{
			open: applying(func(_ context.Context, ms []likes.Mutation) []likes.Result {
				for _, m := range ms {
					got = append(got, m.Edge.User)
				}
				return make([]likes.Result, len(ms))
			}),
		}))
		require.NoError(t, in.close())
		require.Equal(t, want, got, path)
	}
}

func TestOnlyDefaultReplaySettingsAreWidened(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(*config.Config)
		lanes, maxBatch int
	}{
		"embedded":   {func(*config.Config) {}, 1, 8000},
		"Postgres":   {func(c *config.Config) { c.Postgres.DSN = "postgres://db/likes" }, 2, 1000},
		"small pool": {func(c *config.Config) { c.Postgres.DSN, c.Postgres.MaxConns = "postgres://db/likes", 5 }, 1, 1000},
		"configured": {func(c *config.Config) { c.Replay.MaxBatch = 50 }, 1, 50},
	} {
		cfg := config.Default()
		c.change(&cfg)
		inFlight := tuneForImport(&cfg) * likes.MaxApply
		require.Equal(t, c.lanes, cfg.Replay.Lanes, name)
		require.Equal(t, c.maxBatch, cfg.Replay.MaxBatch, name)
		require.LessOrEqual(t, inFlight, cfg.Replay.MaxQueue, name)
	}
}

// applier is a service that only applies likes.
type applier struct {
	service.Access
	apply importer.ApplyFunc
}

func (a applier) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return a.apply(ctx, ms)
}

func applying(apply importer.ApplyFunc) func() (*service.Service, error) {
	return func() (*service.Service, error) {
		return &service.Service{Access: applier{apply: apply}, Close: func(context.Context) error { return nil }}, nil
	}
}
