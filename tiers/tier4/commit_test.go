package tier4_test

import (
	"math"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

func openDatabase(t *testing.T, dsn string) *postgres.Store {
	db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 4, Writers: 2, StatementTimeout: patience, Cached: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

// leasedDatabase returns two clients of a new database, and a window that stores three redo records.
func leasedDatabase(t *testing.T) (db, other *postgres.Store, w store.CountWindow) {
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	db, w.Topic, w.TTL = openDatabase(t, dsn), "a", time.Minute
	shares, err := db.Lease(t.Context(), store.LeaseAsk{Topic: w.Topic, Partitions: 3, Member: "m", TTL: w.TTL})
	require.NoError(t, err)
	for _, s := range shares {
		w.Advances, w.Redo = append(w.Advances, store.Advance{Partition: s.Partition, Epoch: s.Epoch}), append(w.Redo, []byte{1})
	}
	return db, openDatabase(t, dsn), w
}

func TestChangesAreEncodedOnlyOnceTheFeedIsOn(t *testing.T) {
	t.Parallel()
	db, other, w := leasedDatabase(t)
	encoded, entry := 0, outbox.Entry{Clock: 7}.Append(nil)
	w.Deltas, w.Changes = []store.Delta{{Key: key(1), N: 1}}, func() []byte { encoded++; return entry }
	_, err := db.CommitCounts(t.Context(), w)
	require.NoError(t, err)
	require.Zero(t, encoded)

	require.NoError(t, other.Record(t.Context(), true, false))
	done, err := db.CommitCounts(t.Context(), w)
	require.NoError(t, err)
	require.EqualValues(t, 2, done.Changed[0].N)
	rows, err := db.ReadRows(t.Context(), outbox.Range{Table: tables.Outbox, To: math.MaxInt64}, 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	require.Equal(t, outbox.Registers.Row(entry), rows[0].Data)
}

func TestRedoRecordsAreClearedOnlyAtTheirPosition(t *testing.T) {
	t.Parallel()
	db, _, w := leasedDatabase(t)
	_, err := db.CommitCounts(t.Context(), w)
	require.NoError(t, err)
	epoch := w.Advances[0].Epoch
	shares := []store.PartitionLease{{Epoch: epoch}, {Partition: 1, Epoch: epoch, Next: 1}, {Partition: 2, Epoch: epoch - 1}}
	cleared, err := db.ClearRedos(t.Context(), w.Topic, shares)
	require.NoError(t, err)
	require.Equal(t, shares[:1], cleared)
	snap, err := db.ReadCounts(t.Context(), store.CountQuery{Topic: w.Topic, Partitions: []int{0, 1, 2}, Redo: true})
	require.NoError(t, err)
	require.Empty(t, snap.Redo[0])
	require.Equal(t, w.Redo[1:], snap.Redo[1:])
}

func TestAFairShareOfALargeTopicIsRenewedWithoutItsLock(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	db := openDatabase(t, dsn)
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(ctx)) }()
	exec := func(sql string) int64 {
		tag, err := conn.Exec(ctx, sql)
		require.NoError(t, err)
		return tag.RowsAffected()
	}
	lease := func(member string, want int) []store.PartitionLease {
		shares, err := db.Lease(ctx, store.LeaseAsk{Topic: "a", Partitions: 512, Member: member, TTL: time.Minute})
		require.NoError(t, err)
		require.Len(t, shares, want)
		return shares
	}
	lease("first", 512)
	lease("second", 0)
	held := lease("first", 256)
	lease("second", 256)

	exec("update likectl_log set until = now(); update likectl_members set until = now() + interval '30 s'; select pg_advisory_lock(hashtextextended('likectl_lease a', 0))")
	require.Equal(t, held, lease("first", 256))
	require.EqualValues(t, 1, exec("select from likectl_members where until > now() + interval '30 s'"), "renewed without the lock")

	exec("select pg_advisory_unlock_all(); update likectl_log set member = 'second', until = now() + interval '1 minute' where partition = 0")
	require.Equal(t, held[1:], lease("first", 255), "the heartbeats of the other member keep its partitions")
	exec("update likectl_log set member = 'dead' where partition = 511")
	require.Equal(t, 1, lease("first", 256)[0].Partition, "it replaces a lost partition with an expired one")
	exec("update likectl_members set until = now() where member = 'second'")
	lease("first", 511)
}
