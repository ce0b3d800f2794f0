package writepath

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/sharding/shard"
)

// Config holds the limits of the three batchers, and the event retention.
type Config struct {
	Issue  batch.Config
	Replay batch.Config
	Tally  batch.Config
	// Width decides how many of Issue's lanes are in use. If it is nil, all are.
	Width batch.Width
	// Retention is how long event ids are kept for deduplication. It must be positive. It must also exceed the
	// longest time by which a retry, the spool or mirroring can delay a duplicate.
	Retention time.Duration
	// Spread lets a hot item use all write queues (lanes) when it saturates its own. This helps if the store runs
	// transactions concurrently.
	Spread bool
}

// LaneTime is the time of a transaction for which a [batch.TimedWidth] should add a lane.
const LaneTime = 5 * time.Millisecond

// The kinds of transactions.
const (
	Write  = "write"
	Replay = "replay"
	Add    = "add"
)

// Hooks are optional callbacks for metrics.
type Hooks struct {
	// Flushed is called after every transaction, with its kind and its number of mutations.
	Flushed func(kind string, n int, took time.Duration, err error)
	// Waited is called for each transaction in which an Apply call took part. It receives the call's context and
	// the time at which the call was queued.
	Waited func(ctx context.Context, kind string, queued time.Time, f batch.Flight)
	// Forgot is called after n expired event ids were deleted.
	Forgot func(n int, took time.Duration, err error)
	// Wrote is called after each committed transaction of the kind Write. It receives the writes, one per edge and
	// in key order, and their results. Calls for one lane are sequential. The slices are reused after it returns.
	Wrote func(lane int, writes []store.Write, written []store.Written)
	// Answered is called with the mutations and results of each committed transaction, except replays. The slices are
	// reused after it returns.
	Answered func(ms []likes.Mutation, results []likes.Result)
}

// Path is the write path of one instance.
type Path struct {
	store Store
	clock *clock.Clock
	now   func() time.Time // clock.Time, allocated once
	hooks Hooks

	issues, replays, adds *batch.Batcher[likes.Mutation, likes.Result]
	issueFolders          []fold.Folder // one per lane
	replayFolders         []fold.Folder
	tallyFolders          []fold.Tally
	issueLanes            *lanes
	scratch               sync.Pool // of *scratch

	stopForgetting context.CancelFunc
	forgetting     sync.WaitGroup
}

// Start returns a write path that runs until Close. The caller must close the store.
func Start(db Store, clk *clock.Clock, cfg Config, hooks Hooks) (*Path, error) {
	for _, c := range []batch.Config{cfg.Issue, cfg.Replay, cfg.Tally} {
		if err := c.Validate(); err != nil {
			return nil, err
		}
	}
	if cfg.Retention <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "retention is %v, want more than 0", cfg.Retention)
	}
	if cfg.Width == nil {
		cfg.Width = batch.FixedWidth(cfg.Issue.Lanes)
	}

	p := &Path{
		store: db, clock: clk, now: clk.Time, hooks: hooks,
		issueFolders: make([]fold.Folder, cfg.Issue.Lanes), replayFolders: make([]fold.Folder, cfg.Replay.Lanes),
		tallyFolders: make([]fold.Tally, cfg.Tally.Lanes),
		issueLanes:   newLanes(cfg.Issue.Lanes, cfg.Width, cfg.Issue.MaxBatch, cfg.Spread),
	}
	p.scratch.New = func() any { return new(scratch) }

	cfg.Issue.Check = admission.Abandoned
	for _, b := range []struct {
		kind    string
		batcher **batch.Batcher[likes.Mutation, likes.Result]
		cfg     batch.Config
		flush   batch.FlushFunc[likes.Mutation, likes.Result]
	}{
		{Write, &p.issues, cfg.Issue, p.issue}, {Replay, &p.replays, cfg.Replay, p.replay}, {Add, &p.adds, cfg.Tally, p.add},
	} {
		if hooks.Waited != nil {
			b.cfg.Observe = func(ctx context.Context, queued time.Time, f batch.Flight) { hooks.Waited(ctx, b.kind, queued, f) }
		}
		var err error
		if *b.batcher, err = batch.Start(b.cfg, b.flush); err != nil {
			return nil, err // cannot happen after the validation above
		}
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // background work, which Close cancels
	p.stopForgetting = stop
	p.forgetting.Go(func() { Forget(ctx, p.store, clk, cfg.Retention, hooks.Forgot) })
	return p, nil
}

// Close refuses new mutations and returns when all accepted ones are durable,
// or when the context ends.
func (p *Path) Close(ctx context.Context) error {
	p.stopForgetting()
	err := errors.Join(p.issues.Close(ctx), p.replays.Close(ctx), p.adds.Close(ctx))
	p.forgetting.Wait()
	return err
}

// Queued returns the number of mutations that are waiting for a transaction.
func (p *Path) Queued() int { return p.issues.Queued() + p.replays.Queued() + p.adds.Queued() }

