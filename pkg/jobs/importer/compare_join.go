package importer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

// join merges the sorted source with a scan of the store.
type join struct {
	*Comparison
	found     *Differences
	addRepair func(edgeRow) error

	// current is the state that the source gives its next edge, and ahead the first row after that edge.
	current, ahead       edgeRow
	hasCurrent, hasAhead bool
	// suspects are the source's states of edges that seemed to differ. An edge without a row is an unlike without a clock.
	suspects []edgeRow
	settled  bool
}

func (j *join) run(ctx context.Context) error {
	j.ahead, j.hasAhead = <-j.source.rows
	if err := j.advance(); err != nil {
		return err
	}

	for _, s := range j.sortedScopes() {
		err := store.ScanEdges(ctx, j.store, s.counter, s.itemType, func(page []likes.Member) error { return j.mergePage(ctx, page) })
		if err != nil {
			return err
		}
	}

	for j.hasCurrent {
		if err := j.passUnmatched(ctx); err != nil {
			return err
		}
	}
	return j.judgeSuspects(ctx)
}

// advance folds the rows of the source's next edge into j.current. Of each origin, the last row counts.
func (j *join) advance() error {
	j.current = edgeRow{edge: j.ahead.edge}
	j.hasCurrent = j.hasAhead
	for j.hasAhead && j.ahead.edge == j.current.edge {
		row := j.ahead
		j.ahead, j.hasAhead = <-j.source.rows
		isLast := !j.hasAhead || j.ahead.edge != row.edge || j.ahead.origin != row.origin
		if isLast && !j.current.liked {
			j.current = row
		}
	}
	if j.hasAhead {
		return nil
	}
	return j.source.err()
}

func (j *join) mergePage(ctx context.Context, page []likes.Member) error {
	for _, stored := range page {
		for j.hasCurrent && j.current.edge.Compare(stored.Edge) < 0 {
			if err := j.passUnmatched(ctx); err != nil {
				return err
			}
		}

		inSource := edgeRow{edge: stored.Edge}
		if j.hasCurrent && j.current.edge == stored.Edge {
			inSource = j.current
			if err := j.advance(); err != nil {
				return err
			}
		}
		if inSource.liked {
			j.found.Equal++
		} else if err := j.suspect(ctx, inSource); err != nil {
			return err
		}
	}
	j.done.Add(int64(len(page)))
	return nil
}

// passUnmatched moves past an edge of the source that the scan has not found liked.
func (j *join) passUnmatched(ctx context.Context) error {
	if j.current.liked {
		j.done.Add(1)
		if err := j.suspect(ctx, j.current); err != nil {
			return err
		}
	}
	return j.advance()
}

func (j *join) suspect(ctx context.Context, inSource edgeRow) error {
	j.suspects = append(j.suspects, inSource)
	if len(j.suspects) < likes.MaxApply {
		return nil
	}
	return j.judgeSuspects(ctx)
}

// judgeSuspects reads the suspects again, each with its rivals.
func (j *join) judgeSuspects(ctx context.Context) error {
	if len(j.suspects) == 0 {
		return nil
	}
	if err := j.settle(ctx); err != nil {
		return err
	}

	groups := j.work.reader.config.Groups
	var edges []likes.Edge
	for _, s := range j.suspects {
		edges = append(edges, s.edge)
		for _, rival := range groups[s.edge.Counter] {
			edges = append(edges, likes.Edge{Counter: rival, Item: s.edge.Item, User: s.edge.User})
		}
	}
	var stored []store.EdgeAt
	err := inParts(ctx, &j.work.edgesSize, j.work.config.CallTimeout, edges, func(ctx context.Context, part []likes.Edge) error {
		found, err := j.storedEdges(ctx, part)
		stored = append(stored, found...)
		return err
	})
	if err != nil {
		return err
	}

	for _, s := range j.suspects {
		group := stored[:1+len(groups[s.edge.Counter])]
		stored = stored[len(group):]
		if err := j.judge(s, group); err != nil {
			return err
		}
	}
	j.suspects = j.suspects[:0]
	return nil
}

// storedEdges is [store.Inspector.StoredEdges] for any number of edges.
func (j *join) storedEdges(ctx context.Context, edges []likes.Edge) (all []store.EdgeAt, _ error) {
	for some := range slices.Chunk(edges, likes.MaxApply) {
		found, err := j.store.StoredEdges(ctx, some)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// settle waits, once, until the store has the clicks that were in flight when the source was read.
func (j *join) settle(ctx context.Context) error {
	if j.settled {
		return nil
	}
	j.settled = true
	if err := retry.Sleep(ctx, time.Until(j.snapshot.Settled)); err != nil {
		return err
	}
	return j.store.Barrier(ctx)
}

// judge counts one suspect, and prepares its repair if it differs. The group has its stored edge and then those of its rivals.
func (j *join) judge(inSource edgeRow, group []store.EdgeAt) error {
	stored := group[0]
	latest := slices.MaxFunc(group, func(a, b store.EdgeAt) int { return cmp.Compare(a.Clock, b.Clock) }).Register
	isClick := writerules.ByRequest(latest)
	complete := clockOf(j.snapshot.Complete)
	// A row of the source is newer than any imported one with an earlier time, whenever it was read.
	isNewer := latest.Clock >= complete && (isClick || latest.Clock > inSource.clock)

	switch {
	case stored.Erased:
		if inSource.liked {
			j.found.Erased++
		}
		return nil
	case stored.Liked == inSource.liked:
		if inSource.liked {
			j.found.Equal++
		}
		return nil
	case isNewer:
		j.found.Newer++
		return nil
	case inSource.liked:
		j.found.OnlySource.add(inSource)
	default:
		j.found.OnlyStored.add(edgeRow{edge: inSource.edge, likedAt: stored.LikedAt.UnixMicro()})
	}

	switch {
	case isClick && !j.snapshot.Certain:
		j.found.Protected++
		return nil
	case inSource.liked:
		j.found.Likes++
	default:
		j.found.Unlikes++
	}
	return j.addRepair(repairOf(inSource, latest.Clock, complete))
}
