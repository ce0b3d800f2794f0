package postgres_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// laterMigration returns the records that a later release leaves. Their format must never change.
func laterMigration(version, oldest int) string {
	return fmt.Sprintf(`insert into likectl_schema (version_id, is_applied) values (%d, true);
		insert into likectl_notes values ('schema %[1]d', '%d')`, version, oldest)
}

func TestReleaseRunsOnACompatibleSchema(t *testing.T) {
	const known = postgres.SchemaVersion
	ctx := t.Context()
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	_, err := postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output())
	require.NoError(t, err)
	conn := connect(t, dsn)
	execute(t, conn, laterMigration(known+1, known))
	execute(t, conn, `alter table edges add column later int;
		do $$ begin
			execute 'create or replace view likectl_items as select *, 1 as later from (' || rtrim(pg_get_viewdef('likectl_items'), ';') || ') v';
		end $$;
		comment on function likectl_view_parts is 'another checksum'`)

	open(t, dsn)
	require.NoError(t, inspect(t, dsn).Schema)
	done, err := postgres.SchemaUpPartitioned(ctx, dsn, 4)
	require.NoError(t, err)
	require.Empty(t, done, "an earlier release rebuilds no table")
	_, err = postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output())
	require.NoError(t, err)
	execute(t, conn, "select later from likectl_items")
	status, err := postgres.SchemaStatus(ctx, dsn)
	require.NoError(t, err)
	require.EqualValues(t, known+1, status[len(status)-1].Version)

	execute(t, conn, laterMigration(known+2, known+1))
	execute(t, conn, laterMigration(known+3, known))
	_, err = postgres.Open(ctx, config(dsn))
	require.ErrorContains(t, err, fmt.Sprintf("that knows version %d or later", known+1), "every migration must allow the release")
}
