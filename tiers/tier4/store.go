package tier4

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

// Store presents a tier's ledgers as one store, for import, export, erasure and
// reconciliation. Calls that involve no edges go straight to the databases.
type Store struct {
	multidb.DB
	ledgers []*Ledger
	slots   *slots.Follower
	log     store.Log
	cfg     LedgerConfig

	mu       sync.Mutex
	erasures map[likes.UserID]*erasure
}

// Join combines ledgers into one Store. The first argument presents all databases as one. There must be one ledger for
// each database.
func Join(all multidb.DB, ledgers []*Ledger, home shard.Map, log store.Log) *Store {
	return &Store{DB: all, ledgers: ledgers, slots: slots.Static(home), log: log, cfg: ledgers[0].cfg, erasures: map[likes.UserID]*erasure{}}
}

// Follow replaces the fixed slot map. Call it before the store is used.
func (s *Store) Follow(f *slots.Follower) { s.slots = f }

// Slots returns the current slot map.
func (s *Store) Slots() *shard.Map { return &s.slots.Map().Home }

// Of returns the ledger of the database that holds the item's counts.
func (s *Store) Of(item likes.Item) *Ledger { return s.ledgers[s.Slots().Database(item)] }

// each groups n items by ledger. It calls f once per group, with the indexes of the group's items.
func (s *Store) each(n int, item func(int) likes.Item, f func(l *Ledger, at []int) error) error {
	by := make([][]int, len(s.ledgers))
	for i := range n {
		c := s.Slots().Database(item(i))
		by[c] = append(by[c], i)
	}
	for c, at := range by {
		if len(at) == 0 {
			continue
		}
		if err := f(s.ledgers[c], at); err != nil {
			return err
		}
	}
	return nil
}

func pick[T any](all []T, at []int) []T {
	some := make([]T, len(at))
	for n, i := range at {
		some[n] = all[i]
	}
	return some
}

// Flush copies all redo records to the edge store. For each partition, it returns the offset below which the edge store
// has every write.
func (s *Store) Flush(ctx context.Context) ([]int64, error) {
	least, home := slices.Repeat([]int64{math.MaxInt64}, s.cfg.Layout.Partitions), s.Slots()
	for c, l := range s.ledgers {
		next, err := l.Flush(ctx)
		if err != nil {
			return nil, err
		}
		for p := range next {
			if s.cfg.Layout.Holds(home, c, p) {
				least[p] = min(least[p], next[p])
			}
		}
	}
	return least, nil
}

// left returns how many records below the given offsets are not applied.
func (s *Store) left(ctx context.Context, ends []store.LogBounds) (n int64, err error) {
	for database := range s.ledgers {
		some, err := s.leftIn(ctx, database, ends)
		if err != nil {
			return 0, err
		}
		n += some
	}
	return n, nil
}

func (s *Store) leftIn(ctx context.Context, database int, ends []store.LogBounds) (n int64, _ error) {
	l, home := s.ledgers[database], s.Slots()
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: s.cfg.Topic, Partitions: l.partitions()})
	if err != nil {
		return 0, err
	}
	for p, b := range ends {
		if s.cfg.Layout.Holds(home, database, p) {
			n += store.Unapplied(b, snap.Next[p])
		}
	}
	return n, nil
}

// await waits, up to a timeout, for the log to be applied to the given offsets. It returns the number of records left.
func (s *Store) await(ctx context.Context, ends []store.LogBounds, most time.Duration) (n int64, err error) {
	began := time.Now()
	err = store.AwaitBacklog(ctx, math.MaxInt64, func() (_ int64, err error) {
		n, err = s.left(ctx, ends)
		if n > 0 && s.cfg.Waiting != nil {
			err = s.cfg.Waiting(ctx)
		}
		if time.Since(began) > most {
			return 0, err
		}
		return n, err
	})
	if err != nil && n > 0 {
		err = likes.Errorf(likes.ErrUnavailable, "%d records of the log are not applied: %w", n, err)
	}
	return n, err
}

