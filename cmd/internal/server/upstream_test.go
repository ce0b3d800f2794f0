package server

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/jobs/keycollect"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestInstancesOnOnePostgres(t *testing.T) {
	t.Parallel()
	ctx, pg := t.Context(), containers.StartPostgres(t)
	dsn := pg.Database(t)
	_, err := postgres.SchemaUpPartitioned(ctx, dsn, 2)
	require.NoError(t, err)
	sql := func(statements string) {
		conn, err := pgx.Connect(ctx, dsn)
		require.NoError(t, err)
		_, err = conn.Exec(ctx, statements)
		require.NoError(t, errors.Join(err, conn.Close(ctx)))
	}
	// The first claim of the secret times out, and the server still starts.
	sql(`create sequence claims;
		create function slow() returns trigger language plpgsql as $$ begin
			if nextval('claims') = 1 then raise query_canceled; end if; return new; end $$;
		create trigger slow before update of secret on likectl_meta for each row execute function slow()`)
	s := serveText(t, "2", map[string]any{"postgres.dsn": dsn, "redis.addrs": []string{containers.StartRedis(t).Addr()}})[0]
	assembly, ann := s.assembly(), caller{t, s, "ann"}
	user := func(name string) likes.UserID {
		ann.as(name).write("POST", "/v1/like", post("a"))
		return likes.UserID(ann.key(ids.Users, name))
	}

	t.Run("token finds the text ids", func(t *testing.T) {
		require.True(t, service.HasTextUsers(ctx, byFolder(s.cfg.Data)))
		cfg := byFolder(t.TempDir())
		require.False(t, service.HasTextUsers(ctx, cfg))
		cfg.Postgres = s.cfg.Postgres
		require.True(t, service.HasTextUsers(ctx, cfg))
	})

	t.Run("ids are not collected beside a server", func(t *testing.T) {
		_, err := service.CollectIDs(ctx, s.cfg, keycollect.Options{})
		require.ErrorContains(t, err, "stop all instances")
	})

	t.Run("merges wait for another machine's spool", func(t *testing.T) {
		const other = "elsewhere,127.0.0.1:9090,/data"
		report := func(spooled int) {
			state, _ := json.Marshal(migrate.Member{Tier: 2, Spooled: spooled})
			require.NoError(t, assembly.Postgres[0].Heartbeat(ctx, other, state))
		}
		guest, member := user("guest"), user("member")
		merge := func(ctx context.Context) error {
			return assembly.Tier.Erasures.BeginErase(ctx, []likes.UserID{guest}, member)
		}
		waits := func(work func(context.Context) error) {
			ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			defer cancel()
			require.Error(t, work(ctx))
			deadline, _ := ctx.Deadline()
			require.False(t, time.Now().Before(deadline), "it gave up by itself")
		}
		report(3)
		waits(assembly.Barrier)
		waits(merge)
		report(0)
		require.NoError(t, assembly.Barrier(ctx))
		waits(merge) // it may have begun to spool since

		sql("update likectl_peers set heard = heard - interval '1 minute'")
		require.Equal(t, cli.Usage, cli.CodeOf(merge(ctx)))
		_, err := assembly.MergeItems(ctx, itemmerge.Request{From: likes.Item{Type: 1, ID: 1}, Into: likes.Item{Type: 1, ID: 2}})
		require.ErrorContains(t, err, "migrate evict '"+other)

		const age = "update likectl_peers set heard = heard - interval '2 days' where name = '" + other + "'"
		sql(age)
		_, err = migrate.Spooled(ctx, assembly.Postgres[0], time.Now(), func(name string) bool { return name != other })
		require.NoError(t, err, "an instance with an empty spool is forgotten")
		report(3)
		sql(age)
		require.NoError(t, assembly.Postgres[0].RemovePeer(ctx, "a third instance"))
		require.ErrorContains(t, assembly.Barrier(ctx), "migrate evict '"+other)

		report(0)
		merged := make(chan error, 1)
		go func() { merged <- merge(ctx) }()
		require.Eventually(t, func() bool { report(0); return len(merged) > 0 }, time.Minute, 20*time.Millisecond)
		require.NoError(t, <-merged)
	})

	t.Run("an outage keeps the rules", func(t *testing.T) {
		file := "user_id,item_type,item_id,liked_at\nann,post,ahead," + time.Now().Add(2*time.Hour).Format(time.RFC3339) + "\n"
		rows, err := importer.OpenReader(strings.NewReader(file), importer.ReaderConfig{Types: likes.DefaultItemTypes(), Text: assembly.Codec.Text})
		require.NoError(t, err)
		work, err := importer.NewImport(rows, assembly.Writer().Apply, importer.DefaultConfig())
		require.NoError(t, err)
		work.SetKeysWith(assembly.Codec)
		_, err = work.Run(ctx)
		require.NoError(t, err)
		const count = "/v1/count?item_type=post&item_id=ahead"
		ann.until(`"likes":1`, "GET", count, "")

		pg.Kill(t)
		ann.until("202 {", "DELETE", "/v1/like", post("ahead"))
		pg.Start(t)
		require.Eventually(t, func() bool { return assembly.Barrier(ctx) == nil }, time.Minute, 50*time.Millisecond)
		left, err := assembly.Tier.Store.Likers(ctx, likes.Likes, likes.Item{Type: 1, ID: likes.ItemID(ann.key(ids.Items, "ahead"))}, 0, 1)
		require.NoError(t, err)
		require.Empty(t, left, "a spooled unlike beats a row dated in the future")
	})
}
