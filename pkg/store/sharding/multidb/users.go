package multidb

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Database 0 is the first to begin an erasure and the last to finish it, so its record gives the state of the whole
// erasure. After a crash the other databases may be at any stage. [Store.StepErase] resumes each where it stopped.

// HashUser implements [store.Users]. All databases use the same hash key, so it asks only the first.
func (s *Store) HashUser(user likes.UserID) store.UserHash { return s.dbs[0].HashUser(user) }

// BeginErase implements [store.Users]. It returns once no database can commit
// a write for the users. Database 0 validates and serializes the calls. If
// another database fails, the erasure is already recorded; repeating the call
// or calling StepErase completes it.
func (s *Store) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if into != 0 && len(users) == 1 {
		if err := s.mayMerge(ctx, users[0]); err != nil {
			return err
		}
	}
	return s.record(func(db Member) error { return db.BeginErase(ctx, users, into) })
}

// AnnounceMerge implements [store.Merges].
func (s *Store) AnnounceMerge(ctx context.Context, user, into likes.UserID) error {
	if err := s.mayMerge(ctx, user); err != nil {
		return err
	}
	return s.record(func(db Member) error { return db.AnnounceMerge(ctx, user, into) })
}

// mayMerge rejects a new merge of users while slots are being moved. A merge that is already recorded may continue, and
// the slot move waits for it.
func (s *Store) mayMerge(ctx context.Context, user likes.UserID) error {
	if settled := s.follow.Map().In(store.SlotSettled); settled.Len() == shard.Slots {
		return nil
	}
	if _, there, err := s.dbs[0].Erasure(ctx, user); err != nil || there {
		return err
	}
	return likes.Errorf(likes.ErrUnavailable, "slots are being moved to another database, and users cannot be merged meanwhile; nothing was changed, repeat it when "+
		"`likectl slots list` shows no move")
}

// record calls begin on database 0, and then on the other databases concurrently.
func (s *Store) record(begin func(Member) error) error {
	if err := begin(s.dbs[0]); err != nil {
		return err
	}
	others := s.dbs[1:]
	for i, err := range runConcurrently(len(others), func(i int) error { return begin(others[i]) }) {
		if err != nil {
			return fmt.Errorf("erasures are recorded in database 0 and not in all: %w", s.wrapDBError(i+1, err))
		}
	}
	return nil
}

// record is one database's record of an erasure.
type record struct {
	store.Erasure
	there bool
}

func (r record) rows() int64 { return r.Edges + r.Tombstones + r.Relations }

func (r record) finished() bool { return r.there && !r.Finished.IsZero() }

func (s *Store) records(ctx context.Context, user likes.UserID) ([]record, error) {
	all := make([]record, len(s.dbs))
	err := s.forEachDB(func(c int, db Member) (err error) {
		all[c].Erasure, all[c].there, err = db.Erasure(ctx, user)
		return err
	})
	return all, err
}

// sum combines the records that the databases have of one erasure. The erasure is finished only if every database has
// finished it.
func sum(all []record) store.Erasure {
	e := all[0].Erasure
	for _, r := range all[1:] {
		e.Edges += r.Edges
		e.Tombstones += r.Tombstones
		e.Relations += r.Relations
	}
	for _, r := range all {
		if !r.finished() {
			e.Finished = r.Finished // zero, since r is unfinished
		}
	}
	return e
}

// Erasure implements [store.Users].
func (s *Store) Erasure(ctx context.Context, user likes.UserID) (store.Erasure, bool, error) {
	all, err := s.records(ctx, user)
	if err != nil || !all[0].there {
		return store.Erasure{}, false, err
	}
	return sum(all), true, nil
}

