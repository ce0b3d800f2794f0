package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

var _ store.CountLedger = (*Store)(nil)

// CommitCounts implements [store.CountLedger], normally in one round trip.
//
// It sends the window's entries for the change feed only if it knows that the feed is on. If another process has
// turned the feed on meanwhile, the missing entries violate a not-null constraint of the outbox table. CommitCounts
// then sends the window again, with the entries.
func (s *Store) CommitCounts(ctx context.Context, w store.CountWindow) (store.Committed, error) {
	done, err := s.commitCounts(ctx, w)
	if refused := (*pgconn.PgError)(nil); errors.As(err, &refused) && refused.Code == "23502" && refused.TableName == "change_outbox" { // not_null_violation
		s.recording.Store(true)
		return s.commitCounts(ctx, w)
	}
	return done, err
}

func (s *Store) commitCounts(ctx context.Context, w store.CountWindow) (done store.Committed, err error) {
	if err := w.Check(); err != nil {
		return done, err
	}

	var deltas, adds, removed params
	encodeDeltas(&deltas, w)
	switch {
	case w.Changes == nil:
		deltas.bytea(outbox.Registers.Row(nil))
	case s.recording.Load():
		deltas.bytea(outbox.Registers.Row(w.Changes()))
	default:
		deltas.bytea([]byte{})
	}
	encodeAdds(&adds, w.Adds)
	s.encodeRemoved(&removed, w.Removed)

	err = s.write(ctx, fmt.Sprintf("apply %d deltas and %d events of the log", len(w.Deltas), len(w.Adds)),
		func(p *params) { encodeAdvances(p, w.Window) },
		func(ctx context.Context, p *params) error {
			return s.withServer(ctx, func(on session) error {
				done = store.Committed{}
				batch := on.pipeline()
				batch.add(advanceStatement, p)
				batch.add(deltasStatement, &deltas)
				if len(w.Adds) > 0 {
					batch.add(talliesStatement, &adds)
				}
				if len(w.Removed) > 0 {
					batch.add(removedStatement, &removed)
				}
				return on.window(ctx, batch, &done, countedOf)
			})
		})

	if refused := (*pgconn.PgError)(nil); errors.As(err, &refused) && refused.Code == fencedCode {
		return store.Committed{}, likes.Errorf(likes.ErrFenced, "apply a window of topic %s to %s: the lease has passed, nothing was applied: %w", w.Topic, s.place, refused)
	}
	if err != nil {
		return store.Committed{}, err
	}
	return done, nil
}

// countedOf decodes a result row that holds a key, a count, a version and a shard number.
func countedOf(v [][]byte) store.Counted {
	c := store.Counted{Key: keyOf(v), N: bigint(v[3]), Version: bigint(v[4])}
	if shard := int(smallint(v[5])); shard > 0 {
		c.Key = c.Shard(shard - 1)
	}
	return c
}

func encodeDeltas(p *params, w store.CountWindow) {
	p.text(w.Topic)
	p.int2s(len(w.Advances), func(i int) int16 { return int16(w.Advances[i].Partition) }) //nolint:gosec // the partition number has been validated
	p.byteas(len(w.Advances), func(i int, b []byte) []byte { return append(b, w.Redo[i]...) })
	ds := w.Deltas
	encodeKeys(p, len(ds), func(i int) store.Key { return ds[i].Key })
	p.int2s(len(ds), func(i int) int16 { return int16(ds[i].Stripe) }) //nolint:gosec // there are at most 64 stripes
	p.int8s(len(ds), func(i int) int64 { return ds[i].N })
}

func encodeKeys(p *params, n int, key func(int) store.Key) {
	p.int2s(n, func(i int) int16 { return int16(key(i).Counter) })
	p.int2s(n, func(i int) int16 { return int16(key(i).Item.Type) })
	p.int8s(n, func(i int) int64 { return int64(key(i).Item.ID) })
}

func (s *Store) encodeRemoved(p *params, rs []store.SlotEdge) {
	encodeKeys(p, len(rs), func(i int) store.Key { return store.Key{Counter: rs[i].Counter, Item: rs[i].Item} })
	p.int8s(len(rs), func(i int) int64 { return int64(rs[i].User) })
	p.uuids(len(rs), func(i int) [16]byte { return s.hash(rs[i].User) })
	p.bools(len(rs), func(i int) bool { return rs[i].Liked })
}

// ReadCounts implements [store.CountLedger] with one statement.
func (s *Store) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	out := q.NewSnapshot()
	var last session
	err := s.at(ctx, fmt.Sprintf("read %d counts", len(q.Keys)), readCountsStatement, func(p *params) {
		n := len(q.Keys)
		p.text(q.Topic)
		encodeKeys(p, n, func(i int) store.Key { k, _ := q.Keys[i].Whole(); return k })
		p.int2s(n, func(i int) int16 { _, stripe := q.Keys[i].Whole(); return int16(stripe + 1) }) //nolint:gosec // there are at most 64 stripes
		p.bools(n, func(i int) bool { return q.Keys[i].Counter.IsTally() })
		p.uuids(len(q.Users), func(i int) [16]byte { return s.hash(q.Users[i]) })
		p.int2s(len(q.Partitions), func(i int) int16 { return int16(q.Partitions[i]) }) //nolint:gosec // partition numbers fit in 16 bits
		p.bool(q.Redo)
	}, func(on session, v [][]byte) {
		if on != last { // this is a new attempt, so discard the rows from the previous snapshot
			out, last = q.NewSnapshot(), on
		}
		switch i := bigint(v[1]) - 1; smallint(v[0]) {
		case 0:
			out.Epoch = on.epochOf(bigint(v[2]))
			out.Turn = string(v[4])
		case 1:
			out.Counts[i].N = bigint(v[2])
			out.Counts[i].Version = bigint(v[3])
		case 2:
			out.ErasureStates[i] = store.MergeAnnounced + store.ErasureState(bigint(v[2])) //nolint:gosec // the column is 0 or 1
		default:
			out.Next[i] = bigint(v[2])
			out.Redo[i] = bytes.Clone(v[4])
		}
	})
	return out, err
}

