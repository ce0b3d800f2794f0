package edgefilter

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
)

// Source is what a filter is built from.
type Source struct {
	Log       store.Log
	Registers store.Registers
	Ledger    interface {
		// Flush returns offsets below which the registers have every record.
		Flush(ctx context.Context) ([]int64, error)
		EstimateEdges(ctx context.Context, c likes.Counter) (int64, error)
	}
}

const (
	// lookEvery is the time between two checks where the log ends, and of whether the filter is full.
	lookEvery = lately / 4
	// retryEvery is the pause after a failure.
	retryEvery = time.Second
	// scanPage is how many registers one query of a build reads.
	scanPage = 5000
)

// Run builds the filter and feeds it until the context ends. When it is full, one of twice the
// size is built while the old one goes on answering.
func (f *Filter) Run(ctx context.Context, s Source, log *slog.Logger) {
	stopOld := func() {}
	defer func() { stopOld() }()
	var keys int64
	for failed := false; ctx.Err() == nil; {
		began := time.Now()
		g, feeding, stop, err := f.build(ctx, s, keys)
		if err != nil {
			if !failed && ctx.Err() == nil {
				log.Warn("could not build the edge filter; will retry, and reads go to the edge store meanwhile", "error", err)
			}
			failed = true
			_ = retry.Sleep(ctx, retryEvery)
			continue
		}
		f.now.Store(g)
		stopOld()
		stopOld, failed = stop, false
		log.Debug("edge filter built", "edges", g.keys.Load(), "capacity", g.capacity, "took", time.Since(began))
		for (g.keys.Load() < g.capacity || g.capacity >= f.mostKeys()) && retry.Sleep(feeding, lookEvery) == nil {
			continue
		}
		if feeding.Err() != nil && ctx.Err() == nil {
			f.now.Store(nil)
			log.Warn("the edge filter has missed records of the log and is built again", "error", context.Cause(feeding))
		}
		keys = g.keys.Load()
	}
}

// build returns a generation with room for twice so many keys, or twice what is estimated. It is fed
// until stop is called or, with the cause, feeding ends.
func (f *Filter) build(ctx context.Context, s Source, keys int64) (g *generation, feeding context.Context, stop func(), err error) {
	estimate, err := s.Ledger.EstimateEdges(ctx, 0)
	if err != nil {
		return nil, nil, nil, err
	}
	offsets, err := s.Ledger.Flush(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	g = f.newGeneration(2*max(keys, int64(float64(estimate)*f.cfg.Users.Share())), offsets)
	ctx, cancel := context.WithCancel(ctx)
	feeders, feeding := errgroup.WithContext(ctx)
	stop = func() { cancel(); _ = feeders.Wait() }
	for p := range offsets {
		feeders.Go(func() error { return f.tail(feeding, g, s.Log, p) })
	}
	feeders.Go(func() error { g.watchEnds(feeding, s.Log); return nil })
	for cursor, first := []byte(nil), true; first || cursor != nil; first = false {
		var rs []store.SlotEdge
		var next []byte
		if err := retry.Do(feeding, func() (err error) { rs, next, err = s.Registers.Scan(feeding, cursor, scanPage); return err }); err != nil {
			stop()
			return nil, nil, nil, err
		}
		for _, r := range rs {
			f.add(g, r.Edge)
		}
		cursor = next
	}
	return g, feeding, stop, nil
}

// tail adds the records of a partition until the context ends, or the log no longer has the next.
func (f *Filter) tail(ctx context.Context, g *generation, log store.Log, p int) error {
	for {
		r, err := log.Read(ctx, p, g.upTo[p].Load())
		for err == nil {
			var rs []store.Record
			rs, _, err = r.Next(ctx)
			for i := range rs {
				if e, err := event.Parse(rs[i].Value); err == nil { // what cannot be read is never applied
					f.add(g, e.Edge)
				}
				g.upTo[p].Store(rs[i].Offset + 1)
			}
			if err = cmp.Or(ctx.Err(), err); err != nil {
				_ = r.Close() // nothing was written
			}
		}
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
			return err
		}
		if err := retry.Sleep(ctx, retryEvery); err != nil {
			return err
		}
	}
}

// watchEnds notes when each partition was last read to its end. Under load the reader is never at
// the newest end, so the one before counts too.
func (g *generation) watchEnds(ctx context.Context, log store.Log) {
	type look struct {
		at   time.Duration
		ends []store.LogBounds
	}
	for last := (look{}); ctx.Err() == nil; _ = retry.Sleep(ctx, lookEvery) {
		now := look{at: time.Since(g.began)}
		now.ends, _ = log.Bounds(ctx) // without them the filter grows old, and says "maybe"
		for _, l := range []look{last, now} {
			for p, b := range l.ends {
				if g.upTo[p].Load() >= b.End {
					g.caughtUp[p].Store(int64(l.at))
				}
			}
		}
		last = now
	}
}
