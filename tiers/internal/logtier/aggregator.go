package logtier

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

// AggregatorConfig bounds an aggregator.
type AggregatorConfig struct {
	// Member names this process among the aggregators. No two that run have one name.
	Member string
	// Life is how long a process that has died keeps its partitions from the others.
	// Leases are renewed four times as often, and twice a second at least.
	Life time.Duration
	// Lanes is how many windows a database has under way at once. Partitions are
	// divided among them.
	Lanes int
	// MaxEvents is the most events of a window.
	MaxEvents int
	// Remembered is how long the databases remember events of tallies.
	Remembered time.Duration
}

// Check returns ErrInvalid that names the field out of range.
func (c AggregatorConfig) Check() error {
	switch {
	case c.Member == "":
		return likes.Errorf(likes.ErrInvalid, "an aggregator has no name: leases could not be told apart")
	case c.Life < minLife || c.Life > maxLife:
		return likes.Errorf(likes.ErrInvalid, "leases of %v, want %v to %v", c.Life, minLife, maxLife)
	case c.Lanes < 1 || c.Lanes > shard.Slots:
		return likes.Errorf(likes.ErrInvalid, "%d lanes, want 1 to %d", c.Lanes, shard.Slots)
	case c.MaxEvents < 1 || c.MaxEvents > maxWindow:
		return likes.Errorf(likes.ErrInvalid, "windows of %d events, want 1 to %d", c.MaxEvents, maxWindow)
	case c.Remembered <= 0:
		return likes.Errorf(likes.ErrInvalid, "events are remembered for %v, want more than 0", c.Remembered)
	}
	return nil
}

const (
	minLife, maxLife = 100 * time.Millisecond, time.Minute
	// maxWindow keeps a transaction below about a second.
	maxWindow = 100_000
	// maxHeld is how many events of a partition are held decoded and wait for a window:
	// some 130 bytes each.
	maxHeld = 1024
	// chunk is how many records a reader decodes between two looks at the lock.
	chunk = 256
	// commitTimeout ends a window that gets no answer. A guard ends it sooner.
	commitTimeout = 10 * time.Second
	// closeTimeout ends the return of leases; without it they end by themselves.
	closeTimeout = 2 * time.Second
	// beatEvery is the least time between two signs of life of a busy lane: an eighth of
	// the age up to which they are believed.
	beatEvery = 250 * time.Millisecond
	// leaseEvery is the most time between two renewals, however long leases are: idle lanes
	// and the sweeper give signs of life when they are renewed.
	leaseEvery = 2 * beatEvery
	// retryFrom and retryMost are the pauses between tries of what failed.
	retryFrom, retryMost = 20 * time.Millisecond, time.Second
	// putKeys is how many cells are read or written at a time: far below a cache's
	// timeout.
	putKeys = 512
	// maxUnpublished is how many counters of a partition may wait for a cache that is
	// away. They are in every window's transaction; beyond it the epoch is raised
	// instead, which makes every cell of the database one of a history that is over.
	maxUnpublished = 1024
)

// omit takes rules away, so that tests can see that each is needed.
type omit struct {
	redo, unite bool
	lease       bool // signs of life do not need the lease
	applied     bool // they say of the log that it is applied up to now
}

// Aggregator applies the log to the databases and tells the cache. Any number run at
// once: each partition of each database has one holder at a time.
type Aggregator struct {
	appliers []*applier
	stop     context.CancelFunc
	workers  sync.WaitGroup
}

// StartAggregator starts an aggregator that runs until Close. What cannot be applied is
// appended to dead. Backends.Recents is only told what changed outside the log.
func StartAggregator(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks) (*Aggregator, error) {
	return startAggregator(b, dead, cfg, hooks, omit{})
}

func startAggregator(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks, without omit) (*Aggregator, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	if err := b.logLayout().Check(); err != nil {
		return nil, err
	}
	if n := b.follower().Map().Home.Clusters(); n > len(b.Clusters) {
		return nil, likes.Errorf(likes.ErrInvalid, "slots are given to %d databases, and there are %d: what is in the others would not be counted", n, len(b.Clusters))
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // the workers are nobody's call; Close ends them
	a := &Aggregator{stop: stop}
	for n, c := range b.Clusters {
		p := newApplier(n, c, b, dead, cfg, hooks, without)
		a.appliers = append(a.appliers, p)
		a.workers.Go(func() { p.keepLeases(ctx) })
		a.workers.Go(func() { p.sweeper.run(ctx) })
		for _, l := range p.lanes {
			a.workers.Go(func() { l.run(ctx) })
		}
	}
	a.workers.Go(func() { a.watchLog(ctx, b, min(cfg.Life/8, beatEvery)) })
	return a, nil
}

// watchLog looks where the log ends until the context ends, for signs of life that say how
// far it is applied. What readers are told of its end does not do: their questions wait for
// records, and a leader that is new may not know yet up to where the log is acknowledged,
// which it does not keep from them.
func (a *Aggregator) watchLog(ctx context.Context, b Backends, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	guard := ladder.OrTrusted(b.LogGuard)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		at := a.appliers[0].now()
		if at.IsZero() || !guard.Up() {
			continue
		}
		var bounds []store.LogBounds
		err := guard.Do(ctx, func(ctx context.Context) (err error) {
			bounds, err = b.Log.Bounds(ctx)
			return err
		})
		if err != nil {
			continue // the readers say so
		}
		for _, p := range a.appliers {
			p.ended(at, bounds)
		}
	}
}

