package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/binary"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	selectHashKey statement = "SELECT key FROM user_hash_key"

	selectHashes statement = "SELECT user_hash FROM erasures"
	selectErased statement = `SELECT k.column1, e.begun_at FROM (VALUES {(#,?)}) AS k CROSS JOIN erasures AS e ON e.user_hash = k.column2`

	// begun_at is 0 for a merge that has been announced but has not started.
	insertErasure statement = `INSERT INTO erasures (user_hash, begun_at, user_id, into_id, merged) VALUES (?,?,?,nullif(?,0),?)
		ON CONFLICT DO UPDATE SET begun_at = excluded.begun_at WHERE begun_at = 0`
	selectErasure statement = `SELECT begun_at, finished_at, merged, edges, tombstones, relations, into_id FROM erasures WHERE user_hash = ?`

	selectReceivers statement = `SELECT into_id FROM erasures INDEXED BY erasures_unfinished
		WHERE finished_at IS NULL AND into_id IS NOT NULL`
	selectUnfinished statement = `SELECT user_id FROM erasures INDEXED BY erasures_unfinished
		WHERE finished_at IS NULL ORDER BY begun_at, user_hash LIMIT ?`
)

func selectRemains() statement {
	return statementf(`SELECT (SELECT count(*) FROM edges WHERE user_id = u.column1 AND liked = 1),
		(SELECT count(*) FROM edges WHERE user_id = u.column1 AND liked = 0), %s FROM (VALUES (?)) AS u`, tables.CountRelations("u.column1"))
}

// HashUser implements [store.Users].
func (s *Store) HashUser(user likes.UserID) store.UserHash { return s.hashKey.Hash(user) }

// erasedFilter is an in-memory filter of erased users. It holds the first half of each user's hash, so a match must be
// confirmed in the erasures table. There are no false negatives, since only this process writes to the database. The
// filter takes about 20 bytes per erased user, and saves a lookup that would be a fifth of a like's cost.
type erasedFilter map[uint64]struct{}

func (f erasedFilter) add(h store.UserHash) { f[binary.LittleEndian.Uint64(h[:])] = struct{}{} }

func (f erasedFilter) mayHave(h store.UserHash) bool {
	_, there := f[binary.LittleEndian.Uint64(h[:])]
	return there
}

// loadErasedFilter loads the user hash key and the filter of erased users.
func (s *Store) loadErasedFilter(ctx context.Context, w *conn) error {
	err := w.query(ctx, selectHashKey, 1, func(v []driver.Value) {
		key, _ := v[0].([]byte)
		copy(s.hashKey[:], key)
	})
	if err != nil {
		return err
	}
	s.erasedFilter = make(erasedFilter)
	return w.query(ctx, selectHashes, 1, func(v []driver.Value) {
		var hash store.UserHash
		bytes, _ := v[0].([]byte)
		copy(hash[:], bytes)
		s.erasedFilter.add(hash)
	})
}

// findErased sets b.erased for each write whose user has been erased.
func (b *batch) findErased(ctx context.Context, w *conn, key store.UserHashKey, f erasedFilter) error {
	b.erased = slices.Grow(b.erased[:0], len(b.edges))[:len(b.edges)]
	clear(b.erased)
	if len(f) == 0 {
		return nil
	}
	b.hashes = slices.Grow(b.hashes[:0], len(b.edges))[:len(b.edges)]
	anybody := false
	for i, e := range b.edges {
		b.hashes[i] = key.Hash(e.User)
		anybody = anybody || f.mayHave(b.hashes[i])
	}
	if !anybody {
		return nil
	}
	return w.areErased(ctx, b.hashes, b.erased, false)
}

// areErased sets erased[i] if the user with hashes[i] has been erased. If announced is true, a user whose merge
// has not started yet also counts as erased.
func (c *conn) areErased(ctx context.Context, hashes []store.UserHash, erased []bool, announced bool) error {
	for len(hashes) > 0 {
		n := min(len(hashes), maxRows)
		for i := range hashes[:n] {
			c.bindBytes(hashes[i][:])
		}
		rows := padded(n)
		c.bindNulls(rows - n)
		if err := c.query(ctx, selectErased, rows, func(v []driver.Value) {
			erased[number(v[0])] = announced || number(v[1]) != 0
		}); err != nil {
			return err
		}
		hashes, erased = hashes[n:], erased[n:]
	}
	return nil
}

