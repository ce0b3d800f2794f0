package splitledger

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/fold"
	"likectl/pkg/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/recount"
	"likectl/tiers/internal/edgefilter"
)

const (
	// stepRecords is the number of records after which a recount saves its progress.
	stepRecords = 4000
	// maxRight limits Recounter.right to about 20 MB.
	maxRight = 400_000
)

// advance recounts the counters of the next records, or else the busy ones.
func (r *Recounter) advance(ctx context.Context, state *recount.State) error {
	if r.right == nil || r.server != state.Source.Server {
		r.right = map[store.Key]bool{}
		r.server = state.Source.Server
		r.replayedAt = time.Now()
	}
	if len(r.right) > maxRight {
		clear(r.right)
	}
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
	if err := r.recountAll(ctx, state, keys.list); err != nil {
		return err
	}
	// After a lost erasure, the replay takes its user's likes for new ones, although the edge store refuses them. So the
	// feed is wrong even after an earlier gap.
	if state.Repaired > 0 && slices.ContainsFunc(writes, ofErasure) {
		return r.Lost(ctx, r.replayedAt)
	}
	return nil
}

func ofErasure(w store.Write) bool { return w.Clock == likes.MaxClock }

// takeRecords removes some records from the state, and returns their writes to this database.
func (r *Recounter) takeRecords(ctx context.Context, state *recount.State) ([]store.Write, error) {
	var own []likes.Mutation
	keep := func(m likes.Mutation) {
		if r.Store.Of(m.Edge.Item) == r.ledger {
			own = append(own, m)
		}
	}
	for room := int64(stepRecords); room > 0 && len(state.Ranges) > 0; {
		open := &state.Ranges[0]
		n := min(room, open.To-open.From)
		if err := edgefilter.Logged(ctx, r.Store.log, open.Partition, open.From, open.From+n, keep); err != nil {
			return nil, err
		}
		room -= n
		open.From += n
		if open.From == open.To {
			state.Ranges = state.Ranges[1:]
		}
	}
	return new(fold.Folder).Replay(own), nil
}

// mendEdges completes the edges of a window whose aggregator died together with its redo record. They may be only in the
// table by item, where an erasure would not find them.
func (r *Recounter) mendEdges(ctx context.Context, writes []store.Write) error {
	return r.share.Do(ctx, func() error {
		torn, err := r.Store.FindLeftovers(ctx, writes)
		if err != nil {
			return err
		}
		return r.Store.MendLeftovers(ctx, torn)
	})
}

// retryBusy recounts the busy counters again. During a change of topics, it hands them to the topic that has the turn,
// because only that one can take a census.
func (r *Recounter) retryBusy(ctx context.Context, state *recount.State) error {
	snap, err := r.ledger.ReadCounts(ctx, store.CountQuery{Topic: r.ledger.cfg.Topic})
	if err != nil {
		return err
	}
	busy := slices.Compact(slices.SortedFunc(slices.Values(state.Busy), store.Key.Compare))
	state.Busy = nil
	if r.ledger.hasTurn(&snap) {
		return r.recountAll(ctx, state, busy)
	}
	return recount.Edit(ctx, r.db, snap.Turn, func(other *recount.State) { other.Busy = append(other.Busy, busy...) })
}

func (r *Recounter) recountAll(ctx context.Context, state *recount.State, keys []store.Key) error {
	keys = slices.DeleteFunc(keys, func(k store.Key) bool { return r.right[k] })
	for batch := range slices.Chunk(keys, repairBatch) {
		if err := r.recountBatch(ctx, state, batch); err != nil {
			return err
		}
		killpoint.Here("after a batch of recounts")
	}
	return nil
}

// recountBatch takes the small counters together. A large one would give all others the time to change.
func (r *Recounter) recountBatch(ctx context.Context, state *recount.State, keys []store.Key) error {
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
	err = r.share.Do(ctx, func() error {
		all, err := r.ledger.recount(ctx, small)
		if err != nil {
			return err
		}
		return r.correct(ctx, state, all)
	})
	if err != nil {
		return err
	}
	for _, c := range snap.Counts {
		if r.right[c.Key] {
			continue
		}
		if err := r.share.Do(ctx, func() error { return r.recountAlone(ctx, state, c) }); err != nil {
			return err
		}
		if !r.right[c.Key] {
			state.Busy = append(state.Busy, c.Key)
		}
	}
	return nil
}

// recountAlone blocks commits only if the counter is large or keeps changing, and only for the end of a census.
func (r *Recounter) recountAlone(ctx context.Context, state *recount.State, stored store.Counted) error {
	if stored.N <= maxPausedEdges {
		all, err := r.ledger.recount(ctx, []store.Key{stored.Key})
		if err != nil {
			return err
		}
		if all[0].stable {
			return r.correct(ctx, state, all)
		}
	}
	c, err := r.ledger.recountBusy(ctx, r.Store.log, stored.Key, false)
	if err != nil || !c.stable {
		return err
	}
	return r.correct(ctx, state, []recounted{c})
}

func (r *Recounter) correct(ctx context.Context, state *recount.State, all []recounted) error {
	if slices.ContainsFunc(all, recounted.wrong) {
		if err := r.Lost(ctx, state.Since); err != nil {
			return err
		}
	}
	corrected, left, err := r.ledger.correct(ctx, all)
	if err != nil {
		return err
	}
	state.Repaired += len(corrected)
	var right []store.Key
	for _, c := range all {
		if !slices.Contains(left, c.Key) {
			r.right[c.Key] = true
			right = append(right, c.Key)
		}
	}
	r.Recounted(right)
	return nil
}