// Close ends the work after the windows under way and gives the partitions back, so that
// others need not wait for the leases to end. At a database that is away they end by
// themselves, which is no error. The error is another one of giving them back, or the
// context's.
func (a *Aggregator) Close(ctx context.Context) error {
	a.stop()
	done := make(chan struct{})
	go func() { a.workers.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
		return likes.Errorf(likes.ErrUncertain, "windows are still being committed; nothing is counted twice, and other aggregators take over when the leases expire: %w", ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	var errs []error
	for _, p := range a.appliers {
		err := p.guard.Do(ctx, func(ctx context.Context) error { return p.db.Leave(ctx, p.topic, p.cfg.Member) })
		if !errors.Is(err, likes.ErrUnavailable) && !errors.Is(err, likes.ErrUncertain) { // the leases end by themselves, too
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Behind is how far the partitions of a database that this process holds are behind the
// log.
type Behind struct {
	// Held is how many these are, Records how many records of the log are not applied,
	// as of the readers' last looks.
	Held    int
	Records int64
	// Oldest is the age of the oldest record that is read and not applied.
	Oldest time.Duration
}

// Behind answers for each database.
func (a *Aggregator) Behind() []Behind {
	out := make([]Behind, len(a.appliers))
	for i, p := range a.appliers {
		out[i] = p.behind()
	}
	return out
}

// applier applies the log to one database.
type applier struct {
	n       int // its number
	db      Database
	guard   ladder.Guard
	topic   string
	maps    store.SlotMaps // nil: the slots never move
	always  owned          // then
	backs   Backends
	ofCache ladder.Guard
	dead    store.Log
	cfg     AggregatorConfig
	hooks   AggregatorHooks
	without omit
	parts   int
	layout  shard.Layout

	sets      *usersets.Cache
	setSource store.SetSource

	lanes   []*lane
	sweeper *sweeper

	leasing chan struct{} // taken by the call under way: answers arrive in their order
	blindAt time.Time     // when the log was first found away; zero: it is not. Of who has taken leasing
	mu      sync.Mutex
	intakes map[int]*intake // of the partitions that are held
	looked  []bool          // of each partition: see replaced
}

// grant is a share as the last answer of the ledger had it.
type grant struct {
	store.Share
	// asked is an instant, by the reference clock, before the ledger answered: the share
	// was surely held at it or later. Zero if the clock is not known.
	asked time.Time
	// history is the database's epoch then or later.
	history likes.Epoch
	// owned are the slots, as of after the ledger has answered. They change with the
	// share's epoch only.
	owned *owned
}

// owned are the slots of a database, and those of them in whose partitions nothing moves.
type owned struct{ home, frozen shard.Set }

func ownedIn(m *store.SlotMap, cluster int) (o owned) {
	o.home = m.Home.Of(cluster)
	if m.Age >= 0 && m.Age < store.FreezeLife { // below 0: the clock has gone back
		o.frozen = m.In(store.SlotFrozen)
	}
	for s := range o.frozen {
		o.frozen[s] = o.frozen[s] && o.home[s]
	}
	return o
}

func newApplier(n int, c Cluster, b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks, without omit) *applier {
	p := &applier{
		n: n, db: c.Database, guard: ladder.OrTrusted(c.Guard), topic: b.Topic, maps: c.Slots, always: ownedIn(&store.SlotMap{Home: b.Slots}, n), backs: b,
		ofCache: ladder.OrTrusted(b.CacheGuard), dead: dead, sets: usersets.New(b.SetCache, b.CacheGuard, nil), setSource: c.Sets,
		cfg: cfg, hooks: hooks, without: without, layout: b.logLayout(), parts: b.Log.Partitions(), intakes: map[int]*intake{}, looked: make([]bool, b.Log.Partitions()), leasing: make(chan struct{}, 1),
	}
	for range cfg.Lanes {
		p.lanes = append(p.lanes, newLane(p))
	}
	p.sweeper = &sweeper{applier: p, wake: make(chan struct{}, 1)}
	return p
}

// now returns an instant that has surely passed by the reference clock, zero if its
// error is not known: then nothing can be said about how old anything is.
func (p *applier) now() time.Time {
	e, ok := p.backs.Clock.Bound()
	if !ok {
		return time.Time{}
	}
	return p.backs.Clock.Time().Add(-e).Truncate(time.Microsecond)
}

// keepLeases says that this process is alive until the context ends.
func (p *applier) keepLeases(ctx context.Context) {
	every := time.NewTicker(min(p.cfg.Life/4, leaseEvery))
	defer every.Stop()
	for {
		_ = p.lease(ctx) // told to the hooks; what is held stays held until a window is fenced
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
	}
}

// lease asks the ledger what this process holds and tells the lanes.
func (p *applier) lease(ctx context.Context) error {
	select {
	case p.leasing <- struct{}{}:
		defer func() { <-p.leasing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var shares []store.Share
	asked, blind := p.now(), p.blind()
	err := p.guard.Do(ctx, func(ctx context.Context) (err error) {
		shares, err = p.db.Lease(ctx, store.LeaseAsk{Topic: p.topic, Partitions: p.parts + 1, Member: p.cfg.Member, Life: p.cfg.Life, Blind: blind})
		return err
	})
	var epoch likes.Epoch
	of := &p.always
	if err == nil {
		epoch, of, err = p.readSlots(ctx)
	}
	p.hooks.leased(p.n, len(shares), err)
	if err != nil {
		return err
	}
	granted := make([][]grant, len(p.lanes))
	dirty := false
	for _, s := range shares {
		switch {
		case s.Partition >= p.parts:
			dirty = true
		case p.in(&of.home, s.Partition) && !p.in(&of.frozen, s.Partition):
			l := s.Partition % len(p.lanes)
			granted[l] = append(granted[l], grant{s, asked, epoch, of})
		}
	}
	for i, l := range p.lanes {
		slices.SortFunc(granted[i], func(a, b grant) int { return a.Partition - b.Partition })
		l.grant(granted[i])
	}
	p.sweeper.grant(dirty)
	return nil
}

// in says whether a partition has one of some slots.
func (p *applier) in(set *shard.Set, partition int) bool {
	return set.In(p.layout.GroupOf(partition), p.layout.Groups())
}

// blind says whether the log has been out of reach for longer than a lease: others may
// reach it, and what is away for a moment, as at an election, moves no partition.
func (p *applier) blind() bool {
	if ladder.OrTrusted(p.backs.LogGuard).Up() {
		p.blindAt = time.Time{}
	} else if p.blindAt.IsZero() {
		p.blindAt = time.Now()
	}
	return !p.blindAt.IsZero() && time.Since(p.blindAt) > p.cfg.Life
}

// ended tells all intakes where the log ended after an instant.
func (p *applier) ended(at time.Time, bounds []store.LogBounds) {
	for _, in := range p.all() {
		if in.partition < len(bounds) {
			in.ended(at, bounds[in.partition].End)
		}
	}
}

// readSlots returns the database's epoch, and which slots are its own: as of now, after the
// leases.
func (p *applier) readSlots(ctx context.Context) (epoch likes.Epoch, of *owned, err error) {
	if p.maps == nil {
		epoch, err = p.readEpoch(ctx)
		return epoch, &p.always, err
	}
	newest := *p.backs.follower().Map()
	var m store.SlotMap
	err = p.guard.Do(ctx, func(ctx context.Context) (err error) {
		m, epoch, err = p.maps.SlotMap(ctx)
		return err
	})
	if err == nil && m.Version == 0 {
		err = likes.Errorf(likes.ErrInvalid, "the database has no map of slots: an instance that starts gives it one")
	}
	if err == nil && m.Cluster != p.n {
		err = likes.Errorf(likes.ErrInvalid, "the database is number %d in the map of slots, and %d here", m.Cluster, p.n)
	}
	if err == nil {
		err = p.regain(ctx, newest, &m)
	}
	o := ownedIn(&m, p.n)
	return epoch, &o, err
}

func (p *applier) all() []*intake {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.AppendSeq(make([]*intake, 0, len(p.intakes)), maps.Values(p.intakes))
}

func (p *applier) behind() (b Behind) {
	var oldest time.Time
	for _, in := range p.all() {
		records, since := in.behind()
		b.Held++
		b.Records += records
		if !since.IsZero() && (oldest.IsZero() || since.Before(oldest)) {
			oldest = since
		}
	}
	if !oldest.IsZero() {
		b.Oldest = max(p.backs.Clock.Time().Sub(oldest), 0)
	}
	return b
}

// wake lets a goroutine go on that waits for its channel of one.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// pause waits after failures: twice as long after each.
type pause time.Duration

func (d *pause) next() time.Duration {
	*d = pause(min(max(2*time.Duration(*d), retryFrom), retryMost))
	return time.Duration(*d)
}

func (d *pause) reset() { *d = 0 }
