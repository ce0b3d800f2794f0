// Package writerules holds the rules that apply to every writer at every tier:
//
//   - On each item, a user has at most one vote per exclusive group of counters. The latest vote wins.
//   - An unlike of an item that the user has never liked leaves the first like to come ([likes.NeverLiked]).
//   - An erased user's shares do not count ([Shares]). The stores themselves refuse that user's edges.
//   - An imported row for a merged item or user goes to the one that took its place.
//
// The API and imports write through a [Writer]. Restores, migrations and the spool do not,
// because they copy operations that have already passed through a Writer.
package writerules

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// Writer applies mutations and enforces the rules in the package comment. Only Next is required.
type Writer struct {
	// Next is the tier's [likes.Service.Apply].
	Next   func(context.Context, []likes.Mutation) []likes.Result
	Groups Groups
	// Merged returns a merge path for each given item that was merged. The path leads from that
	// item to the item that now holds its likes. Setting Merged requires Edges.
	Merged func(context.Context, []likes.Item) (map[likes.Item][]likes.Item, error)
	Edges  Edges
	// MergedUsers maps each given user who was merged to the user who now has their likes. That user also has their
	// tombstones, so a repeated import changes nothing.
	MergedUsers func(context.Context, []likes.UserID) (map[likes.UserID]likes.UserID, error)
}

// Edges reads stored edges; store.Edges documents the methods.
type Edges interface {
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
	LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error)
}

// Apply is like [likes.Service.Apply], but enforces the rules. It reads from a store only for replays, such as imported rows.
func (w *Writer) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	if !slices.ContainsFunc(ms, w.concerns) || likes.CheckApply(len(ms)) != nil {
		return w.Next(ctx, ms)
	}
	merged, targets, err := w.mergedIDs(ctx, replayedEdges(ms))
	if err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}

	// Expand each mutation by the rules: ms[i] becomes all[first[i]:first[i+1]].
	results := make([]likes.Result, len(ms))
	first := make([]int, len(ms)+1)
	all := make([]likes.Mutation, 0, len(ms))
	now := time.Now()
	for i, m := range ms {
		if into := targets[m.Edge.User]; into != 0 && isReplay(m) {
			m.Edge.User = into
		}
		if m.Op == likes.Clear && !isReplay(m) {
			m.LikedAt = likes.NeverLiked()
		}
		path := merged[m.Edge.Item]
		postdated := w.Edges != nil && m.LikedAt.After(now)
		if isReplay(m) && (path != nil || postdated) {
			all, results[i].Err = w.appendChecked(ctx, all, m, path, postdated)
		} else {
			all = w.Groups.AppendExclusive(all, m)
		}
		first[i+1] = len(all)
	}

	// A replay that names no other cause is an import.
	for i, m := range all {
		if isReplay(m) && m.Cause == likes.ByRequest {
			all[i].Cause = likes.ByImport
		}
	}

	applied := w.applyInParts(ctx, all, first)
	for i := range results {
		if results[i].Err == nil {
			results[i] = combine(applied[first[i]:first[i+1]])
		}
	}
	return results
}

// applyInParts passes on as many mutations at a time as a call may have. It cuts only at the given ascending indexes, of which
// the last is len(all). A vote then stays in one call with its Clears, so a client that leaves cannot separate them.
func (w *Writer) applyInParts(ctx context.Context, all []likes.Mutation, cuts []int) []likes.Result {
	applied := make([]likes.Result, 0, len(all))
	for i, cut := range cuts {
		from := len(applied)
		isLast := i == len(cuts)-1
		if cut > from && (isLast || cuts[i+1]-from > likes.MaxApply) {
			applied = append(applied, w.Next(ctx, all[from:cut])...)
		}
	}
	return applied
}

func (w *Writer) concerns(m likes.Mutation) bool {
	return isReplay(m) || m.Op == likes.Clear || (m.Op == likes.Set && len(w.Groups[m.Edge.Counter]) > 0)
}