// change runs one statement that writes.
func (s *Store) change(ctx context.Context, what, sql string, args ...any) error {
	return s.transact(ctx, what, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sql, args...)
		return err
	})
}

// list runs a query and returns one T per row. The scan function returns the fields of a T that receive the columns.
func list[T any](ctx context.Context, s *Store, what string, scan func(*T) []any, sql string, args ...any) (all []T, err error) {
	err = s.smallRead(ctx, what, func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			all, err = pgx.CollectRows(rows, func(r pgx.CollectableRow) (v T, err error) {
				err = r.Scan(scan(&v)...)
				return v, err
			})
			return err
		}, sql, args...)
	})
	return all, err
}

func keyColumns(k *store.Key) []any { return []any{&k.Counter, &k.Item.Type, &k.Item.ID} }

func shapeColumns(s *store.Shape) []any {
	return append(keyColumns(&s.Key), &s.N, &s.Version, &s.Shards, &s.Cause, &s.Rate, &s.BusyAt)
}

// ClearRedo implements [store.CountLedger].
func (s *Store) ClearRedo(ctx context.Context, topic string, of store.PartitionLease) error {
	return s.change(ctx, "clear a redo record", clearRedoSQL, topic, of.Partition, of.Epoch, of.Next)
}

// Reshape implements [store.CountLedger].
func (s *Store) Reshape(ctx context.Context, k store.Key, change func(*store.Shape) (bool, error)) error {
	return s.transact(ctx, fmt.Sprintf("rewrite the %v of %v", k.Counter, k.Item), func(tx pgx.Tx) error {
		var shape store.Shape
		var reads, writes pgx.Batch
		reads.Queue(pauseWindowsSQL)
		queueReadShape(&reads, k, &shape)
		if err := tx.SendBatch(ctx, &reads).Close(); err != nil {
			return err
		}
		if ok, err := change(&shape); err != nil {
			return &refusedError{err}
		} else if !ok {
			return nil
		}
		shape.Key = k
		queueWriteShape(&writes, shape)
		return tx.SendBatch(ctx, &writes).Close()
	})
}

func queueReadShape(b *pgx.Batch, k store.Key, shape *store.Shape) {
	shape.Key = k
	b.Queue(shapeSQL, k.Counter, k.Item.Type, k.Item.ID).QueryRow(func(r pgx.Row) error {
		_, err := noRow(r.Scan(shapeColumns(shape)...))
		return err
	})
}

func queueWriteShape(b *pgx.Batch, s store.Shape) {
	b.Queue(dropCountSQL, s.Counter, s.Item.Type, s.Item.ID)
	b.Queue(putCountSQL, s.Counter, s.Item.Type, s.Item.ID, s.N, s.NextGeneration(), s.Shards, s.Cause, s.Rate, s.BusyAt)
}

// ShardedCounts implements [store.CountLedger].
func (s *Store) ShardedCounts(ctx context.Context) ([]store.Shape, error) {
	return list(ctx, s, "read the sharded counters", shapeColumns, shardedSQL)
}

// NoteBusy implements [store.CountLedger].
func (s *Store) NoteBusy(ctx context.Context, k store.Key, rate int64, at time.Time) error {
	return s.change(ctx, "record the rate of a hot counter", noteBusySQL, k.Counter, k.Item.Type, k.Item.ID, rate, at)
}

// CountKeys implements [store.CountLedger].
func (s *Store) CountKeys(ctx context.Context, after store.Key, limit int) ([]store.Key, error) {
	return list(ctx, s, "list counters", keyColumns, countKeysSQL, after.Counter, after.Item.Type, after.Item.ID, limit)
}

// SampleCounts implements [store.CountLedger] from the planner's statistics.
func (s *Store) SampleCounts(ctx context.Context, n int) (keys []store.Key, total int64, err error) {
	if keys, err = list(ctx, s, "pick counters", keyColumns, sampleCountsSQL, n); err != nil {
		return nil, 0, err
	}
	err = s.smallRead(ctx, "estimate the counters", func(ctx context.Context) error { return s.pool.QueryRow(ctx, estimateCountsSQL).Scan(&total) })
	return keys, max(total, int64(len(keys))), err
}

// Placements implements [store.CountLedger].
func (s *Store) Placements(ctx context.Context) ([]store.Placement, error) {
	return list(ctx, s, "read where the edges are", func(p *store.Placement) []any {
		return []any{&p.Topic, &p.Partitions, &p.Stripes, &p.Keyspace}
	}, placementsSQL)
}

// Place implements [store.CountLedger].
func (s *Store) Place(ctx context.Context, p store.Placement) error {
	return s.change(ctx, "record where the edges are", placeSQL, p.Topic, p.Partitions, p.Stripes, p.Keyspace)
}