// BeginErase implements [store.Users]. There is a single writer, so it need not wait for other writes.
func (s *Store) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	return s.beginErase(ctx, users, into, time.Now().UnixMicro())
}

// AnnounceMerge implements [store.Merges].
func (s *Store) AnnounceMerge(ctx context.Context, user, into likes.UserID) error {
	return s.beginErase(ctx, []likes.UserID{user}, into, 0)
}

func (s *Store) beginErase(ctx context.Context, users []likes.UserID, into likes.UserID, at int64) error {
	if err := store.CheckErase(users, into); err != nil {
		return err
	}
	var refused error
	err := s.write(ctx, "begin to erase users", func(ctx context.Context, w *conn) (err error) {
		refused, err = s.recordErasures(ctx, w, users, into, at)
		if refused != nil {
			return refused
		}
		return err
	})
	if refused != nil {
		return refused // an invalid request, not a database failure
	}
	return err
}

func (s *Store) recordErasures(ctx context.Context, w *conn, users []likes.UserID, into likes.UserID, at int64) (refused, err error) {
	if into != 0 {
		_, gone, err := w.erasure(ctx, s.HashUser(into))
		if err != nil {
			return nil, err
		}
		if gone {
			return store.ErrGone(into), nil
		}
	}

	receivers := make(map[likes.UserID]bool)
	err = w.query(ctx, selectReceivers, 1, func(v []driver.Value) { receivers[likes.UserID(number(v[0]))] = true })
	if err != nil {
		return nil, err
	}

	for _, user := range users {
		hash := s.HashUser(user)
		e, there, err := w.erasure(ctx, hash)
		switch {
		case err != nil:
			return nil, err
		case there:
			if err := store.CheckBegun(user, e, e.Into, into); err != nil {
				return err, nil
			}
			if !e.Begun.IsZero() {
				continue
			}
		case receivers[user]:
			return store.ErrReceives(user), nil
		}

		s.erasedFilter.add(hash)
		w.bindBytes(hash[:])
		w.bind(at, int64(user), int64(into), number01(into != 0))
		if err := w.exec(ctx, insertErasure, 1); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (c *conn) erasure(ctx context.Context, hash store.UserHash) (e store.Erasure, there bool, err error) {
	e.User = hash
	c.bindBytes(hash[:])
	err = c.query(ctx, selectErasure, 1, func(v []driver.Value) {
		there = true
		if number(v[0]) != 0 {
			e.Begun = instant(v[0])
		}
		if v[1] != nil {
			e.Finished = instant(v[1])
		}
		e.Merged = number(v[2]) != 0
		e.Edges = number(v[3])
		e.Tombstones = number(v[4])
		e.Relations = number(v[5])
		e.Into = likes.UserID(number(v[6]))
	})
	return e, there, err
}

// Erasure implements [store.Users].
func (s *Store) Erasure(ctx context.Context, user likes.UserID) (store.Erasure, bool, error) {
	var e store.Erasure
	var there bool
	err := s.read(ctx, "read an erasure", func(r *conn) (err error) {
		e, there, err = r.erasure(ctx, s.HashUser(user))
		return err
	})
	if err != nil || !there {
		return store.Erasure{}, false, err
	}
	return e, true, nil
}

// Unfinished implements [store.Users], oldest first.
func (s *Store) Unfinished(ctx context.Context, limit int) (users []likes.UserID, err error) {
	if err := store.CheckStep(limit); err != nil {
		return nil, err
	}
	err = s.read(ctx, "read unfinished erasures", func(r *conn) error {
		r.bind(int64(limit))
		return r.query(ctx, selectUnfinished, 1, func(v []driver.Value) { users = append(users, likes.UserID(number(v[0]))) })
	})
	return users, err
}

// Remains implements [store.Users].
func (s *Store) Remains(ctx context.Context, user likes.UserID) (rest store.Remains, err error) {
	err = s.read(ctx, "count a user's rows", func(r *conn) error {
		r.bind(int64(user))
		return r.query(ctx, selectRemains(), 1, func(v []driver.Value) {
			rest = store.Remains{Edges: number(v[0]), Tombstones: number(v[1]), Relations: number(v[2])}
		})
	})
	return rest, err
}
