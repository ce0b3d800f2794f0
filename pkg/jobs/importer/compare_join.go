package importer

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// join matches the sorted source with a scan of the store.
type join struct {
	*Comparison
	// sourceLikes gets every like of the source, matched or not.
	sourceLikes *spool[edgeRow]
	equal       int64

	// current is the source's last row for its next edge, and passed is the edge before it.
	current    edgeRow
	hasCurrent bool
	passed     likes.Edge
}

// run passes the stored likes that the source lacks to addSuspect.
func (j *join) run(ctx context.Context, addSuspect func(edgeRow) error) error {
	if err := j.advance(); err != nil {
		return err
	}

	matchPage := func(page []likes.Member) error {
		for _, stored := range page {
			if err := j.match(stored, addSuspect); err != nil {
				return err
			}
		}
		j.done.Add(int64(len(page)))
		return nil
	}
	for _, s := range j.sortedScopes() {
		if err := store.ScanEdges(ctx, j.store, s.counter, s.itemType, matchPage); err != nil {
			return err
		}
	}

	for j.hasCurrent {
		if err := j.advance(); err != nil {
			return err
		}
	}
	return nil
}

func (j *join) match(stored likes.Member, addSuspect func(edgeRow) error) error {
	for j.hasCurrent && j.current.Edge.Compare(stored.Edge) < 0 {
		if err := j.advance(); err != nil {
			return err
		}
	}

	hasRow := j.hasCurrent && j.current.Edge == stored.Edge
	if hasRow && j.current.Liked {
		j.current.Scanned = true
		j.current.Matched = !j.hasOtherTime(j.current, stored.LikedAt)
		if j.current.Matched {
			j.equal++
		}
		return nil
	}

	suspect := edgeRow{Edge: stored.Edge, Scanned: true}
	if hasRow {
		suspect.Clock = j.current.Clock
	}
	suspect.ItemAbsent = !sameCount(stored.Edge, j.passed) && !sameCount(stored.Edge, j.current.Edge)
	return addSuspect(suspect)
}

// advance moves on to the source's next edge.
func (j *join) advance() (err error) {
	if j.hasCurrent && j.current.Liked {
		if err := j.sourceLikes.add(j.current); err != nil {
			return err
		}
	}

	j.passed = j.current.Edge
	j.current, j.hasCurrent, err = j.source.nextEdge(func(_, later edgeRow) edgeRow { return later })
	return err
}

func sameCount(a, b likes.Edge) bool { return store.KeyOf(a) == store.KeyOf(b) }
