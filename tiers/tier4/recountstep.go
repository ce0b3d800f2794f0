package tier4

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/tiers/tier4/bloomfilter"
)

const (
	// stepRecords is the number of records after which a recount saves its progress.
	stepRecords = 4000
	// maxVerified limits Recounter.verified to about 20 MB.
	maxVerified = 400_000
)

// advance recounts the counters that the next log records name. Once no record is left, it retries the busy counters.
func (r *Recounter) advance(ctx context.Context, state *store.Recount) error {
	r.expireVerified(state.Source.Server)
	if len(state.Ranges) == 0 {
		return r.retryBusy(ctx, state)
	}

	writes, err := r.takeRecords(ctx, state)
	if err != nil {
		return err
	}
	if err := r.mendEdges(ctx, writes); err != nil {
		return err
	}

	var keys set[store.Key]
	for _, w := range writes {
		if k := store.KeyOf(w.Edge); !slices.Contains(state.Busy, k) {
			keys.add(k)
		}
	}
	if err := r.recountUnverified(ctx, state, keys.list); err != nil {
		return err
	}

	// Report a gap in the change feed, even if it has had an earlier one. After a lost erasure, the replay takes the user's
	// likes for new ones, although the edge store refuses them.
	if state.Repaired > 0 && slices.ContainsFunc(writes, isErasure) {
		return r.Lost(ctx, r.replayedAt)
	}
	return nil
}

// expireVerified forgets the verified counters if the database's server has restarted, or if they have become too many.
func (r *Recounter) expireVerified(server int64) {
	if r.verified == nil || r.server != server {
		r.verified = map[store.Key]bool{}
		r.server = server
		r.replayedAt = time.Now()
	}
	if len(r.verified) > maxVerified {
		clear(r.verified)
	}
}

// isErasure reports whether a write deletes an edge of an erased user.
func isErasure(w store.Write) bool { return w.Clock == likes.MaxClock }

// takeRecords removes up to stepRecords records from the state, and returns their writes to this database.
func (r *Recounter) takeRecords(ctx context.Context, state *store.Recount) ([]store.Write, error) {
	var own []likes.Mutation
	keep := func(m likes.Mutation) {
		if r.Store.Of(m.Edge.Item) == r.ledger {
			own = append(own, m)
		}
	}

	for room := int64(stepRecords); room > 0 && len(state.Ranges) > 0; {
		next := &state.Ranges[0]
		n := min(room, next.To-next.From)
		if err := bloomfilter.Logged(ctx, r.Store.log, next.Partition, next.From, next.From+n, keep); err != nil {
			return nil, err
		}
		room -= n
		next.From += n
		if next.From == next.To {
			state.Ranges = state.Ranges[1:]
		}
	}
	return new(fold.Folder).Replay(own), nil
}

// mendEdges completes the edges of a window whose aggregator died together with its redo record. They may be only in the
// table by item, where an erasure would not find them.
func (r *Recounter) mendEdges(ctx context.Context, writes []store.Write) error {
	return r.budget.Do(ctx, func() error {
		torn, err := r.Store.FindLeftovers(ctx, writes)
		if err != nil {
			return err
		}
		return r.Store.MendLeftovers(ctx, torn)
	})
}

// retryBusy recounts the busy counters again. During a change of topics, it hands them to the topic that may change edges
// (turns.go), because only that one can take a census.
func (r *Recounter) retryBusy(ctx context.Context, state *store.Recount) error {
	snap, err := r.ledger.ReadCounts(ctx, store.CountQuery{Topic: r.ledger.cfg.Topic})
	if err != nil {
		return err
	}

	busy := slices.Compact(slices.SortedFunc(slices.Values(state.Busy), store.Key.Compare))
	state.Busy = nil
	if r.ledger.hasTurn(&snap) {
		return r.recountUnverified(ctx, state, busy)
	}
	return store.EditRecount(ctx, r.db, snap.Turn, func(other *store.Recount) { other.Busy = append(other.Busy, busy...) })
}

// recountUnverified recounts the counters that are not verified yet, in batches.
func (r *Recounter) recountUnverified(ctx context.Context, state *store.Recount, keys []store.Key) error {
	keys = slices.DeleteFunc(keys, func(k store.Key) bool { return r.verified[k] })
	for batch := range slices.Chunk(keys, repairBatch) {
		if err := r.recountBatch(ctx, state, batch); err != nil {
			return err
		}
		killpoint.Here("after a batch of recounts")
	}
	return nil
}

// recountBatch recounts the small counters together, and the large ones singly: during a long scan, the others would change.
// It adds the counters that it cannot verify to state.Busy.
func (r *Recounter) recountBatch(ctx context.Context, state *store.Recount, keys []store.Key) error {
	snap, err := r.ledger.ReadCounts(ctx, store.CountQuery{Topic: r.ledger.cfg.Topic, Keys: keys})
	if err != nil {
		return err
	}

	var small []store.Key
	for _, c := range snap.Counts {
		if c.N <= maxPausedEdges {
			small = append(small, c.Key)
		}
	}
	err = r.budget.Do(ctx, func() error {
		results, err := r.ledger.recount(ctx, small)
		if err != nil {
			return err
		}
		return r.applyResults(ctx, state, results)
	})
	if err != nil {
		return err
	}

	// The large counters remain, and the small ones that changed during their recount.
	for _, c := range snap.Counts {
		if r.verified[c.Key] {
			continue
		}
		if err := r.budget.Do(ctx, func() error { return r.recountAlone(ctx, state, c) }); err != nil {
			return err
		}
		if !r.verified[c.Key] {
			state.Busy = append(state.Busy, c.Key)
		}
	}
	return nil
}

// recountAlone recounts one counter. If it is large or changes again, that takes a census, whose last update blocks commits.
func (r *Recounter) recountAlone(ctx context.Context, state *store.Recount, stored store.Counted) error {
	if stored.N <= maxPausedEdges {
		results, err := r.ledger.recount(ctx, []store.Key{stored.Key})
		if err != nil {
			return err
		}
		if results[0].stable {
			return r.applyResults(ctx, state, results)
		}
	}

	c, err := r.ledger.recountByCensus(ctx, r.Store.log, stored.Key, false)
	if err != nil || !c.stable {
		return err
	}
	return r.applyResults(ctx, state, []recounted{c})
}

// applyResults corrects the counters that have drifted, and marks all that need no further recount as verified.
func (r *Recounter) applyResults(ctx context.Context, state *store.Recount, results []recounted) error {
	if slices.ContainsFunc(results, recounted.drifted) {
		if err := r.Lost(ctx, state.Since); err != nil {
			return err
		}
	}

	corrected, unverified, err := r.ledger.correct(ctx, results)
	if err != nil {
		return err
	}
	state.Repaired += len(corrected)

	var verified []store.Key
	for _, c := range results {
		if !slices.Contains(unverified, c.Key) {
			r.verified[c.Key] = true
			verified = append(verified, c.Key)
		}
	}
	r.Recounted(verified)
	return nil
}
