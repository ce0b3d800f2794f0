package fromlog

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
)

// pass holds the state for comparing one log partition with the databases.
type pass struct {
	*Walk
	*span
	ops    [][]op // records of the current offset range, indexed by database
	listed map[likes.Edge]struct{}

	edgeOps, tallies []likes.Mutation
	folder           fold.Folder
	tally            fold.Tally
	edges            []likes.Edge
	partitions       []int // the partition number, repeated because queries take a number for each edge or event
	at               []store.EdgeAt
	events           []store.EventAt
}

// step compares the log records at offsets [from, to) with the databases.
func (p *pass) step(ctx context.Context, from, to int64) error {
	if p.ops == nil {
		p.ops = make([][]op, len(p.Databases))
		p.partitions = slices.Repeat([]int{p.partition}, queryBatch)
		p.at = make([]store.EdgeAt, queryBatch)
		p.events = make([]store.EventAt, queryBatch)
	}
	if err := p.read(ctx, from, to); err != nil {
		return err
	}
	for c, ops := range p.ops {
		if len(ops) == 0 {
			continue
		}
		if err := p.database(ctx, c, ops); err != nil {
			return err
		}
	}
	return nil
}

// database compares log records with database c. It restores missing edges and
// events, and then checks the counters that the edges belong to.
func (p *pass) database(ctx context.Context, c int, ops []op) error {
	p.edgeOps = p.edgeOps[:0]
	p.tallies = p.tallies[:0]
	for i := range ops {
		if ops[i].Op == likes.Add {
			p.tallies = append(p.tallies, ops[i].Mutation)
		} else {
			p.edgeOps = append(p.edgeOps, ops[i].Mutation)
		}
	}

	writes := p.folder.Replay(p.edgeOps)
	lost, err := p.lostEdges(ctx, c, ops, writes)
	if err == nil {
		err = p.moved()
	}
	if err == nil {
		err = p.repairEdges(ctx, c, lost)
	}
	if err == nil {
		err = p.leftovers(ctx, c, ops, writes, lost)
	}
	if err != nil {
		return err
	}

	adds := p.tally.Fold(p.tallies, p.now())
	missing, err := p.lostEvents(ctx, c, ops, adds)
	if err == nil {
		err = p.moved()
	}
	if err == nil {
		err = p.repairEvents(ctx, c, missing)
	}
	if err != nil {
		return err
	}

	return p.counters(ctx, c, writes)
}

// lostEdge is an edge whose state in the database is missing or older than its state in the log.
type lostEdge struct {
	store.Write
	offset int64
	stored likes.Register
}

// lostEdges returns the edges whose newest log record is not reflected in database c.
func (p *pass) lostEdges(ctx context.Context, c int, ops []op, writes []store.Write) (lost []lostEdge, err error) {
	var places map[likes.Edge]int64
	offsetOf := func(w store.Write) int64 {
		if places == nil {
			places = edgePlaces(ops, writes)
		}
		return places[w.Edge]
	}
	for some := range slices.Chunk(writes, queryBatch) {
		p.edges = p.edges[:0]
		for i := range some {
			p.edges = append(p.edges, some[i].Edge)
		}
		err := retry.Do(ctx, func() error {
			return p.Databases[c].EdgesAt(ctx, p.Topic, p.edges, p.partitions[:len(some)], p.at[:len(some)])
		})
		if err != nil {
			return nil, err
		}
		if err := p.checkIDs(ctx, some); err != nil {
			return nil, err
		}
		erased := 0
		for i := range some {
			w, e := some[i], &p.at[i]
			if e.Erased {
				erased++
				continue
			}
			if _, missing := w.Over(e.Register, true); !missing {
				continue
			}
			// Skip the record if the database's applied offset was moved back during the scan, and no longer covers
			// the record. An aggregator will apply the record again.
			if offset := offsetOf(w); (p.Closed || offset < e.Count.Offset()) && p.list(w.Edge) {
				lost = append(lost, lostEdge{w, offset, e.Register})
			}
		}
		p.add(func(sum *Summary) { sum.Edges += int64(len(some)); sum.Erased += int64(erased) })
	}
	return lost, nil
}

// checkIDs counts the likes among writes that have no text id. It takes their stored state from p.at, and skips a write that
// a later one has replaced.
func (p *pass) checkIDs(ctx context.Context, writes []store.Write) error {
	var current []likes.Edge
	for i, w := range writes {
		if w.Liked && !p.at[i].Erased && w.Clock >= p.at[i].Clock {
			current = append(current, w.Edge)
		}
	}
	n, err := p.IDs.Among(ctx, current)
	p.add(func(sum *Summary) { sum.LostIDs += n })
	return err
}

