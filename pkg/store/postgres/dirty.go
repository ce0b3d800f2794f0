package postgres

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The id of a dirty row consists of the low 8 bits of the server's timeline and a 47-bit row number. It never exceeds
// store.MaxDirtyID.
//
// A failover that loses transactions causes row numbers to be reused. It also changes the timeline, so an old id
// cannot match a new row. Eight bits suffice, since no process keeps an id across 256 failovers. The row numbers last
// 160 days at ten million rows a second, or 4,460 years at a thousand.
const (
	dirtyBits    = 47
	timelineMask = 1<<8 - 1
)

func dirtyID(epoch likes.Epoch, row int64) int64 {
	return (int64(epoch)&timelineMask)<<dirtyBits | row
}

// dirtyRow extracts the row number from the id of a dirty row. It also reports whether the id was issued on the given
// epoch's timeline.
func dirtyRow(epoch likes.Epoch, id int64) (int64, bool) {
	return id & (1<<dirtyBits - 1), id>>dirtyBits == int64(epoch)&timelineMask
}

// everCachedSQL reports whether a dirty row was ever written. It is false for a
// role that cannot read the sequence, and after a migration to tier 1.
const everCachedSQL = `
select exists (select from pg_sequences s
	join pg_class c on c.relname = s.sequencename join pg_namespace n on n.oid = c.relnamespace and n.nspname = s.schemaname
	where c.oid = to_regclass('cache_dirty_id_seq') and s.last_value is not null)
and not exists (select from likectl_migration where id and '1' = any(writers))`

// followCached enables dirty rows for [Config.FollowCached], if other processes have used the database with a cache.
func (s *Store) followCached(ctx context.Context, c Config, conn querier) error {
	if c.Cached || !c.FollowCached {
		return nil
	}
	if err := conn.QueryRow(ctx, everCachedSQL).Scan(&s.cached); err != nil {
		return fmt.Errorf("check whether a cache uses it: %w", err)
	}
	return nil
}

// Dirty implements [store.DirtyLog].
func (s *Store) Dirty(ctx context.Context, age time.Duration, limit int) ([]store.Dirty, error) {
	if err := store.CheckDirty(limit); err != nil {
		return nil, err
	}
	var rows []store.Dirty
	var epoch likes.Epoch
	err := s.readIn(ctx, "read pending cache updates", dirtyStatement, func(p *params) {
		p.int8(age.Microseconds())
		p.int8(int64(limit))
	}, func(e likes.Epoch) {
		epoch = e
		rows = rows[:0]
	}, func(row [][]byte) {
		d := store.Dirty{ID: dirtyID(epoch, bigint(row[0]))}
		elements(row[1], func(_ int, e []byte) { d.Keys = append(d.Keys, store.CacheKey{Counter: likes.Counter(smallint(e))}) })
		elements(row[2], func(i int, e []byte) { d.Keys[i].Item.Type = likes.ItemType(smallint(e)) })
		elements(row[3], func(i int, e []byte) { d.Keys[i].Item.ID = likes.ItemID(bigint(e)) })
		elements(row[4], func(i int, e []byte) { d.Keys[i].User = likes.UserID(bigint(e)) })
		rows = append(rows, d)
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// State implements [store.DirtyLog] with one statement.
func (s *Store) State(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	if len(keys) == 0 {
		return nil
	}
	var edges []int
	for i := range keys {
		if keys[i].User != 0 {
			edges = append(edges, i)
		}
	}
	return s.readIn(ctx, fmt.Sprintf("read %d values for the cache", len(keys)), stateStatement, func(p *params) {
		n := len(keys)
		p.int2s(n, func(i int) int16 { return int16(keys[i].Counter) })
		p.int2s(n, func(i int) int16 { return int16(keys[i].Item.Type) })
		p.int8s(n, func(i int) int64 { return int64(keys[i].Item.ID) })
		p.int8s(n, func(i int) int64 { return int64(keys[i].User) })
		p.int8s(len(edges), func(i int) int64 { return int64(edges[i] + 1) })
		p.uuids(len(edges), func(i int) [16]byte { return s.hash(keys[edges[i]].User) })
	}, func(epoch likes.Epoch) {
		for i := range keys {
			out[i] = store.CacheValue{Epoch: epoch}
		}
	}, func(row [][]byte) {
		v := &out[bigint(row[0])-1]
		if erased := boolean(row[1]); !erased || v.Version == 0 {
			v.N, v.Version = bigint(row[2]), bigint(row[3])
		}
	})
}

// Clean implements [store.DirtyLog].
func (s *Store) Clean(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	rows := make([]int64, 0, len(ids))
	return s.write(ctx, fmt.Sprintf("remove %d dirty rows", len(ids)), func(*params) {}, func(ctx context.Context, p *params) error {
		return s.with(ctx, func(on session) error {
			rows = rows[:0]
			for _, id := range ids {
				if row, ok := dirtyRow(on.epoch, id); ok {
					rows = append(rows, row)
				}
			}
			p.reset()
			p.int8s(len(rows), func(i int) int64 { return rows[i] })
			return on.run(ctx, cleanStatement, p, func([][]byte) {})
		})
	})
}

// DirtyRows implements [store.DirtyLog].
func (s *Store) DirtyRows(ctx context.Context, limit int) (rows int, oldest time.Duration, err error) {
	if err := store.CheckDirty(limit); err != nil {
		return 0, 0, err
	}
	err = s.read(ctx, "count pending cache updates", dirtyRowsStatement, func(p *params) { p.int8(int64(limit)) },
		func(row [][]byte) {
			rows = int(bigint(row[0]))
			if row[1] != nil {
				oldest = time.Duration(bigint(row[1])) * time.Microsecond
			}
		})
	return rows, oldest, err
}
