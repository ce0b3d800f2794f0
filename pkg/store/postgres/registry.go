package postgres

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

var _ store.MigrationRegistry = (*Store)(nil)

// writerColumn returns an extra select column that sets likectl.writer to [Config.Writer]. The database uses that
// setting to reject writers that a migration has excluded.
func (s *Store) writerColumn(local bool) string {
	return fmt.Sprintf(", set_config('likectl.writer', %s, %t), set_config('likectl.announces', 'on', %[2]t)", literal(cmp.Or(s.writer, "any")), local)
}

// registryCall runs a statement for a [store.MigrationRegistry] method. It skips the read queue, because delayed heartbeats
// would make an overloaded instance seem dead.
func (s *Store) registryCall(ctx context.Context, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if err := withRetries(ctx, retryable, func() error { return f(ctx) }); err != nil {
		return s.readErr(what, err)
	}
	return nil
}

// LoadMigration implements [store.MigrationRegistry].
func (s *Store) LoadMigration(ctx context.Context) (record []byte, err error) {
	err = s.registryCall(ctx, "read the state of migrations", func(ctx context.Context) error {
		_, err := noRow(s.pool.QueryRow(ctx, "select record::text from likectl_migration where id").Scan(&record))
		return err
	})
	return record, err
}

const (
	// fenceLockSQL waits for the writes in progress, which hold the same lock through the trigger likectl_fence. $1
	// is the new list of allowed writers. If it includes every writer that is allowed now, there is no need to wait.
	fenceLockSQL = `
select pg_advisory_xact_lock(hashtextextended('likectl_fence', 'counters'::regclass::oid::bigint))
where not exists (select from likectl_migration where id and (writers <@ $1::text[] or version >= $2::bigint))`

	saveMigrationSQL = `
insert into likectl_migration as m (version, record, writers) values ($1::bigint, $2::text::json, $3::text[])
on conflict (id) do update set version = excluded.version, record = excluded.record, writers = excluded.writers
where m.version < excluded.version`

	// firstFenceWait and lastFenceWait bound the lock timeout for fenceLockSQL. All new writes are blocked while that
	// statement waits, so the timeout starts short and grows with each retry. It becomes long only on a database that
	// is slow anyway.
	firstFenceWait, lastFenceWait = 30 * time.Millisecond, 2 * time.Second
)

// SaveMigration implements [store.MigrationRegistry].
func (s *Store) SaveMigration(ctx context.Context, version int64, record []byte, writers []string) (saved bool, err error) {
	for wait := firstFenceWait; ; wait += wait / 2 {
		limited, cancel := context.WithTimeout(ctx, s.timeout)
		err = s.pool.transact(limited, func(tx pgx.Tx) error {
			if _, err := tx.Exec(limited, fmt.Sprintf("set local lock_timeout = %d", wait.Milliseconds())); err != nil {
				return err
			}
			if _, err := tx.Exec(limited, fenceLockSQL, writers, version); err != nil {
				return err
			}
			tag, err := tx.Exec(limited, saveMigrationSQL, version, string(record), writers)
			saved = tag.RowsAffected() == 1
			return err
		})
		cancel()
		if err == nil {
			return saved, nil
		}
		if pgErr, ok := rolledBack(err); !ok || pgErr.Code != "55P03" || wait > lastFenceWait { // lock_not_available
			return false, s.writeErr("save the state of the migration", err)
		}
	}
}

// A lost heartbeat is sent again, so its commit need not wait for the disk.
const heartbeatSQL = `
insert into likectl_peers (name, state, heard)
select $1::text, $2::text::json, clock_timestamp() where set_config('synchronous_commit', 'off', true) = 'off'
on conflict (name) do update set state = excluded.state, heard = excluded.heard returning true`

// Heartbeat implements [store.MigrationRegistry].
func (s *Store) Heartbeat(ctx context.Context, name string, state []byte) error {
	return s.registryCall(ctx, "list this instance", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, heartbeatSQL, name, string(state)).Scan(new(bool))
	})
}

const peersSQL = `
select name, state::text, greatest(clock_timestamp() - heard, '0') from likectl_peers
where heard > clock_timestamp() - $1::interval order by name collate "C"`

// Peers implements [store.MigrationRegistry].
func (s *Store) Peers(ctx context.Context, forget time.Duration) (peers []store.MigrationPeer, err error) {
	err = s.registryCall(ctx, "list the instances", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			peers, err = pgx.CollectRows(rows, pgx.RowToStructByPos[store.MigrationPeer])
			return err
		}, peersSQL, forget)
	})
	return peers, err
}

const removePeerSQL = `
delete from likectl_peers
where name = $1::text or (heard < clock_timestamp() - interval '1 day' and state->>'spooled' is null and state->>'has_spool' is null)`

// RemovePeer implements [store.MigrationRegistry]. It also deletes the rows of instances that died long ago without a spool.
func (s *Store) RemovePeer(ctx context.Context, name string) error {
	return s.registryCall(ctx, "remove an instance from the list", func(ctx context.Context) error {
		return s.pool.transact(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, removePeerSQL, name)
			return err
		})
	})
}

// AllowTopic lets the database be opened for another topic ([Config.Topic]).
func (s *Store) AllowTopic(ctx context.Context, topic string) error {
	return s.transact(ctx, "add a topic", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "insert into likectl_log (topic, partition) values ($1::text, 0) on conflict do nothing", topic)
		return err
	})
}