// edgePlaces maps the edge of each write to the offset of the log record that the write came from.
func edgePlaces(ops []op, writes []store.Write) map[likes.Edge]int64 {
	places := make(map[likes.Edge]int64, len(writes))
	for i := range ops {
		o := &ops[i]
		if o.Op == likes.Add {
			continue
		}
		w, _ := slices.BinarySearchFunc(writes, o.Edge, func(w store.Write, e likes.Edge) int { return w.Edge.Compare(e) })
		if _, known := places[o.Edge]; !known && o.Fixed == writes[w].Clock && (o.Op == likes.Set) == writes[w].Liked {
			places[o.Edge] = o.offset
		}
	}
	return places
}

// list marks an edge as reported. It returns false if the edge was reported before.
func (p *pass) list(e likes.Edge) bool {
	if _, known := p.listed[e]; known {
		return false
	}
	if len(p.listed) < maxListed {
		p.listed[e] = struct{}{}
	}
	return true
}

// lostEvent is a logged event that is missing from the database.
type lostEvent struct {
	store.Add
	offset int64
}

// lostEvents returns the unexpired events that are missing from the database.
func (p *pass) lostEvents(ctx context.Context, c int, ops []op, adds []store.Add) (lost []lostEvent, err error) {
	if len(adds) == 0 {
		return nil, nil
	}

	// Find each event's first record in the log.
	type first struct {
		offset int64
		at     time.Time
	}
	firsts := make(map[store.Add]first, len(adds))
	for i := range ops {
		if o := &ops[i]; o.Op == likes.Add {
			a := store.Add{Key: store.KeyOf(o.Edge), Event: o.Event}
			if _, known := firsts[a]; !known {
				firsts[a] = first{o.offset, o.at}
			}
		}
	}

	for some := range slices.Chunk(adds, queryBatch) {
		err := retry.Do(ctx, func() error {
			return p.Databases[c].EventsAt(ctx, p.Topic, some, p.partitions[:len(some)], p.events[:len(some)])
		})
		if err != nil {
			return nil, err
		}

		forgotten := 0
		rememberedSince := p.now().Add(slack - p.config.Remembered)
		for i := range some {
			a := some[i]
			a.At = time.Time{}
			logged := firsts[a]
			stored := p.events[i]
			awaitsAggregator := !p.Closed && logged.offset >= stored.Next
			switch {
			case stored.Known, awaitsAggregator:
			case !logged.at.After(rememberedSince):
				forgotten++
			default:
				lost = append(lost, lostEvent{some[i], logged.offset})
			}
		}
		p.add(func(sum *Summary) {
			sum.Events += int64(len(some))
			sum.Forgotten += int64(forgotten)
		})
	}
	return lost, nil
}

// counters checks each counter that the writes affect against the number of its edges, and
// repairs it unless this is a dry run. It skips counters that the scan has already checked.
func (p *pass) counters(ctx context.Context, c int, writes []store.Write) error {
	var keys []store.Key
	p.mu.Lock()
	for i := range writes {
		k := store.KeyOf(writes[i].Edge)
		if i > 0 && len(keys) > 0 && keys[len(keys)-1] == k {
			continue
		}
		if _, known := p.compared[k]; known {
			continue
		}
		if len(p.compared) < maxCompared {
			p.compared[k] = struct{}{}
		}
		keys = append(keys, k)
	}
	p.mu.Unlock()

	for some := range slices.Chunk(keys, reconcile.MaxKeys/2) {
		config := reconcile.Config{Keys: some, DryRun: p.config.DryRun, PerSecond: reconcile.MaxPerSecond, MoreFollow: true}
		walk, err := reconcile.New(p.Databases[c], config, func(f reconcile.Found) error { return p.reportDifference(p.counter(c, f)) })
		if err != nil {
			return err
		}
		sum, err := walk.Run(ctx)
		p.add(func(all *Summary) {
			all.Counters += sum.Checked
			all.Busy += sum.Busy
		})
		if err != nil {
			return err
		}
	}
	return nil
}

var errDriftsAgain = errors.New("it differs again after three repairs: another program is changing counters or edges")

// counter converts a wrong count that package reconcile found into a Difference.
func (p *pass) counter(c int, f reconcile.Found) Difference {
	d := Difference{
		Kind: Counter, Database: c, Partition: p.partition, Offset: -1,
		Edge: likes.Edge{Counter: f.Counter, Item: f.Item}, Drift: f.Drift,
	}
	switch {
	case f.Repaired:
		d.State = Repaired
	case !p.config.DryRun:
		d.State, d.Err = Refused, errDriftsAgain
	}
	return d
}
