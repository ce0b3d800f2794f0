package tier4

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
)

// Only aggregators write edges, so an erasure goes through the log. First the erasure is recorded, and the log is applied
// to its current end. After that, the user's own writes can no longer change any edge.
//
// Each step then appends records that delete some of the user's edges and lower the counts. For a merge, it also appends
// likes for the target user. Once these records are applied, the step deletes the edges from the table that lists edges
// by user. Blocks, follows and items are erased last, in the SQL database.

// stepWait is how long StepErase waits for the log to be applied before it returns and reports the backlog.
const stepWait = time.Second

// erasure holds this process's progress on one erasure. It is not persisted, so some work is repeated after a restart.
type erasure struct {
	user likes.UserID
	mu   sync.Mutex
	// ends holds the log offsets to wait for. It is nil before they are read, and empty once they are applied.
	ends []store.LogBounds
	// counters[counter] is the counter being erased. through is the last item whose deletion was appended to the log.
	counters []likes.Counter
	counter  int
	through  likes.Item
	// newest is the highest clock among the counter's edges up to that item.
	newest likes.Clock
	search search
}

// StepErase implements [store.Users].
func (s *Store) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if err := store.CheckStep(limit); err != nil {
		return store.Erasure{}, err
	}
	at, _, err := s.Erasure(ctx, user)
	if err != nil {
		return store.Erasure{}, err
	}
	if !at.Begun.IsZero() && at.Finished.IsZero() {
		if done, waits, err := s.eraseEdges(ctx, user, at.Into, limit); err != nil {
			return store.Erasure{}, err
		} else if !done {
			at, _, err = s.Erasure(ctx, user)
			at.Waits = waits
			return at, err
		}
	}
	if at, err = s.DB.StepErase(ctx, user, limit); err != nil || !at.Finished.IsZero() {
		s.mu.Lock()
		delete(s.erasures, user)
		s.mu.Unlock()
	}
	return at, err
}

// eraseEdges removes up to limit of a user's edges. It reports whether all are gone, or else how many
// log records it is waiting for.
func (s *Store) eraseEdges(ctx context.Context, user, into likes.UserID, limit int) (done bool, waits int64, err error) {
	e := s.erasureOf(user)
	e.mu.Lock()
	defer e.mu.Unlock()

	if open, err := s.otherTopicOpen(ctx); err != nil || open { // the other topic may still change the user's edges
		return false, 1, errors.Join(err, retry.Sleep(ctx, stepWait))
	}
	if e.ends == nil {
		// The process that began the erasure may have crashed before recording it in every database.
		if err := s.DB.BeginErase(ctx, []likes.UserID{user}, into); err != nil {
			return false, 0, err
		}
		if e.counters, err = s.edgeCounters(ctx); err != nil {
			return false, 0, err
		}
		if e.ends, err = s.log.Bounds(ctx); err != nil {
			return false, 0, err
		}
	}

	for began := time.Now(); ; {
		waits, err = s.catchUp(ctx, e)
		done = e.counter == len(e.counters)
		if err != nil || waits > 0 || done || limit == 0 {
			return done, waits, err
		}

		if e.search.running() {
			if time.Since(began) > stepWait {
				return false, 1, nil
			}
			if err := s.searchNext(ctx, e, into); err != nil {
				return false, 0, err
			}
			continue
		}

		sent, err := s.eraseNext(ctx, e, into, limit)
		if err != nil {
			return false, 0, err
		}
		limit -= sent
	}
}

// erasureOf returns this process's progress on a user's erasure, and creates it if there is none.
func (s *Store) erasureOf(user likes.UserID) *erasure {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.erasures[user]
	if e == nil {
		e = &erasure{user: user}
		s.erasures[user] = e
	}
	return e
}

// eraseNext appends the deletions of up to limit edges of the current counter, and returns their number. If the counter has
// none left, it moves on to the next counter.
func (s *Store) eraseNext(ctx context.Context, e *erasure, into likes.UserID, limit int) (int, error) {
	c := e.counters[e.counter]
	rows, err := s.ledgers[0].byUser(ctx, c, e.user, e.through, limit)
	if err != nil {
		return 0, err
	}
	if !e.search.begun && slices.ContainsFunc(rows, ofLostErasure) {
		e.search.begun = true
		return 0, nil
	}

	if len(rows) > 0 {
		if err := s.dropHidden(ctx, rows); err != nil {
			return 0, err
		}
		if err := s.send(ctx, e, rows, into); err != nil {
			return 0, err
		}
		e.through = rows[len(rows)-1].Item
		e.newest = max(e.newest, newestClock(rows))
		return len(rows), nil
	}

	if err := s.dropAll(ctx, c, e.user); err != nil {
		return 0, err
	}
	e.counter++
	e.through = likes.Item{}
	e.newest = 0
	return 0, nil
}

