package importer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

// judge decides which suspects are differences.
type judge struct {
	*Comparison
	report  func(Difference) error
	outcome Outcome
}

// evidence is the store's present state around a suspect.
type evidence struct {
	stored store.EdgeAt
	// related has the rivals of a vote, and the edge on a merged item that the source still names.
	related []store.EdgeAt
	item    store.Deletion
}

// latest returns the last write that the store has had for the suspect.
func (e evidence) latest() likes.Register {
	latest := e.stored.Register
	for _, other := range e.related {
		if other.Clock > latest.Clock {
			latest = other.Register
		}
	}
	return latest
}

func (j *judge) run(ctx context.Context, all *sortedRows) error {
	suspects, err := j.nextBatch(all)
	if err != nil || len(suspects) == 0 {
		return err
	}

	// Wait until the store has the clicks that were in flight when the source was read.
	if err := retry.Sleep(ctx, time.Until(j.snapshot.Settled)); err != nil {
		return err
	}
	if err := j.store.Barrier(ctx); err != nil {
		return err
	}

	for err == nil && len(suspects) > 0 {
		if err := j.judgeBatch(ctx, suspects); err != nil {
			return err
		}
		suspects, err = j.nextBatch(all)
	}
	return err
}

// nextBatch returns the next suspects that no merge explains.
func (j *judge) nextBatch(all *sortedRows) (batch []edgeRow, _ error) {
	for len(batch) < j.reading.config.Batch {
		suspect, found, err := all.nextEdge(uniteSuspects)
		if !found {
			return batch, err
		}
		if !suspect.Matched && (suspect.Liked || suspect.Scanned) {
			batch = append(batch, suspect)
		}
	}
	return batch, nil
}

func (j *judge) judgeBatch(ctx context.Context, suspects []edgeRow) error {
	evidence, err := j.gatherEvidence(ctx, suspects)
	if err != nil {
		return err
	}

	var named []likes.Edge
	for _, suspect := range suspects {
		named = append(named, suspect.named())
	}
	texts, err := j.reading.codec().TextsOf(ctx, named)
	if err != nil {
		return err
	}

	for n, suspect := range suspects {
		mismatch, differs := j.classify(suspect, evidence[n])
		if !differs {
			continue
		}
		if err := j.record(mismatch, suspect, evidence[n], texts); err != nil {
			return err
		}
	}
	return nil
}

// gatherEvidence reads the suspects again.
func (j *judge) gatherEvidence(ctx context.Context, suspects []edgeRow) ([]evidence, error) {
	var edges []likes.Edge
	items := make([]likes.Item, len(suspects))
	ends := make([]int, len(suspects))
	for n, suspect := range suspects {
		edges = append(edges, suspect.Edge)
		edges = append(edges, j.rivals(suspect.Edge)...)
		if suspect.named() != suspect.Edge {
			edges = append(edges, suspect.named())
		}
		ends[n] = len(edges)
		items[n] = suspect.Edge.Item
	}

	var stored []store.EdgeAt
	for some := range slices.Chunk(edges, likes.MaxApply) {
		err := inParts(ctx, &j.reading.edgesSize, j.reading.config.CallTimeout, some, func(ctx context.Context, part []likes.Edge) error {
			found, err := j.store.StoredEdges(ctx, part)
			stored = append(stored, found...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	deletions, err := store.DeletionsOf(ctx, j.store, items)
	if err != nil {
		return nil, err
	}

	all := make([]evidence, len(suspects))
	start := 0
	for n, end := range ends {
		all[n] = evidence{stored: stored[start], related: stored[start+1 : end], item: deletions[items[n]]}
		start = end
	}
	return all, nil
}

// classify returns the mismatch of a suspect. If there is none, it counts the suspect in the outcome.
func (j *judge) classify(source edgeRow, e evidence) (_ Mismatch, differs bool) {
	latest := e.latest()
	isClick := writerules.ByRequest(latest)
	afterSource := latest.Clock >= clockOf(j.snapshot.Complete)
	// A restored item may have been deleted when the source was read.
	leftOut := e.item == store.Deleted || (e.item == store.Restored && source.ItemAbsent)

	switch {
	case !source.Liked && (e.stored.Erased || !e.stored.Liked):
	case e.stored.Erased:
		j.outcome.Erased++
	case source.Liked && e.stored.Liked:
		if j.hasOtherTime(source, e.stored.LikedAt) && !leftOut && (!isClick || !afterSource) {
			return OtherTime, true
		}
		j.outcome.Equal++
	case leftOut:
		j.outcome.Deleted++
	case afterSource && (isClick || latest.Clock > source.Clock): // a row is newer than an imported one with an earlier time
		j.outcome.Newer++
	case source.Liked:
		return OnlyInSource, true
	default:
		return OnlyInStore, true
	}
	return 0, false
}

// record reports a difference, and keeps the row that repairs it.
func (j *judge) record(mismatch Mismatch, source edgeRow, e evidence, texts map[int64]string) error {
	row := j.repairOf(source, e.latest().Clock, texts)
	if err := j.report(j.describe(mismatch, source, e, row)); err != nil {
		return err
	}

	isClick := writerules.ByRequest(e.latest())
	if isClick && !j.snapshot.Certain {
		j.outcome.Protected++
		return nil
	}
	if isClick && mismatch != OtherTime && e.latest().Clock.Time().After(j.reading.reader.found.Latest) {
		j.outcome.LateClicks++
	}
	j.outcome.Repairs[mismatch]++
	return j.repairs.add(row)
}

// repairOf returns the row that gives an edge the state of the source. Its clock is just enough to win over the stored
// one, and no later than the source is complete. It therefore loses to every later click, in whatever order they arrive.
func (j *judge) repairOf(source edgeRow, stored likes.Clock, texts map[int64]string) replay {
	row := replay{Mutation: likes.Mutation{Op: likes.Clear, Edge: source.named()}}
	row.Fixed = min(source.Clock, clockOf(j.snapshot.Complete))
	if stored != 0 {
		row.Fixed = max(row.Fixed, stored.Next())
	}
	if source.Liked {
		row.Op = likes.Set
		row.LikedAt = time.UnixMicro(min(source.LikedAt, time.Now().UnixMicro())).UTC() // a row in the future would yield to any click
	}

	text := j.reading.reader.config.Text
	if text.Users {
		row.Texts[ids.Users] = cmp.Or(source.NewIDs[ids.Users], texts[int64(row.Edge.User)])
	}
	if text.Items {
		row.Texts[ids.Items] = cmp.Or(source.NewIDs[ids.Items], texts[int64(row.Edge.Item.ID)])
	}
	return row
}

func (j *judge) describe(mismatch Mismatch, source edgeRow, e evidence, row replay) Difference {
	reader := j.reading.reader
	d := Difference{
		Mismatch: mismatch,
		User:     reader.idText(ids.Users, int64(row.Edge.User), row.Texts),
		ItemType: reader.types.Name(row.Edge.Item.Type),
		Item:     reader.idText(ids.Items, int64(row.Edge.Item.ID), row.Texts),
		Counter:  reader.types.Counters.Name(row.Edge.Counter),
	}
	if source.Liked {
		d.SourceTime = knownTime(time.UnixMicro(source.LikedAt))
	}
	if e.stored.Liked {
		d.StoredTime = knownTime(e.stored.LikedAt)
	}
	return d
}
