package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestAStandbyReachesAPositionInsideARecord(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server := containers.StartHostPostgres(t, "autovacuum=off", "wal_buffers=64kB")
	dsn := server.DSN("postgres")
	_, err := postgres.SchemaUp(ctx, dsn)
	require.NoError(t, err)
	primary := open(t, dsn)
	replica, err := postgres.OpenReplica(ctx, config(server.StartStandby(t).Standby.DSN("postgres")))
	require.NoError(t, err)
	defer func() { require.NoError(t, replica.Close()) }()

	// The background writer would complete the record within 15 s.
	app := connect(t, dsn)
	var pid string
	require.NoError(t, app.QueryRow(ctx, "select pid::text from pg_stat_activity where backend_type = 'background writer'").Scan(&pid))
	_, err = server.Exec(ctx, "bash", "-c", "kill -STOP "+pid)
	require.NoError(t, err)
	const longRecord = "select pg_logical_emit_message(true, 'app', repeat('x', 200000))"

	execute(t, app, "begin; "+longRecord)
	want, err := primary.Standing(ctx)
	require.NoError(t, err)
	poll(t, "the standby is current", func() bool {
		got, err := replica.Standing(ctx)
		require.NoError(t, err)
		return got.Place.Reached(want.Place)
	})

	execute(t, app, longRecord)
	moment, err := primary.Moment(ctx)
	require.NoError(t, err)
	poll(t, "a backup may read the standby", func() bool {
		missing, err := replica.Missing(ctx, moment)
		require.NoError(t, err)
		return missing == 0
	})
}