// catchUp waits until the erasure's log records are applied and have reached the edge store. It then deletes the erased
// edges from the table that lists edges by user.
func (s *Store) catchUp(ctx context.Context, e *erasure) (waits int64, err error) {
	if len(e.ends) == 0 {
		return 0, nil
	}
	if waits, err = s.await(ctx, e.ends, stepWait); err != nil || waits > 0 {
		return waits, err
	}
	if _, err = s.Flush(ctx); err == nil && e.through != (likes.Item{}) {
		err = s.drop(ctx, e.counters[e.counter], e.user, e.through, e.newest)
	}
	if err == nil {
		e.ends = e.ends[:0]
	}
	return 0, err
}

func (s *Store) drop(ctx context.Context, c likes.Counter, user likes.UserID, through likes.Item, newest likes.Clock) error {
	return s.ledgers[0].ask(ctx, func(ctx context.Context, r store.Registers) error { return r.DropUser(ctx, c, user, through, newest) })
}

// dropAll deletes the rows that a user still has for a counter from the table that lists edges by user.
func (s *Store) dropAll(ctx context.Context, c likes.Counter, user likes.UserID) error {
	var newest likes.Clock
	for after := (likes.Item{}); ; {
		rows, err := s.ledgers[0].byUser(ctx, c, user, after, likes.MaxRead)
		if err != nil || len(rows) == 0 {
			return err
		}

		after = rows[len(rows)-1].Item
		newest = max(newest, newestClock(rows))
		if err := s.drop(ctx, c, user, after, newest); err != nil {
			return err
		}
	}
}

func newestClock(rows []store.SlotEdge) (newest likes.Clock) {
	for _, r := range rows {
		newest = max(newest, r.Clock)
	}
	return newest
}

// send appends log records that delete the edges rs. If into is not 0, it first appends records that copy the edges to that user.
func (s *Store) send(ctx context.Context, e *erasure, rs []store.SlotEdge, into likes.UserID) error {
	removals := make([]likes.Mutation, 0, len(rs))
	var theirs []likes.Edge
	for _, r := range rs {
		removals = append(removals, replayOf(r.Edge, likes.Register{Clock: likes.MaxClock}))
		if into != 0 {
			theirs = append(theirs, likes.Edge{Counter: r.Counter, Item: r.Item, User: into})
		}
	}

	// For a merge, find the edges of the target user that change.
	had, err := s.ledgers[0].get(ctx, theirs)
	if err != nil {
		return err
	}
	var unions []likes.Mutation
	for i, old := range had {
		if ofLostErasure(rs[i]) { // its clock would freeze the target's edge
			continue
		}
		if now, changed := newer(old, store.Union(ctx, rs[i].Counter, old, rs[i].Register)); changed {
			unions = append(unions, replayOf(theirs[i], now))
		}
	}
	if into != 0 {
		for _, ms := range [][]likes.Mutation{unions, removals} {
			for i := range ms {
				ms[i].Cause = likes.ByMerge
			}
		}
	}

	if err := logrecord.AppendTo(ctx, s.log, s.cfg.Layout, unions, nil); err != nil {
		return err
	}
	// Keep the removals from being mirrored. A region that does not know of the erasure would treat them as ordinary unlikes.
	if err := logrecord.AppendTo(ctx, s.log, s.cfg.Layout, removals, map[string]string{store.Mirrored: "erasure"}); err != nil {
		return err
	}

	ends, err := s.log.Bounds(ctx)
	if err == nil {
		e.ends = ends
	}
	return err
}

// Remains counts the rows that name the user, in the databases and in the edge store. It implements [store.Users], but
// does not read a single snapshot.
func (s *Store) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	counters, err := s.edgeCounters(ctx)
	if err != nil {
		return store.Remains{}, err
	}
	total, err := s.DB.Remains(ctx, user)
	if err != nil {
		return total, err
	}

	ledger := s.ledgers[0] // all ledgers share one edge store
	for _, c := range counters {
		var after likes.Item
		for more := true; more; {
			rows, err := ledger.byUser(ctx, c, user, after, store.MaxErase)
			if err != nil {
				return total, err
			}
			for _, r := range rows {
				total.Edges += one(r.Liked)
				total.Tombstones += one(!r.Liked)
				after = r.Item
			}
			more = len(rows) == store.MaxErase
		}
	}
	return total, nil
}

// edgeCounters returns the counters that have edges, such as likes and saves. It includes counters that appear only in the
// configuration of other processes.
func (s *Store) edgeCounters(ctx context.Context) ([]likes.Counter, error) {
	counters, err := tables.CountersIn(ctx, s.ledgers[0].Database)
	return slices.DeleteFunc(counters, likes.Counter.IsTally), err
}
