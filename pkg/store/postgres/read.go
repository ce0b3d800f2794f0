package postgres

import (
	"context"
	"errors"
	"fmt"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// read waits in the read queue and then runs a query. Its errors are classified by readErr.
func (s *Store) read(ctx context.Context, what, statement string, encode func(*params), row func([][]byte)) error {
	return s.readIn(ctx, what, statement, encode, nil, row)
}

// readIn is like read, but also calls the begin function with the connection's epoch at the start of each attempt.
// If that epoch is raised meanwhile, the query is repeated, so begin must discard the rows of an earlier attempt.
func (s *Store) readIn(ctx context.Context, what, statement string, encode func(*params), begin func(likes.Epoch), row func([][]byte)) (err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	turn, err := s.awaitTurn(ctx)
	if err != nil {
		return s.readErr(what, err)
	}
	defer func() { s.endTurn(ctx, turn, err) }()
	return s.query(ctx, what, statement, encode, begin, row)
}

// query runs a read-only statement without waiting in the read queue. The caller sets the timeout. Its errors are classified
// by readErr.
func (s *Store) query(ctx context.Context, what, statement string, encode func(*params), begin func(likes.Epoch), row func([][]byte)) error {
	p := s.params.Get().(*params) //nolint:forcetypeassert // the pool holds only *params
	defer s.params.Put(p)
	p.reset()
	encode(p)
	with := s.with
	if begin == nil { // the result does not depend on the epoch
		with, begin = s.withServer, func(likes.Epoch) {}
	}
	again := func(err error) bool {
		if errors.Is(err, errEpochRaised) {
			return !unsent(err)
		}
		return retryable(err) || sessionEnded(err)
	}
	err := withRetries(ctx, again, func() error {
		return with(ctx, func(on session) error {
			begin(on.epoch)
			return s.runRead(ctx, on, statement, p, row)
		})
	})
	if err != nil {
		return s.readErr(what, err)
	}
	return nil
}

func encodeItems(p *params, items []likes.Item) {
	p.int2s(len(items), func(i int) int16 { return int16(items[i].Type) })
	p.int8s(len(items), func(i int) int64 { return int64(items[i].ID) })
}

// Counts implements [store.Edges].
func (s *Store) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return s.readCountRows(ctx, countsStatement, out[:len(items)], func(p *params) {
		p.int2(int16(c))
		encodeItems(p, items)
	})
}

func (s *Store) readCountRows(ctx context.Context, statement string, out []store.CountRow, encode func(*params)) error {
	if len(out) == 0 {
		return nil
	}
	var epoch likes.Epoch
	return s.readIn(ctx, fmt.Sprintf("read %d counts", len(out)), statement, encode, func(e likes.Epoch) {
		epoch = e
		clear(out)
	}, func(row [][]byte) {
		out[bigint(row[0])-1] = store.CountRow{N: bigint(row[1]), Version: likes.CountVersion{Epoch: epoch, N: bigint(row[2])}}
	})
}

// Registers implements [store.Edges].
func (s *Store) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	out = out[:len(items)]
	if len(out) == 0 {
		return nil
	}
	clear(out)
	return s.read(ctx, fmt.Sprintf("read %d edges", len(out)), registersStatement, func(p *params) {
		p.int2(int16(c))
		p.int8(int64(user))
		encodeItems(p, items)
	}, func(row [][]byte) {
		out[bigint(row[0])-1] = likes.Register{Liked: boolean(row[1]), Clock: likes.Clock(bigint(row[2])), LikedAt: timestamp(row[3])}
	})
}

// Likers implements [store.Edges] with one range of the primary key.
func (s *Store) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	var page []likes.Member
	err := s.read(ctx, "read likers", likersStatement, func(p *params) {
		page = page[:0]
		p.int2(int16(c))
		p.int2(int16(item.Type))
		p.int8(int64(item.ID))
		p.int8(int64(after))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		e := likes.Edge{Counter: c, Item: item, User: likes.UserID(bigint(row[0]))}
		page = append(page, likes.Member{Edge: e, LikedAt: timestamp(row[1])})
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

// LikedBy implements [store.Edges] with two range scans of the index of edges by user.
func (s *Store) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	var page []likes.Member
	err := s.read(ctx, "read a user's likes", likedByStatement, func(p *params) {
		p.int8(int64(user))
		p.int2(int16(c))
		p.int2(int16(after.Type))
		p.int8(int64(after.ID))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		item := likes.Item{Type: likes.ItemType(smallint(row[0])), ID: likes.ItemID(bigint(row[1]))}
		page = append(page, likes.Member{Edge: likes.Edge{Counter: c, Item: item, User: user}, LikedAt: timestamp(row[2])})
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}
