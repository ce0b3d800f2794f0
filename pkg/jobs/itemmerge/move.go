package itemmerge

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// ForwardTotals finds the imported totals that belong to merged items, and adds them to the targets of those merges.
func (s Stores) ForwardTotals(ctx context.Context, totals []store.StartingTotal) error {
	paths, err := s.Merged(ctx, tables.Map(totals, func(t store.StartingTotal) likes.Item { return t.Item }))
	for _, t := range totals {
		if path := paths[t.Item]; path != nil && err == nil {
			err = s.carryTally(ctx, t.Counter, path)
		}
	}
	return err
}

// carryTally adds the count of each item in a chain of merges to the next item, as a [store.StartingTotal]. It is
// safe to repeat, because a new total replaces the earlier total from the same source item.
func (s Stores) carryTally(ctx context.Context, c likes.Counter, path []likes.Item) error {
	for i, into := range path[1:] {
		n, err := s.tally(ctx, c, path[i])
		if err == nil {
			err = s.setTotal(ctx, c, path[i], into, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s Stores) tally(ctx context.Context, c likes.Counter, item likes.Item) (int64, error) {
	var count [1]store.CountRow
	err := retry.Do(ctx, func() error { return s.Edges.Counts(ctx, c, []likes.Item{item}, count[:]) })
	return count[0].N, err
}

func (s Stores) setTotal(ctx context.Context, c likes.Counter, from, into likes.Item, n int64) error {
	return retry.Do(ctx, func() error {
		return s.SetTotal(ctx, store.StartingTotal{Key: store.Key{Counter: c, Item: into}, N: n, From: from})
	})
}

func (s Stores) moveTally(ctx context.Context, c likes.Counter, path []likes.Item, dryRun bool, moved *Moved) (err error) {
	if moved.Added, err = s.tally(ctx, c, path[0]); err != nil || dryRun || moved.Added == 0 {
		return err
	}
	return s.carryTally(ctx, c, path)
}

// moveLikers moves the likes of every item in a chain of merges to the last item. It retries if any like is left
// behind. That can happen when a user is merged into another user at the same time. The store then rejects writes
// for the old user, and the like reappears on the source item under the new user.
func (s Stores) moveLikers(ctx context.Context, c likes.Counter, path []likes.Item, dryRun bool, moved *Moved) error {
	last := len(path) - 1
	for _, from := range path[:last] {
		err := retry.Do(ctx, func() error {
			if found, err := s.movePages(ctx, c, Request{from, path[last], dryRun}, moved); err != nil || !found || dryRun {
				return err
			}
			if err := s.barrier(ctx); err != nil {
				return err
			}
			left, err := s.Edges.Likers(ctx, c, from, 0, 1)
			if moved = new(Moved); err == nil && len(left) > 0 { // a retry must not count these likers again
				err = likes.Errorf(likes.ErrUnavailable, "the first item still has likes, perhaps of a user whom `likectl erase resume` has to finish")
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s Stores) movePages(ctx context.Context, c likes.Counter, r Request, moved *Moved) (found bool, err error) {
	for after := likes.UserID(0); ; found = true {
		var page []liker
		err := retry.Do(ctx, func() (err error) { page, err = s.read(ctx, c, r, after); return err })
		if err != nil || len(page) == 0 {
			return found, err
		}
		var copies, removals []likes.Mutation
		for _, l := range page {
			if after = l.user; !l.from.Liked {
				continue
			}
			if l.into.Liked || l.outvoted() {
				moved.Both++
			} else {
				moved.Added++
			}
			copies, removals = l.appendCopy(copies, r.Into, s.Groups), append(removals, l.from.Undo(l.user, r.From))
		}
		if r.DryRun {
			continue
		}
		// Remove a like from the source item only after it is durably stored on the target item.
		for _, ms := range [][]likes.Mutation{copies, removals} {
			if err := writerules.Replay(ctx, s.Apply, ms); err != nil {
				return found, err
			}
		}
	}
}

// liker holds one user's state on the source item and on the target item.
type liker struct {
	user likes.UserID
	from writerules.Vote
	into likes.Register
	// rivals are the user's votes on the target item that exclude the moved vote, as a downvote excludes an upvote.
	rivals []writerules.Vote
}

func (l liker) outvoted() bool {
	return slices.ContainsFunc(l.rivals, func(v writerules.Vote) bool { return v.Beats(l.from) })
}

// appendCopy appends the mutations that copy the like to the target item and clear conflicting votes there. It
// appends nothing if a conflicting vote is newer than the like.
func (l liker) appendCopy(ms []likes.Mutation, into likes.Item, groups writerules.Groups) []likes.Mutation {
	if l.outvoted() {
		return ms
	}
	for _, v := range l.rivals {
		ms = append(ms, v.Undo(l.user, into))
	}
	union := l.into.Union(l.from.Register)
	if len(groups[l.from.Counter]) > 0 {
		union = l.into.UnionVote(l.from.Register)
	}
	// Like any vote, it leaves tombstones for its rivals. Otherwise an older rival could be imported beside it.
	return groups.AppendExclusive(ms, likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: l.from.Counter, Item: into, User: l.user}, Fixed: union.Clock, LikedAt: union.LikedAt})
}

// read returns the next page of the source item's likers.
func (s Stores) read(ctx context.Context, c likes.Counter, r Request, after likes.UserID) ([]liker, error) {
	members, err := s.Edges.Likers(ctx, c, r.From, after, likes.MaxApply)
	if err != nil {
		return nil, err
	}
	const readers = 2 // leave the other database connections for client requests
	page := make([]liker, len(members))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(readers)
	for i, m := range members {
		reads.Go(func() error {
			var both [2]likes.Register
			if err := s.Edges.Registers(ctx, c, m.Edge.User, []likes.Item{r.From, r.Into}, both[:]); err != nil {
				return err
			}
			rivals, err := writerules.Votes(ctx, s.Edges, s.Groups[c], m.Edge.User, r.Into)
			if err == nil {
				page[i] = liker{m.Edge.User, writerules.Vote{Counter: c, Register: both[0]}, both[1], rivals[0]}
			}
			return err
		})
	}
	return page, reads.Wait()
}