// Commit implements [store.Edges], but accepts only replays. Only aggregators write edges, so Commit appends the writes
// to the log and waits until they are applied. It predicts the results by reading the edges before the append. The
// results are exact unless another writer changes the same edges meanwhile.
func (s *Store) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	if !c.Replay {
		return likes.Errorf(likes.ErrInvalid, "at this tier only a running server takes new likes; nothing was applied")
	}
	var ms []likes.Mutation
	err := s.each(len(c.Writes), func(i int) likes.Item { return c.Writes[i].Edge.Item }, func(l *Ledger, at []int) error {
		floors, old, err := l.committed(ctx, pick(c.Writes, at))
		for n := 0; err == nil && n < len(at); n++ {
			w, result := c.Writes[at[n]], &out[at[n]]
			now, applied := w.Over(old[n], true)
			if *result = (store.Written{Erased: floors[n] == store.Erased}); applied && !result.Erased {
				*result = store.Written{Applied: true, Was: old[n].Liked, Clock: now.Clock}
				ms = append(ms, replayOf(w.Edge, now))
				ms[len(ms)-1].Cause = w.Cause
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.applyThroughLog(ctx, ms)
}

// applyThroughLog appends replays, and waits until they are applied.
func (s *Store) applyThroughLog(ctx context.Context, ms []likes.Mutation) error {
	if len(ms) == 0 {
		return nil
	}
	if err := logrecord.AppendTo(ctx, s.log, s.cfg.Layout, ms, nil); err != nil {
		return likes.Errorf(likes.ErrUncertain, "some of %d operations may be in the log; repeating them is safe: %v", len(ms), err) // %v hides the cause's error kind
	}
	ends, err := s.log.Bounds(ctx)
	if err == nil {
		_, err = s.await(ctx, ends, math.MaxInt64)
	}
	if err != nil {
		return likes.Errorf(likes.ErrUncertain, "%d operations are in the log and not counted yet; check that an aggregator runs and that Cassandra is up: %v", len(ms), err)
	}
	return nil
}

// committed returns, for each write, the user's erasure state and the edge's current register. The registers include
// committed changes that have not reached the edge store yet.
func (l *Ledger) committed(ctx context.Context, ws []store.Write) ([]store.ErasureState, []likes.Register, error) {
	q := store.CountQuery{Topic: l.cfg.Topic, Partitions: l.partitions(), Redo: true}
	edges := make([]likes.Edge, len(ws))
	for i := range ws {
		edges[i], q.Users = ws[i].Edge, append(q.Users, ws[i].Edge.User)
	}
	snap, err := l.ReadCounts(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	old, err := l.get(ctx, edges)
	for i := range old {
		old[i] = redo(snap.Redo[l.cfg.Layout.Partition(edges[i])]).over(edges[i], old[i])
	}
	return snap.ErasureStates, old, err
}

func replayOf(e likes.Edge, r likes.Register) likes.Mutation {
	m := likes.Mutation{Op: likes.Clear, Edge: e, Fixed: min(r.Clock, likes.MaxClock)}
	if r.Liked {
		m.Op, m.LikedAt = likes.Set, r.LikedAt
	}
	return m
}

// Counts implements [store.Edges].
func (s *Store) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return s.each(len(items), func(i int) likes.Item { return items[i] }, func(l *Ledger, at []int) error {
		q := store.CountQuery{Topic: s.cfg.Topic}
		for _, i := range at {
			q.Keys = append(q.Keys, store.Key{Counter: c, Item: items[i]})
		}
		snap, err := l.ReadCounts(ctx, q)
		for n := 0; err == nil && n < len(at); n++ {
			out[at[n]] = store.CountRow{N: snap.Counts[n].N, Version: likes.CountVersion{Epoch: snap.Epoch, N: snap.Counts[n].Version}}
		}
		return err
	})
}

// Registers implements [store.Edges].
func (s *Store) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return s.ledgers[0].ask(ctx, func(ctx context.Context, r store.Registers) error { return r.GetOfUser(ctx, c, user, items, out) })
}

// Likers implements [store.Edges].
func (s *Store) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return s.ledgers[0].Likers(ctx, c, item, after, limit)
}

// LikedBy implements [store.Edges].
func (s *Store) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	return s.ledgers[0].LikedBy(ctx, c, user, after, limit)
}

// LatestLikers implements [store.Edges].
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return s.ledgers[0].LatestLikers(ctx, c, items, after, limit)
}

// LatestLikes implements [store.Edges].
func (s *Store) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return s.ledgers[0].LatestLikes(ctx, c, user, of, after, limit)
}

// Totals implements [store.Catalog], but not from a single snapshot.
func (s *Store) Totals(ctx context.Context, user likes.UserID) (store.Totals, error) {
	return multidb.SumTotalsOf(ctx, s, s.ledgers[0].Database, user)
}
