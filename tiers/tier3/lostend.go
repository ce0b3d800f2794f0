package tier3

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// lookBack is the number of log records that resumeOffset checks in each step. A striped log uses smaller steps, of
// max(lookBack/stripes, minLookBack) records, because each of its checks costs two reads of the edge store.
const lookBack, minLookBack = 512, 32

// maxLookups is the number of partitions that are compared with a database at once. A starting aggregator checks all of
// its partitions, which would otherwise overload a slow store.
const maxLookups = 4

// maxEmptySteps stops resumeOffset after this many consecutive steps that find no record for this database.
const maxEmptySteps = 64

// resumeOffset returns the offset from which to apply a partition again after the log or the database has lost data.
// Resuming at the end of a truncated log could skip records, because instances may have appended more since the
// truncation.
//
// It reads the log backwards, one batch at a time, until it finds a batch that the database has applied completely. A
// single applied record is not enough, since it may be a duplicate that was appended later from a spool. Batches that
// contain only records for other databases are ignored.
func (p *applier) resumeOffset(ctx context.Context, of *shard.Set, partition int, next int64, log store.LogBounds) (int64, error) {
	first := min(log.End, next)
	for to, empty := first, 0; to > log.First && empty < maxEmptySteps; {
		from := max(to-int64(max(lookBack/max(1, p.layout.Stripes), minLookBack)), log.First)
		missing, own, err := p.missing(ctx, of, partition, from, to)
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) { // the log was truncated again, at either end
			log = gone.LogBounds
			first = min(log.End, next)
			to = first
			continue
		}
		switch {
		case err != nil:
			return first, err
		case !own:
			empty++
		case missing == to:
			return first, nil
		default:
			first, empty = missing, 0
		}
		to = from
	}
	return first, nil
}

// replaced reports whether the log was truncated and has since grown past the applied offset again. Offsets cannot show
// this, so replaced checks that the database has the records just below that offset. The check is needed only when a
// process first reads a partition. After that, the log reader notices a truncation itself.
func (in *intake) replaced(ctx context.Context) bool {
	next := in.at()
	if next == 0 || in.p.truncationChecked(in.partition, false) {
		return false
	}
	for wait := newPause(); ; {
		bounds, err := in.p.backs.reachableBounds(ctx)
		if err == nil && unanswered(bounds[in.partition]) {
			err = likes.Errorf(likes.ErrUnavailable, "the leader of partition %d does not answer", in.partition)
		}
		if err == nil {
			log, to := bounds[in.partition], next
			if next <= log.End { // otherwise the reader reports the truncation
				to, err = in.p.resumeOffset(ctx, &in.owned.home, in.partition, next, log)
			}
			if err == nil && to < next {
				gone := &store.OutOfLogError{Partition: in.partition, From: next, LogBounds: store.LogBounds{First: log.First, End: to}}
				// A rollback reopens a tier whose edges were deleted when it was retired. Its log has lost nothing.
				if standby := in.p.backs.Standby; standby == nil || !standby() {
					in.p.hooks.outOfLog(in.p.n, gone)
				}
				in.lose(gone)
			}
			if err == nil {
				in.p.truncationChecked(in.partition, true)
				return to < next
			}
		}
		in.p.hooks.readFailed(in.p.n, in.partition, err)
		if retry.Sleep(ctx, wait.Next()) != nil {
			return true
		}
	}
}

// truncationChecked reports whether a partition was already checked for truncation. If the second argument is true, it
// also marks the partition as checked.
func (p *applier) truncationChecked(partition int, now bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.looked[partition]
	p.looked[partition] = was || now
	return was
}

// missing returns the offset of the first unapplied record in [from, to), or the end of that range if there is none. The
// own result reports whether any record in the range belongs to the given slots or is too old to be reapplied.
func (p *applier) missing(ctx context.Context, of *shard.Set, partition int, from, to int64) (first int64, own bool, err error) {
	// The database may have deleted the ids of older events, so reapplying those events could count them twice.
	old := p.backs.Clock.Time().Add(-p.cfg.Remembered / 10 * 9)
	var edges, events []held
	err = p.each(ctx, partition, from, to, func(r *store.Record) {
		e, mine, _ := p.decode(of, partition, r)
		m := e.Mutation
		own = own || mine || r.Time.Before(old)
		switch {
		case !mine, r.Time.Before(old):
		case m.Op == likes.Add:
			events = append(events, held{Mutation: m, offset: r.Offset})
		default:
			edges = append(edges, held{Mutation: m, offset: r.Offset})
		}
	})
	if err != nil {
		return 0, false, err
	}

	firstEdge, err := p.firstMissingEdge(ctx, partition, edges, to)
	if err != nil {
		return 0, false, err
	}
	firstEvent, err := p.firstMissingEvent(ctx, partition, events, to)
	if err != nil {
		return 0, false, err
	}
	return min(firstEdge, firstEvent), own, nil
}

