package postgres

import (
	"context"
	"sync"
	"time"
)

// notVacuumSQL leaves out the rows of pg_stat_activity that run a plain VACUUM, which keeps no row versions.
const notVacuumSQL = "coalesce(leader_pid, pid) not in (select pid from pg_stat_progress_vacuum)"

// oldestSnapshotSQL returns the transaction id from which vacuum must keep row versions, the number of transactions since,
// and the age of the transaction that needs them. That age is 0 for a replica, and hidden for the sessions of other roles.
// Autovacuum has no role, and keeps nothing.
const oldestSnapshotSQL = `
select id::text::bigint, age(id)::bigint, coalesce(extract(epoch from clock_timestamp() - xact_start), 0)::float8 from (
	select unnest(array[backend_xmin, backend_xid]) as id, xact_start from pg_stat_activity
	where usesysid is not null and pid <> pg_backend_pid() and coalesce(datname, current_database()) = current_database()
		and ` + notVacuumSQL + `
	union all select transaction, prepared from pg_prepared_xacts where database = current_database()
	union all select xmin, null from pg_replication_slots) s
where age(id) > 0 and id is not null order by 2 desc, 3 desc limit 1`

type oldestSnapshot struct {
	id, transactions int64
	seconds          float64
}

func (o *oldestSnapshot) columns() []any { return []any{&o.id, &o.transactions, &o.seconds} }

// snapshotWatch times snapshots whose age Postgres does not show.
type snapshotWatch struct {
	mu    sync.Mutex
	id    int64
	since time.Time
}

// age returns the time since the first of the consecutive calls with this id.
func (w *snapshotWatch) age(id int64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id == 0 || id != w.id {
		w.id = id
		w.since = time.Now()
		return 0
	}
	return time.Since(w.since)
}

// OldestSnapshot returns for how long a transaction or a replica has kept vacuum from removing old row versions. If
// Postgres does not show that time, it counts from the first call that saw the snapshot.
func (s *Store) OldestSnapshot(ctx context.Context) (time.Duration, error) {
	found, err := list(ctx, s, "find the oldest snapshot", (*oldestSnapshot).columns, oldestSnapshotSQL)
	if err != nil {
		return 0, err
	}
	var oldest oldestSnapshot
	if len(found) > 0 {
		oldest = found[0]
	}
	shown := time.Duration(oldest.seconds * float64(time.Second))
	return max(shown, s.snapshots.age(oldest.id)), nil
}
