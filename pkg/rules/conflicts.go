package rules

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
)

// Vote is a user's state for one counter of an exclusive group.
type Vote struct {
	Counter likes.Counter
	likes.Register
}

// Beats reports whether the vote is set and replaces another one. It compares the times at which
// the votes were cast, because a merge can raise their clocks.
func (v Vote) Beats(other Vote) bool {
	return v.Liked && cmp.Or(v.LikedAt.Compare(other.LikedAt), cmp.Compare(v.Counter, other.Counter)) > 0
}

// Undo returns the replay that clears the vote. It loses to anything that the user does later.
func (v Vote) Undo(user likes.UserID, item likes.Item) likes.Mutation {
	return likes.Mutation{Op: likes.Clear, Edge: likes.Edge{Counter: v.Counter, Item: item, User: user}, Fixed: v.Clock.Next()}
}

// Votes returns, for each item, which of the counters the user has set.
func Votes(ctx context.Context, edges Edges, counters []likes.Counter, user likes.UserID, items ...likes.Item) ([][]Vote, error) {
	votes, registers := make([][]Vote, len(items)), make([]likes.Register, len(items))
	for _, c := range counters {
		if err := edges.Registers(ctx, c, user, items, registers); err != nil {
			return nil, err
		}
		for i, r := range registers {
			if r.Liked {
				votes[i] = append(votes[i], Vote{c, r})
			}
		}
	}
	return votes, nil
}

// Replay applies any number of replays of a merge, and retries during a short outage.
func Replay(ctx context.Context, apply func(context.Context, []likes.Mutation) []likes.Result, ms []likes.Mutation) error {
	for i := range ms {
		ms[i].Cause = likes.ByMerge
	}
	for part := range slices.Chunk(ms, likes.MaxApply) {
		err := retry.Do(ctx, func() (err error) {
			for _, result := range apply(ctx, part) {
				err = cmp.Or(err, result.Err)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Conflicts finds users who have several counters of a group on one item, and clears all but the
// latest. A merge of users leaves such votes, and so does a group that is configured later.
type Conflicts struct {
	*Writer
	Walker store.Walker
	// Barrier returns when all acknowledged operations are applied.
	Barrier func(context.Context) error
}

// members returns the counters of each group.
func (g Groups) members() (groups [][]likes.Counter) {
	for _, c := range slices.Sorted(maps.Keys(g)) {
		if c < g[c][0] {
			groups = append(groups, append([]likes.Counter{c}, g[c]...))
		}
	}
	return groups
}

// Resolve checks the given items, or all if there are none, and returns the number of replaced votes.
// It calls pace with the size of each page that it has read.
func (c Conflicts) Resolve(ctx context.Context, items []likes.Item, dryRun bool, pace func(context.Context, int) error) (found int64, err error) {
	if len(items) == 0 {
		items = []likes.Item{{}}
	}
	for _, group := range c.Groups.members() {
		for _, item := range items {
			scans := make([]*scan, len(group))
			for i, counter := range group {
				scans[i] = &scan{walker: c.Walker, pace: pace, only: item, next: likes.Edge{Counter: counter, Item: item}}
			}
			err := eachShared(ctx, scans, func(e likes.Edge) error {
				n, err := c.resolve(ctx, group, e.User, []likes.Item{e.Item}, dryRun)
				found += n
				return err
			})
			if err != nil {
				return found, err
			}
		}
	}
	if found > 0 && !dryRun {
		err = c.Barrier(ctx)
	}
	return found, err
}

// resolveUser checks all votes of one user.
func (w *Writer) resolveUser(ctx context.Context, user likes.UserID) error {
	for _, group := range w.Groups.members() {
		for _, counter := range group[1:] { // every conflicting pair includes one of these
			for after := (likes.Item{}); ; {
				page, err := w.Edges.LikedBy(ctx, counter, user, after, likes.MaxRead)
				if err != nil {
					return err
				}
				if len(page) == 0 {
					break
				}
				items := make([]likes.Item, len(page))
				for i, m := range page {
					items[i], after = m.Edge.Item, m.Edge.Item
				}
				if _, err := w.resolve(ctx, group, user, items, false); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (w *Writer) resolve(ctx context.Context, group []likes.Counter, user likes.UserID, items []likes.Item, dryRun bool) (int64, error) {
	all, err := Votes(ctx, w.Edges, group, user, items...)
	var clears []likes.Mutation
	for i, votes := range all {
		for _, v := range votes {
			if slices.ContainsFunc(votes, func(rival Vote) bool { return rival.Beats(v) }) {
				clears = append(clears, v.Undo(user, items[i]))
			}
		}
	}
	if err == nil && !dryRun {
		err = Replay(ctx, w.Next, clears)
	}
	if err != nil {
		return 0, err
	}
	return int64(len(clears)), nil
}
