package toplists_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/feedtest"
)

// refusals receives the log lines about a fill that cannot finish.
type refusals chan string

func (r refusals) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "cannot finish in time") {
		r <- string(line)
	}
	return len(line), nil
}

func TestAFillThatWouldOutlastTheFeedIsRefused(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(ctx)) }()
	_, err = conn.Exec(ctx, `insert into edges select 1, u, 9, now(), 1, 1, true, false from generate_series(1, 15000) u;
		insert into counters values (1, 15000, 1, 1, 1); analyze edges`)
	require.NoError(t, err)

	t.Run("refused", func(t *testing.T) {
		r, logged := feedtest.Postgres(t, dsn), make(refusals, 10)
		r.Feed.Retention, r.Feed.Log = time.Millisecond, slog.New(slog.NewTextHandler(logged, nil))
		r.Go(start(r).Run)
		select {
		case line := <-logged:
			require.Contains(t, line, "about 15000 rows")
			require.Contains(t, line, "changes.retention is 1ms")
		case <-time.After(time.Minute):
			require.Fail(t, "the fill was not refused")
		}
	})
	t.Run("with a longer retention", func(t *testing.T) {
		r := feedtest.Postgres(t, dsn)
		lists := start(r)
		r.Go(lists.Run)
		requireList(t, lists, toplists.Query{Board: posts}, []toplists.Item{{ID: 1, Count: 15000}})
	})
}
