package tier4

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A recount compares a stored count with the number of its liked edges. There are three ways, from the cheapest on:
//
//   - [Ledger.recount] reads a counter's version and the redo records, counts the liked edges, and reads the version again.
//     Every added or removed like changes the version, so the result is valid only if both versions are equal.
//   - [Ledger.recountPaused] does the same while commits to the database are blocked. It is only for counters that are small
//     enough to keep the pause brief.
//   - [Ledger.recountByCensus] handles a busy counter of any size; see census.go.

const (
	// parallel is how many items are read from the edge store concurrently.
	parallel = 8
	// maxPause limits how long a recount may block commits. A recount of more than maxPausedEdges edges never blocks
	// them.
	maxPause, maxPausedEdges = 500 * time.Millisecond, 20_000
)

// recounted is the result of comparing a counter with its edges.
type recounted struct {
	store.Drift
	// epoch and version are those of the stored count.
	epoch   likes.Epoch
	version int64
	// stable means that the counter did not change during the comparison. Only then is the result valid.
	stable bool
}

// drifted reports whether the stored count is known to be wrong.
func (c recounted) drifted() bool { return c.stable && c.Stored != c.Edges }

// recount compares counters with their edges, without blocking commits.
func (l *Ledger) recount(ctx context.Context, keys []store.Key) ([]recounted, error) {
	// Read the counts, and the redo records of all their stripes, from one snapshot.
	var parts set[int]
	for _, k := range keys {
		for stripe := range l.cfg.Layout.Stripes {
			parts.add(l.cfg.Layout.At(k.Item, stripe))
		}
	}
	before, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Keys: keys, Partitions: parts.list, Redo: true})
	if err != nil {
		return nil, err
	}

	out := make([]recounted, len(keys))
	group, counting := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, c := range before.Counts {
		out[i] = recounted{Drift: store.Drift{Key: c.Key, Stored: c.N, Missing: c.Version == 0}, epoch: before.Epoch, version: c.Version}
		group.Go(func() (err error) {
			out[i].Edges, err = l.countLiked(counting, c.Key, before.Redo)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	// Find out which counters have changed meanwhile.
	after, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Keys: keys})
	if err != nil {
		return nil, err
	}
	for i := range out {
		out[i].stable = after.Epoch == before.Epoch && after.Counts[i] == before.Counts[i]
	}
	return out, nil
}

// countLiked counts the liked edges of counter k in the edge store. Newer entries in the given redo records take
// precedence.
func (l *Ledger) countLiked(ctx context.Context, k store.Key, records [][]byte) (n int64, err error) {
	pending := map[likes.UserID]likes.Register{}
	for _, b := range records {
		r := redo(b)
		for i := r.search(likes.Edge{Counter: k.Counter, Item: k.Item}); i < r.len() && store.KeyOf(r.at(i).Edge) == k; i++ {
			pending[r.at(i).User] = r.at(i).Register
		}
	}

	for after, more := likes.UserID(0), true; more; {
		var rows []store.SlotEdge
		rows, more, err = l.byItem(ctx, k, after, store.MaxWalk)
		if err != nil {
			return 0, err
		}
		for _, r := range rows {
			current, _ := newer(r.Register, pending[r.User])
			delete(pending, r.User)
			n += one(current.Liked)
			after = r.User
		}
	}

	// The remaining entries have not reached the edge store yet.
	for _, r := range pending {
		n += one(r.Liked)
	}
	return n, nil
}

// recountPaused counts the edges of a busy counter while commits are blocked. If repair is true, it stores the new count.
// If counting would take too long, it returns c unchanged.
func (l *Ledger) recountPaused(ctx context.Context, c recounted, repair bool) (recounted, error) {
	if c.Edges > maxPausedEdges {
		return c, nil
	}

	err := l.Reshape(ctx, c.Key, func(s *store.Shape) (bool, error) {
		brief, cancel := context.WithTimeout(store.Passing(ctx), maxPause)
		defer cancel()
		results, err := l.recount(brief, []store.Key{c.Key})
		if err != nil {
			return false, nil // report the counter as busy; if a store is down, the next read reports that
		}
		c = results[0]
		s.N = c.Edges
		return repair && c.stable, nil
	})
	return c, err
}

// audit compares counters with their registers and adds the results to a. It skips counters that have neither a row nor a like.
func (l *Ledger) audit(ctx context.Context, keys []store.Key, a *store.Audit) error {
	results, err := l.recount(ctx, keys)
	for i := 0; err == nil && i < len(results); i++ {
		c := results[i]
		if !c.stable {
			c, err = l.recountPaused(ctx, c, false)
		}
		switch {
		case !c.stable:
			a.Busy = append(a.Busy, c.Key)
		case c.Missing && c.Edges == 0:
		default:
			a.Checked++
			a.Keys = append(a.Keys, c.Key)
			if c.Stored != c.Edges {
				a.Drifts = append(a.Drifts, c.Drift)
			}
		}
	}

	slices.SortFunc(a.Keys, store.Key.Compare)
	slices.SortFunc(a.Drifts, func(a, b store.Drift) int { return a.Compare(b.Key) })
	return err
}

// repair sets a counter to the number of its liked edges. It never stores a number if the counter changed while the edges
// were being counted.
func (l *Ledger) repair(ctx context.Context, log store.Log, k store.Key) (store.Drift, error) {
	results, err := l.recount(ctx, []store.Key{k})
	if err != nil {
		return store.Drift{}, err
	}
	c := results[0]

	// Store the result if the counter still has the same version. A counter without a row or a like stays without a row.
	if c.stable && (!c.Missing || c.Edges > 0) {
		err = l.Reshape(ctx, k, func(s *store.Shape) (bool, error) {
			c.stable = s.Version == c.version
			s.N = c.Edges
			return c.stable, nil
		})
	}

	// If the counter has changed, try the two ways that block commits.
	if err == nil && !c.stable {
		c, err = l.recountPaused(ctx, c, true)
	}
	if err == nil && !c.stable {
		c, err = l.recountByCensus(ctx, log, k, true)
	}
	if err == nil && !c.stable {
		err = likes.Errorf(likes.ErrUnavailable, "the %v of %v change faster than they can be recounted; nothing was changed; try again when the item is quiet", k.Counter, k.Item)
	}
	return c.Drift, err
}
