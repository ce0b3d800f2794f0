package backup

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
)

// laterVotes is a section of a version 2 file. It holds the votes that were logged while the edges were being scanned; see
// [Votes]. Its rows are restored as edges.
var laterVotes = &tables.Table{Name: "later_votes", Keys: tables.Edges.Keys, Columns: tables.Edges.Columns}

// Votes provides what a backup needs to keep votes consistent. A vote is a reaction in an exclusive group of counters, in
// which a user may choose only one counter.
//
// From tier 4 on, the edges are scanned without a snapshot. If a user changes a vote during the scan, the scan may find
// the vote in both counters or in neither. To correct this, the backup adds the votes that were logged during the scan.
type Votes struct {
	Groups writerules.Groups
	Log    store.Log
	// Flush returns an offset for each partition. All records below that offset have reached the edge store.
	Flush func(context.Context) ([]int64, error)
}

var errVotesExpired = errors.New("the log no longer has the votes that were cast during the backup; " +
	"back up with the databases' own tools instead (docs/backup.md), or raise the log's retention")

// writeRegisters writes the edges from the edge store, and then the votes that were logged while the edges were read.
func (s Source) writeRegisters(ctx context.Context, e *encoder) (err error) {
	var from []int64
	if len(s.Votes.Groups) > 0 {
		if from, err = s.Votes.Flush(ctx); err != nil {
			return err
		}
	}
	if err := e.section(ctx, tables.Edges, s.walkRegisters); err != nil || from == nil {
		return err
	}
	return e.section(ctx, laterVotes, func(ctx context.Context, _ *tables.Table, f func([]tables.Row) error) error {
		return s.walkVotes(ctx, from, f)
	})
}

func (s Source) walkVotes(ctx context.Context, from []int64, f func([]tables.Row) error) error {
	ends, err := s.Votes.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	var page []store.SlotEdge
	flush := func() error {
		votes, err := s.withoutErased(ctx, page)
		if page = nil; err != nil || len(votes) == 0 {
			return err
		}
		return f(tables.Map(votes, tables.EdgeRow))
	}
	for p, bounds := range ends {
		if from[p] < bounds.First {
			return errVotesExpired
		}
		err := mirror.Scan(ctx, s.Votes.Log, p, from[p], bounds.End, func(r store.Record) error {
			if page = s.Votes.appendEdges(page, r); len(page) < tables.Page {
				return nil
			}
			return flush()
		})
		if err != nil {
			return err
		}
	}
	return flush()
}

// appendEdges appends the vote in r, if any, to page. A vote cancels the user's other votes in the same exclusive group,
// so appendEdges also appends tombstones for those votes. The log has its own records for the cancellations, but they may
// come after the last offset that the backup reads.
func (v Votes) appendEdges(page []store.SlotEdge, r store.Record) []store.SlotEdge {
	m, err := logrecord.Parse(r.Value)
	// A malformed record can be skipped, because the aggregators dead-letter it.
	if err != nil || m.Fixed <= 1 || len(v.Groups[m.Edge.Counter]) == 0 {
		return page
	}
	register, _ := likes.Register{}.Replay(m.Op == likes.Set, m.Fixed, m.LikedAt)
	page = append(page, store.SlotEdge{Edge: m.Edge, Register: register})
	for _, rival := range v.Groups[m.Edge.Counter] {
		if m.Edge.Counter = rival; register.Liked {
			page = append(page, store.SlotEdge{Edge: m.Edge, Register: likes.Register{Clock: m.Fixed - 1}})
		}
	}
	return page
}

// withoutErased drops the votes of erased users, which the log has but the aggregators skip.
func (s Source) withoutErased(ctx context.Context, votes []store.SlotEdge) ([]store.SlotEdge, error) {
	key, err := s.Databases[0].HashKey(ctx)
	if err != nil || len(votes) == 0 {
		return nil, err
	}
	erasureOf := func(v store.SlotEdge) tables.Row { hash := key.Hash(v.User); return tables.Row{Bytes: string(hash[:])} }
	keys := tables.Map(votes, erasureOf)
	slices.SortFunc(keys, tables.Erasures.Compare)
	erased, err := s.Databases[0].Get(ctx, tables.Erasures, slices.Compact(keys))
	slices.SortFunc(erased, tables.Erasures.Compare)
	return slices.DeleteFunc(votes, func(v store.SlotEdge) bool {
		_, found := slices.BinarySearchFunc(erased, erasureOf(v), tables.Erasures.Compare)
		return found
	}), err
}