// firstMissingEdge returns the offset of the first like or unlike that the database lacks, or end if it has them all.
func (p *applier) firstMissingEdge(ctx context.Context, partition int, records []held, end int64) (int64, error) {
	edges := make([]likes.Edge, len(records))
	for i := range records {
		edges[i] = records[i].Edge
	}
	parts := slices.Repeat([]int{partition}, len(records))
	stored := make([]store.EdgeAt, len(records))
	err := p.lookUp(ctx, len(edges), func(ctx context.Context, i, j int) error {
		return p.db.EdgesAt(ctx, p.topic, edges[i:j], parts[i:j], stored[i:j])
	})
	if err != nil {
		return 0, err
	}

	first := end
	for i, r := range records {
		if _, newer := stored[i].Replay(r.Op == likes.Set, r.Fixed, r.LikedAt); newer && !stored[i].Erased {
			first = min(first, r.offset)
		}
	}
	return first, nil
}

// firstMissingEvent returns the offset of the first view or share that the database lacks, or end if it has them all.
func (p *applier) firstMissingEvent(ctx context.Context, partition int, records []held, end int64) (int64, error) {
	adds := make([]store.Add, len(records))
	for i := range records {
		adds[i] = store.Add{Key: store.KeyOf(records[i].Edge), Event: records[i].Event}
	}
	parts := slices.Repeat([]int{partition}, len(records))
	stored := make([]store.EventAt, len(records))
	err := p.lookUp(ctx, len(adds), func(ctx context.Context, i, j int) error {
		return p.db.EventsAt(ctx, p.topic, adds[i:j], parts[i:j], stored[i:j])
	})
	if err != nil {
		return 0, err
	}

	first := end
	for i, r := range records {
		if !stored[i].Known {
			first = min(first, r.offset)
		}
	}
	return first, nil
}

// lookUp calls query for consecutive ranges [i, j) of n records. After a timeout it keeps the results so far and
// continues with smaller ranges, since a slow store would time out on the same query again.
func (p *applier) lookUp(ctx context.Context, n int, query func(ctx context.Context, i, j int) error) error {
	if n == 0 {
		return nil
	}
	select {
	case p.lookups <- struct{}{}:
		defer func() { <-p.lookups }()
	case <-ctx.Done():
		return ctx.Err()
	}
	most, began := p.lookupSize.Load(), time.Now()
	for i := 0; i < n; {
		j := min(i+int(p.lookupSize.Load()), n)
		switch err := p.breaker.Do(ctx, func(ctx context.Context) error { return query(ctx, i, j) }); {
		case err == nil:
			i = j
		case j-i == 1 || !retry.Temporary(err) || breaker.Refused(err) || ctx.Err() != nil:
			return err
		default:
			p.lookupSize.Store(int64(max((j-i)/4, 1)))
		}
	}
	p.lookupSize.CompareAndSwap(most, int64(min(grown(int(most), time.Since(began)), lookBack))) // unless a query has failed
	return nil
}

// grown returns the new limit on a query's size after a success. The limit normally doubles. After a slow query it grows
// only slightly, because one of twice the size would probably time out and waste the store's work.
func grown(most int, took time.Duration) int {
	if took > time.Second {
		return most + 1 + most/16
	}
	return 2 * most
}

// each reads the records in a half-open offset range.
func (p *applier) each(ctx context.Context, partition int, from, to int64, do func(*store.Record)) error {
	reader, err := p.backs.Log.Read(ctx, partition, from)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // closing a reader cannot lose data
	for from < to {
		rs, end, err := reader.Next(ctx)
		switch {
		case err != nil:
			return err
		case len(rs) == 0 && end < to:
			return likes.Errorf(likes.ErrUnavailable, "partition %d of the log does not give its records from %d on", partition, from)
		case len(rs) == 0: // the remaining offsets have no records
			return nil
		}
		for i := range rs {
			if rs[i].Offset < to {
				do(&rs[i])
			}
		}
		from = rs[len(rs)-1].Offset + 1
	}
	return nil
}
