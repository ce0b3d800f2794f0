package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

var (
	_ store.SlotMaps  = (*Store)(nil)
	_ store.SlotMover = (*Store)(nil)
)

// misplacedCode is the SQLSTATE that likectl_place raises for a wrong database number.
const misplacedCode = "LK002"

// epochMargin is a safety margin for moving a slot between databases. Counts from the target must have a higher epoch
// than counts from the source, so the target sets its epoch this far above the source's. Each rewind raises the
// source's epoch too. The margin keeps the source from catching up while an instance still uses the old slot map.
const epochMargin = 16

const (
	slotMapSQL = `
select coalesce(m.version, 0), coalesce(m.home, ''), coalesce(m.states, ''), coalesce(m.epochs, '{}'),
	coalesce(extract(epoch from clock_timestamp() - m.changed_at) * 1000000, 0)::bigint, coalesce(m.cluster, 0), l.epoch
from likectl_meta l left join likectl_slots m on true`

	placeSlotsSQL = `
select o, e from likectl_place($1::smallint, $2::bigint, $3::bytea, $4::bytea, $5::bigint[], $6::text, $7::int,
	$8::smallint[], $9::bigint[], $10::bool[], $11::bigint)`

	lockMoveSQL = `
set local idle_in_transaction_session_timeout = 0;
select pg_try_advisory_xact_lock(hashtextextended('likectl_move', 0))`
	putMoveSQL = "insert into likectl_move (record) values ($1::jsonb) on conflict (id) do update set record = excluded.record"
)

// SlotMap implements [store.SlotMaps]. Like [Store.Now] it skips the read
// queue, because other queries depend on its result.
func (s *Store) SlotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var m store.SlotMap
	var epoch likes.Epoch
	err := withRetries(ctx, func(err error) bool { return retryable(err) || sessionEnded(err) }, func() error {
		return s.withServer(ctx, func(on session) error {
			return s.outlast(ctx, func(ctx context.Context) (err error) {
				m, epoch, err = on.slotMap(ctx)
				return err
			})
		})
	})
	if err != nil {
		return store.SlotMap{}, 0, s.readErr("read the map of slots", err)
	}
	return m, epoch, nil
}

func (c session) slotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error) {
	var m store.SlotMap
	var home, states []byte
	var epochs []int64
	var meta, age int64
	err := c.poll(ctx, slotMapSQL).Scan(&m.Version, &home, &states, &epochs, &age, &m.Cluster, &meta)
	if err != nil {
		return store.SlotMap{}, 0, err
	}
	m.Age = time.Duration(age) * time.Microsecond
	copy(m.Home[:], home)
	for i, state := range states[:min(len(states), shard.Slots)] {
		m.States[i] = store.SlotState(state)
	}
	for _, e := range epochs {
		m.Epochs = append(m.Epochs, likes.Epoch(e))
	}
	return m, c.epochOf(meta), nil
}

// PlaceSlots implements [store.SlotMaps].
func (s *Store) PlaceSlots(ctx context.Context, p store.Placing) (placed store.Placed, err error) {
	states := make([]byte, shard.Slots)
	for i, state := range p.Map.States {
		states[i] = byte(state)
	}
	epochs := make([]int64, len(p.Map.Epochs))
	for i, e := range p.Map.Epochs {
		epochs[i] = int64(e)
	}

	n := len(p.Fence)
	parts, tos, ahead := make([]int16, n), make([]int64, n), make([]bool, n)
	for i, f := range p.Fence {
		parts[i] = int16(f.Partition) //nolint:gosec // partition numbers fit in 16 bits
		tos[i] = f.To
		ahead[i] = f.Ahead
	}

	raised := int64(0)
	if p.NewEpoch {
		raised = -1
	}
	if p.LeastEpoch != 0 {
		raised = metaEpoch(p.LeastEpoch) + epochMargin
	}

	err = s.write(ctx, fmt.Sprintf("place version %d of the map of slots", p.Map.Version), func(*params) {}, func(ctx context.Context, _ *params) error {
		return s.withServer(ctx, func(on session) error {
			var meta int64
			err := on.QueryRow(ctx, placeSlotsSQL, p.Map.Cluster, p.Map.Version, p.Map.Home[:], states, epochs, p.Topic, p.Partitions,
				parts, tos, ahead, raised).Scan(&placed.Next, &meta)
			placed.Epoch = on.epochOf(meta)
			return err
		})
	})

	refused, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case err == nil:
		return placed, nil
	case refused != nil && refused.Code == fencedCode:
		return store.Placed{}, likes.Errorf(likes.ErrFenced, "place version %d of the map of slots in %s: %w", p.Map.Version, s.place, refused)
	case refused != nil && refused.Code == misplacedCode:
		return store.Placed{}, likes.Errorf(likes.ErrInvalid, "%s: %w: the databases of postgres.clusters are not in the order in which slots "+
			"were given to them; nothing was changed, put them into that order", s.place, refused)
	default:
		return store.Placed{}, err
	}
}

// hold runs sql in a transaction on a dedicated connection, and keeps the transaction open until the returned function
// is called. That function fails if the transaction has already ended. The open transaction keeps no snapshot, so it
// does not delay vacuum.
func (s *Store) hold(ctx context.Context, sql string) (row []string, end func() error, err error) {
	conn, err := s.pool.driver.Acquire(ctx)
	if err != nil {
		return nil, nil, &unsentError{err}
	}
	own := conn.Hijack()
	end = func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		defer cancel()
		_, err := own.Exec(ctx, "rollback") // on failure, closing the session releases its locks
		_ = own.Close(ctx)
		return err
	}
	if row, err = texts(ctx, own.PgConn(), "begin isolation level read committed; "+sql); err != nil {
		_ = end()
	}
	return row, end, err
}

// LockMove implements [store.SlotMover].
func (s *Store) LockMove(ctx context.Context) (release func(), err error) {
	locked, end, err := s.hold(ctx, lockMoveSQL)
	if err != nil {
		return nil, s.readErr("lock the move of slots", err)
	}
	release = func() { _ = end() }
	if locked[0] != "t" {
		release()
		return nil, likes.Errorf(likes.ErrOverloaded, "slots are being moved by somebody else (a session of %s has the lock likectl_move); nothing was changed", s.place)
	}
	return release, nil
}

// Move implements [store.SlotMover].
func (s *Store) Move(ctx context.Context) (record []byte, err error) {
	err = s.smallRead(ctx, "read the move of slots", func(ctx context.Context) error {
		var text string
		none, err := noRow(s.pool.QueryRow(ctx, "select record::text from likectl_move").Scan(&text))
		record = nil
		if !none && err == nil {
			record = []byte(text)
		}
		return err
	})
	return record, err
}

// PutMove implements [store.SlotMover].
func (s *Store) PutMove(ctx context.Context, record []byte) error {
	statement, args := "delete from likectl_move", []any(nil)
	if record != nil {
		statement, args = putMoveSQL, []any{string(record)}
	}
	return s.write(ctx, "keep the record of a move of slots", func(*params) {}, func(ctx context.Context, _ *params) error {
		return s.withServer(ctx, func(on session) error {
			_, err := on.Exec(ctx, statement, args...)
			return err
		})
	})
}