// scratch holds the reusable buffers of one Apply.
type scratch struct {
	ops     []likes.Mutation
	at      []int // for each element of ops, its index in the argument of Apply
	lanes   []int
	spread  []*likes.Item // see lanes.snapshot
	answers []batch.Answer[likes.Result]
}

// Apply behaves like [likes.Service.Apply].
func (p *Path) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	if err := likes.CheckApply(len(ms)); err != nil {
		for i := range out {
			out[i].Err = err
		}
		return out
	}
	sc := p.scratch.Get().(*scratch) //nolint:forcetypeassert // the pool holds nothing else
	sc.spread = p.issueLanes.snapshot(sc.spread[:0])
	for from := 0; from < len(ms); {
		from = p.applyRun(ctx, sc, ms, from, out)
	}
	p.scratch.Put(sc)
	return out
}

// applyRun applies ms[from] and the mutations of the same kind that directly follow it. It returns the index of
// the next mutation. Applying one such run at a time preserves the order in a call that mixes kinds.
func (p *Path) applyRun(ctx context.Context, sc *scratch, ms []likes.Mutation, from int, out []likes.Result) int {
	kind := kindOf(&ms[from])
	batcher, lanes := p.issues, 0
	switch kind {
	case Replay:
		batcher, lanes = p.replays, len(p.replayFolders)
	case Add:
		batcher, lanes = p.adds, len(p.tallyFolders)
	}

	// Collect the run's valid mutations, and choose a lane for each.
	sc.ops, sc.at, sc.lanes = sc.ops[:0], sc.at[:0], sc.lanes[:0]
	end := from
	for ; end < len(ms) && kindOf(&ms[end]) == kind; end++ {
		if err := ms[end].Validate(); err != nil {
			out[end].Err = err
			continue
		}
		sc.ops = append(sc.ops, ms[end])
		sc.at = append(sc.at, end)
		e := &ms[end].Edge
		if kind == Write {
			sc.lanes = append(sc.lanes, p.issueLanes.of(e, sc.spread))
		} else {
			sc.lanes = append(sc.lanes, shard.Lane(e.Item, lanes))
		}
	}

	if cap(sc.answers) < len(sc.ops) {
		sc.answers = make([]batch.Answer[likes.Result], len(sc.ops))
	}
	sc.answers = sc.answers[:len(sc.ops)]
	batcher.Do(ctx, sc.ops, sc.lanes, sc.answers)

	for i, a := range sc.answers {
		if a.Err != nil {
			out[sc.at[i]] = likes.Result{Err: a.Err}
		} else {
			out[sc.at[i]] = a.Res
		}
	}
	return end
}

// kindOf returns the kind of transaction that performs a mutation.
func kindOf(m *likes.Mutation) string {
	switch {
	case m.Op == likes.Add:
		return Add
	case m.Fixed != 0:
		return Replay
	default:
		return Write
	}
}

func (p *Path) issue(ctx context.Context, lane int, ms []likes.Mutation, out []likes.Result) error {
	f := &p.issueFolders[lane]
	p.issueLanes.wrote(lane, ms)
	writes := f.Issue(ms, p.clock.Now)
	written := f.Written()
	began := time.Now()
	if err := p.commit(ctx, store.Commit{Writes: writes, Now: p.now}, written, len(ms)); err != nil {
		return err
	}
	p.issueLanes.width.Observe(time.Since(began))

	var hold time.Duration
	for i := range written {
		hold = max(hold, written[i].Hold)
		if written[i].Superseded { // the hook gets the edge's real state
			writes[i].Liked = written[i].Was
		}
	}
	if hold > 0 {
		p.issues.Hold(lane, hold)
	}
	if p.hooks.Wrote != nil {
		p.hooks.Wrote(lane, writes, written)
	}
	f.Issued(ms, written, p.clock.Time(), out)
	p.answered(ms, out)
	return nil
}

func (p *Path) replay(ctx context.Context, lane int, ms []likes.Mutation, out []likes.Result) error {
	f := &p.replayFolders[lane]
	writes := f.Replay(ms)
	written := f.Written()
	if err := p.commit(ctx, store.Commit{Replay: true, Writes: writes}, written, len(ms)); err != nil {
		return err
	}
	f.Replayed(ms, written, out)
	return nil
}

func (p *Path) commit(ctx context.Context, c store.Commit, written []store.Written, mutations int) error {
	kind := Write
	if c.Replay {
		kind = Replay
	}
	began := time.Now()
	err := commit(ctx, p.store, c, written)
	if Refused(err, len(c.Writes)) {
		err = nil
		Apart(c.Writes, written, func(ws []store.Write, out []store.Written) error {
			tx := c
			tx.Writes = ws
			return commit(ctx, p.store, tx, out)
		}, func(err error) store.Written { return store.Written{Err: err} })
	}
	p.flushed(kind, mutations, began, err)
	return err
}

func (p *Path) flushed(kind string, n int, began time.Time, err error) {
	if p.hooks.Flushed != nil {
		p.hooks.Flushed(kind, n, time.Since(began), err)
	}
}

func (p *Path) answered(ms []likes.Mutation, out []likes.Result) {
	if p.hooks.Answered != nil {
		p.hooks.Answered(ms, out)
	}
}