// StepErase implements [store.Users]. It works through the databases until the limit is reached or the erasure
// finishes. Database 0 is last, because it holds the blocks and follows, and because its record marks the whole erasure
// as finished.
func (s *Store) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if err := store.CheckStep(limit); err != nil {
		return store.Erasure{}, err
	}
	all, err := s.records(ctx, user)
	if err != nil {
		return store.Erasure{}, err
	}
	if !all[0].there || all[0].Begun.IsZero() {
		return store.Erasure{}, store.ErrNotBegun(user)
	}

	for c := range all {
		if err := s.begin(ctx, c, user, all); err != nil {
			return store.Erasure{}, err
		}
	}
	if err := s.checkNotFrozen(ctx); err != nil {
		return store.Erasure{}, err
	}

	// A database with an unfinished erasure refuses to hand over items and text ids to another database, so no new
	// handover can start now. A handover may have started just before the erasure began. Finish it before erasing rows.
	if err := s.catalog.FinishHandover(ctx); err != nil {
		return store.Erasure{}, err
	}

	for i := range all {
		c := (i + 1) % len(all)
		if all[c].finished() {
			continue
		}
		before := all[c].rows()
		if all[c].Erasure, err = s.dbs[c].StepErase(ctx, user, limit); err != nil {
			return store.Erasure{}, s.wrapDBError(c, err)
		}
		all[c].there = true
		limit -= int(all[c].rows() - before)
		if limit < 1 || !all[c].finished() {
			break
		}
	}
	return sum(all), nil
}

// checkNotFrozen returns ErrUnavailable while slots are about to change their database. Only a slot's owner reports
// deleted likes to the change feed, so an erasure that spans the switch could report them twice or not at all.
func (s *Store) checkNotFrozen(ctx context.Context) error {
	copies, err := s.follow.LookAll(ctx)
	for c := range copies {
		for slot, state := range copies[c].States {
			if state == store.SlotFrozen && int(copies[c].Home[slot]) == c {
				return likes.Errorf(likes.ErrUnavailable, "a slot move is in its final step; the erasure is recorded, repeat it when the move has ended; "+
					"if `likectl slots move` was interrupted, run it again or add --abort")
			}
		}
	}
	return err
}

// begin copies database 0's erasure record to a database that lacks it.
func (s *Store) begin(ctx context.Context, c int, user likes.UserID, all []record) error {
	first := all[0]
	if all[c].there && !all[c].Begun.IsZero() {
		return nil
	}
	into := first.Into
	if first.Merged && into == 0 {
		into = all[c].Into // database 0 has already dropped the merge target
	}
	if first.Merged && into == 0 {
		return likes.Errorf(likes.ErrInvalid, "database %d has no record of a merge of user %v that has finished in database 0, "+
			"where it is forgotten who received the likes; `likectl schema up` copies the record, and what the user has there stays", c, first.User)
	}
	if err := s.dbs[c].BeginErase(ctx, []likes.UserID{user}, into); err != nil {
		return fmt.Errorf("resume an erasure that database 0 has begun: %w", s.wrapDBError(c, err))
	}
	return nil
}

// Unfinished implements [store.Users]. It returns the users whose erasure is unfinished in database 0. It adds the users
// whose erasure another database must repeat because it was restored from a backup. If one of those other databases is
// unreachable, this call skips it.
func (s *Store) Unfinished(ctx context.Context, limit int) ([]likes.UserID, error) {
	users, err := s.dbs[0].Unfinished(ctx, limit)
	for _, db := range s.dbs[1:] {
		if err != nil || len(users) >= limit {
			break
		}
		again, e := db.Unfinished(ctx, limit)
		if e != nil {
			continue
		}
		for _, user := range again {
			var there bool
			if len(users) == limit || slices.Contains(users, user) {
				continue
			}
			if _, there, err = s.dbs[0].Erasure(ctx, user); err != nil {
				return nil, err
			}
			if there {
				users = append(users, user)
			}
		}
	}
	return users, err
}

// Remains implements [store.Users]. It sums over all databases, including rows
// left behind by slot moves.
func (s *Store) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	each := make([]store.Remains, len(s.dbs))
	err := s.forEachDB(func(c int, db Member) (err error) {
		each[c], err = db.Remains(ctx, user)
		return err
	})
	if err != nil {
		return store.Remains{}, err
	}
	var rest store.Remains
	for _, r := range each {
		rest.Edges += r.Edges
		rest.Tombstones += r.Tombstones
		rest.Relations += r.Relations
	}
	return rest, nil
}
