package writerules

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Vote is a user's state for one counter of an exclusive group, such as upvotes and downvotes. A user may set only
// one counter of such a group on each item.
type Vote struct {
	Counter likes.Counter
	likes.Register
}

// Beats reports whether v is set and wins over the other vote. The later vote wins; see [likes.Register.CompareVote].
func (v Vote) Beats(other Vote) bool {
	return v.Liked && cmp.Or(v.CompareVote(other.Register), cmp.Compare(v.Counter, other.Counter)) > 0
}

// Undo returns a mutation that clears the vote. Its timestamp is just after the vote's, so any later
// action by the user overrides it.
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

// Replay applies the mutations in batches, and marks them as caused by a merge. It retries during a short outage.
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

// Conflicts finds users who have several votes from one exclusive group on the same item, and keeps only the latest
// vote. Such conflicts arise when users are merged, or when existing counters are put in a group.
type Conflicts struct {
	*Writer
	Walker store.Walker
	// Barrier returns when all acknowledged operations are applied.
	Barrier func(context.Context) error

	readAhead bool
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

// Resolve clears the conflicting votes on the given items, and returns their number. Without items, it checks every
// item. A dry run only counts the votes. Resolve calls pace with the size of each page that it has read.
func (c Conflicts) Resolve(ctx context.Context, items []likes.Item, dryRun bool, pace func(context.Context, int) error) (found int64, err error) {
	if len(items) == 0 {
		items = []likes.Item{{}}
	}
	for _, group := range c.Groups.members() {
		for _, item := range items {
			err := c.eachConflict(ctx, group, item, pace, func(e likes.Edge) error {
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

// ResolveInSequence is like Resolve for all items, but lets the store read whole tables, which pace cannot slow down.
func (c Conflicts) ResolveInSequence(ctx context.Context, dryRun bool, pace func(context.Context, int) error) (int64, error) {
	c.readAhead = true
	return c.Resolve(ctx, nil, dryRun, pace)
}

// eachConflict visits the pairs of item and user that have several votes of a group.
func (c Conflicts) eachConflict(ctx context.Context, group []likes.Counter, item likes.Item, pace func(context.Context, int) error, visit func(likes.Edge) error) error {
	scans := make([]*scan, len(group))
	for i, counter := range group {
		scans[i] = &scan{walk: c.Walker.WalkEdges, pace: pace, only: item, next: likes.Edge{Counter: counter, Item: item}}
		if !c.readAhead {
			continue
		}
		if ahead := store.BeginScan(ctx, c.Walker, counter); ahead != nil {
			defer ahead.Close()
			scans[i].walk = ahead.WalkEdges
		}
	}
	return eachShared(ctx, scans, visit)
}

// resolveUser checks all votes of one user.
func (w *Writer) resolveUser(ctx context.Context, user likes.UserID) error {
	for _, group := range w.Groups.members() {
		for _, counter := range group[1:] { // a conflict involves two counters, so skipping one counter misses no conflict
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
