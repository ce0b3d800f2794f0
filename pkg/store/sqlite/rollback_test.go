package sqlite_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlite"
)

// laterMigration returns the records that a later release leaves. Their format must never change.
func laterMigration(version, oldest int64) string {
	return fmt.Sprintf(`insert into likectl_schema (version_id, is_applied) values (%d, 1);
		insert into likectl_notes values ('schema %[1]d', '%d')`, version, oldest)
}

func TestReleaseRunsOnACompatibleSchema(t *testing.T) {
	ctx := t.Context()
	r := newRaw(t)
	commit(t, r.Store, like(1, 1))
	require.NoError(t, r.Close())
	found, err := sqlite.Inspect(ctx, r.path)
	require.NoError(t, err)
	known := found.Known
	require.NoError(t, r.Exec(ctx, "alter table edges add column later integer;"+laterMigration(known+1, known)))

	s := open(t, r.path)
	commit(t, s, like(2, 1))
	require.EqualValues(t, 2, count(t, s))
	status, err := sqlite.SchemaStatus(ctx, r.path)
	require.NoError(t, err)
	require.Equal(t, known+1, status[len(status)-1].Version)

	require.NoError(t, r.Exec(ctx, laterMigration(known+2, known+1)))
	require.NoError(t, r.Exec(ctx, laterMigration(known+3, known)))
	_, err = sqlite.Open(ctx, r.path)
	require.ErrorContains(t, err, fmt.Sprintf("that knows schema %d or later", known+1), "every migration must allow the release")
	found, err = sqlite.Inspect(ctx, r.path)
	require.NoError(t, err)
	require.Equal(t, known+1, found.OldestCompatible)
}