func isReplay(m likes.Mutation) bool { return m.Fixed != 0 && m.Op != likes.Add }

// replayedEdges returns the edges of the replays among ms.
func replayedEdges(ms []likes.Mutation) (edges []likes.Edge) {
	for _, m := range ms {
		if isReplay(m) {
			edges = append(edges, m.Edge)
		}
	}
	return edges
}

// FollowMerges returns the edge to which a replay of each given edge would go.
func (w *Writer) FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error) {
	paths, targets, err := w.mergedIDs(ctx, edges)
	if err != nil {
		return nil, err
	}
	followed := slices.Clone(edges)
	for i, e := range edges {
		followed[i].User = cmp.Or(targets[e.User], e.User)
		if path := paths[e.Item]; path != nil {
			followed[i].Item = path[len(path)-1]
		}
	}
	return followed, nil
}

func (w *Writer) mergedIDs(ctx context.Context, edges []likes.Edge) (merged map[likes.Item][]likes.Item, targets map[likes.UserID]likes.UserID, err error) {
	items := make([]likes.Item, len(edges))
	users := make([]likes.UserID, len(edges))
	for i, e := range edges {
		items[i] = e.Item
		users[i] = e.User
	}
	if w.Merged != nil && len(items) > 0 {
		merged, err = w.Merged(ctx, items)
	}
	if w.MergedUsers != nil && len(users) > 0 && err == nil {
		targets, err = w.MergedUsers(ctx, users)
	}
	return merged, targets, err
}

// appendChecked appends a replay that its clock alone cannot order, unless the stored edges show that it is outdated.
//
// If the item was merged, path is its chain of merges, and m goes to the last item. A tombstone on an earlier item shows
// that the like was already imported or undone before the merge.
//
// A postdated row has the time of the import as its clock, so it is newer each time the import is repeated. It never
// overrides the user's own request on any item of the path.
func (w *Writer) appendChecked(ctx context.Context, all []likes.Mutation, m likes.Mutation, path []likes.Item, postdated bool) ([]likes.Mutation, error) {
	if path == nil {
		path = []likes.Item{m.Edge.Item}
	}
	last := len(path) - 1

	stored := make([]likes.Register, len(path))
	counters := []likes.Counter{m.Edge.Counter}
	if postdated {
		counters = slices.Concat(w.Groups[m.Edge.Counter], counters)
	}
	for _, c := range counters { // m's own counter is read last
		if err := w.Edges.Registers(ctx, c, m.Edge.User, path, stored); err != nil {
			return all, err
		}
		if postdated && slices.ContainsFunc(stored, ByRequest) {
			return all, nil
		}
	}
	stored = stored[:last]
	for _, r := range stored {
		if _, newer := r.Replay(m.Op == likes.Set, m.Fixed, m.LikedAt); !newer {
			return all, nil
		}
	}

	m.Edge.Item = path[last]
	all = w.Groups.AppendExclusive(all, m)
	for i, r := range stored {
		// Apply an unlike to the merged item too. Otherwise an unfinished merge would still move the like.
		if r.Liked && m.Op == likes.Clear {
			m.Edge.Item = path[i]
			all = append(all, m)
		}
	}
	return all, nil
}

// ByRequest reports whether a register was last written through the API. A clock includes the number of the instance
// that issued it. Imports use 0, which becomes MaxInstance when AppendExclusive decrements the clock.
func ByRequest(r likes.Register) bool {
	by := r.Clock.Instance()
	return by != 0 && by != likes.MaxInstance
}

// combine merges a mutation's result with the results of the mutations that it caused.
func combine(results []likes.Result) likes.Result {
	if len(results) == 0 {
		return likes.Result{Outcome: likes.Superseded}
	}
	own := results[0]
	for _, r := range results[1:] {
		if (r.Err == nil) != (own.Err == nil) {
			return likes.Result{Err: likes.Errorf(likes.ErrUncertain, "only part of a reaction was applied: %w", errors.Join(own.Err, r.Err))}
		}
	}
	return own
}
