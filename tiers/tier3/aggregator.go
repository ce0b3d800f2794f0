package tier3

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/internal/reactioncache"
)

// AggregatorConfig holds the limits of an aggregator.
type AggregatorConfig struct {
	// Member is this process's unique name among the aggregators.
	Member string
	// LeaseTTL is the lease TTL. Leases are renewed four times per TTL, and at least
	// twice a second.
	LeaseTTL time.Duration
	// Lanes limits the windows that are applied to one database concurrently; see [Database.Width].
	Lanes int
	// MaxEvents limits the events in one round of windows.
	MaxEvents int
	// Remembered is how long the databases keep the ids of tally events, to detect duplicates.
	Remembered time.Duration
	// CountedBefore is set after a restore. Earlier events are in the counts, but their ids may not be.
	CountedBefore time.Time
}

// Check returns ErrInvalid if a field is out of range. The message says which field.
func (c AggregatorConfig) Check() error {
	switch {
	case c.Member == "":
		return likes.Errorf(likes.ErrInvalid, "an aggregator has no name: leases could not be told apart")
	case c.LeaseTTL < minLeaseTTL || c.LeaseTTL > maxLeaseTTL:
		return likes.Errorf(likes.ErrInvalid, "leases of %v, want %v to %v", c.LeaseTTL, minLeaseTTL, maxLeaseTTL)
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
	minLeaseTTL, maxLeaseTTL = 100 * time.Millisecond, time.Minute
	// maxWindow is the upper limit for MaxEvents. It keeps a transaction shorter than about a second.
	maxWindow = 100_000
	// maxHeld limits each partition's buffer of decoded events. An event takes about 130 bytes.
	maxHeld = 1024
	// chunk is how many records a reader decodes per lock acquisition.
	chunk = 256
	// commitTimeout limits a window's commit. A circuit breaker may time out
	// sooner.
	commitTimeout = 10 * time.Second
	// closeTimeout is the timeout for releasing the leases. If the release fails, they expire by themselves.
	closeTimeout = 2 * time.Second
	// heartbeatEvery is the minimum interval between a busy lane's heartbeats. A heartbeat stays valid for eight such intervals.
	heartbeatEvery = 250 * time.Millisecond
	// leaseEvery is the maximum interval between lease renewals. It must be short, because an idle partition gets a
	// heartbeat only after a renewal. The scan of dirty rows and its heartbeat also run only after a renewal.
	leaseEvery = 2 * heartbeatEvery
	// stalledAfter is how long lease renewals or polls of the log may fail before that time counts as lag.
	stalledAfter = 4 * leaseEvery
	// leaderElection is how long Kafka takes by default to replace a dead broker as the leader of its partitions.
	leaderElection = 12 * time.Second
	// retryFrom and maxRetryDelay are the first and the maximum retry delay.
	retryFrom, maxRetryDelay = 20 * time.Millisecond, time.Second
	// putKeys is the maximum number of entries in one request to the cache. A request of this size finishes well within
	// the cache's timeout.
	putKeys = 512
	// maxUnpublished limits how many counters of one partition may be waiting for a cache update. Every window writes the
	// list of these counters to the database, so the list must stay short. If it exceeds the limit, the aggregator raises
	// the database's epoch, which invalidates all cache entries of that database, and discards the list.
	maxUnpublished = 1024
)

// omit disables protocol rules, so that tests can show that each is needed.
type omit struct {
	redo, unite bool
	lease       bool // if set, heartbeats are sent without a confirmed lease
	applied     bool // if set, heartbeats claim that the log is fully applied
	alone       bool // if set, a shard's value is announced as the count
	windowTime  bool // if set, windows are not sized by their duration
	fewEvents   bool // if set, a round is divided however few events it has

	// These are rules of an instance.
	lagIsStrain  bool // if set, reads take turns during a backlog
	lenientInLag bool // if set, a lenient read guesses during a backlog
}

// Aggregator applies the log to the databases and updates the cache. Any number of aggregators may run. Leases ensure
// that only one of them at a time applies a given partition to a given database.
type Aggregator struct {
	appliers []*applier
	stop     context.CancelFunc
	workers  sync.WaitGroup
}

// StartAggregator starts an aggregator that runs until Close. Records that cannot be applied are appended to dead, the
// dead-letter log. The aggregator updates Backends.Recents only for changes that bypass the log.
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
	if n := b.follower().Map().Home.Databases(); n > len(b.Databases) {
		return nil, likes.Errorf(likes.ErrInvalid, "slots are given to %d databases, and there are %d: what is in the others would not be counted", n, len(b.Databases))
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // the workers belong to no request; Close stops them
	a := &Aggregator{stop: stop}
	for n, c := range b.Databases {
		p := newApplier(n, c, b, dead, cfg, hooks, without)
		a.appliers = append(a.appliers, p)
		a.workers.Go(func() { p.keepLeases(ctx) })
		a.workers.Go(func() { p.sweeper.run(ctx) })
		for _, l := range p.lanes {
			a.workers.Go(func() { l.run(ctx) })
		}
	}
	a.workers.Go(func() { a.watchLog(ctx, b, min(cfg.LeaseTTL/8, heartbeatEvery)) })
	return a, nil
}

// watchLog polls the log's end offsets until the context ends. Heartbeats use these offsets to report how far the log is
// applied. Kafka's fetch responses also contain end offsets, but those may be outdated: a fetch can block, and a new
// leader can report an old high watermark.
func (a *Aggregator) watchLog(ctx context.Context, b Backends, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	circuit := breaker.OrTrusted(b.LogBreaker)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		at := a.appliers[0].now()
		if !circuit.Up() {
			continue
		}
		var bounds []store.LogBounds
		err := circuit.Do(ctx, func(ctx context.Context) (err error) {
			bounds, err = b.reachableBounds(ctx)
			return err
		})
		if err != nil {
			continue // the goroutines that read the partitions report log failures
		}
		for _, p := range a.appliers {
			p.ended(at, bounds)
		}
	}
}

// Close finishes the current windows and releases the leases, so that others
// can take over immediately. If a database is down, its leases are left to
// expire, and that is not an error.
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
		err := p.breaker.Do(ctx, func(ctx context.Context) error { return p.db.Leave(ctx, p.topic, p.cfg.Member) })
		if !errors.Is(err, likes.ErrUnavailable) && !errors.Is(err, likes.ErrUncertain) { // unreleased leases expire
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Behind describes a database's backlog in the partitions that this process holds.
type Behind struct {
	// Held is the number of leased partitions. Records is the number of unapplied records in those partitions.
	Held    int
	Records int64
	// Oldest is the age of the oldest unapplied record. While the backlog is unknown, because the database or the log is
	// down or slots are frozen, it is at least the duration of that stall.
	Oldest time.Duration
}

// Behind returns the backlog of each database.
func (a *Aggregator) Behind() []Behind {
	out := make([]Behind, len(a.appliers))
	for i, p := range a.appliers {
		out[i] = p.behind()
	}
	return out
}

// applier applies the log to one database.
type applier struct {
	n            int // the database's number
	db           Store
	breaker      breaker.Breaker
	topic        string
	maps         store.SlotMaps // source of the slot map; nil if slots never move
	always       owned          // this database's slots, used only if maps is nil
	backs        Backends
	cacheBreaker breaker.Breaker
	dead         store.Log
	cfg          AggregatorConfig
	hooks        AggregatorHooks
	without      omit
	parts        int
	layout       shard.Layout

	sets      *reactioncache.Cache
	changes   *sharedcache.ChangeLog
	setSource store.SetSource

	width   batch.Width
	lanes   []*lane
	sweeper *sweeper

	leasing chan struct{} // a lock that serializes lease renewals, so that their results apply in order
	blindAt time.Time     // when the log became unreachable, or zero; guarded by the leasing lock
	mu      sync.Mutex
	intakes map[int]*intake // the log reader of each partition that this process has leased
	looked  []bool          // whether each partition was checked for truncation; see intake.replaced
	// leasedAt is the time of the last lease renewal with no frozen partition. polledAt is when the log's end offsets
	// were last read for all partitions.
	leasedAt, polledAt time.Time

	lookups    chan struct{} // limits the concurrent calls of applier.lookUp
	lookupSize atomic.Int64  // maximum number of records in one of its queries
}

// grant is a partition lease, as the database last reported it.
type grant struct {
	store.PartitionLease
	// asked is the reference time just before the lease request, so the lease was still valid at that time or later.
	// The field is zero if the clock is not synchronized.
	asked time.Time
	// dbEpoch is the database's epoch, read after the lease request.
	dbEpoch likes.Epoch
	// owned holds the slots assigned to the database, read after the lease request. Any change to these slots also
	// changes Share.Epoch.
	owned *owned
}

// owned holds a database's slots, and the subset that is frozen for a move.
type owned struct{ home, frozen shard.Set }

func ownedIn(m *store.SlotMap, database int) (o owned) {
	o.home = m.Home.Of(database)
	if m.Age >= 0 && m.Age < store.FreezeTTL { // a negative age means that the clock was set back
		o.frozen = m.In(store.SlotFrozen)
	}
	for s := range o.frozen {
		o.frozen[s] = o.frozen[s] && o.home[s]
	}
	return o
}

func newApplier(n int, c Database, b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks, without omit) *applier {
	p := &applier{
		n: n, db: c.Store, breaker: breaker.OrTrusted(c.Breaker), topic: b.Topic, maps: c.Slots, always: ownedIn(&store.SlotMap{Home: b.Slots}, n), backs: b,
		cacheBreaker: breaker.OrTrusted(b.CacheBreaker), dead: dead, sets: reactioncache.New(b.SetCache, b.CacheBreaker, reactioncache.Source{}), setSource: c.Sets,
		cfg: cfg, hooks: hooks, without: without, layout: b.logLayout(), parts: b.Log.Partitions(), intakes: map[int]*intake{}, looked: make([]bool, b.Log.Partitions()), leasing: make(chan struct{}, 1),
		leasedAt: time.Now(), polledAt: time.Now(), lookups: make(chan struct{}, maxLookups), changes: sharedcache.ChangeLogOf(b.Cache, b.CacheBreaker),
	}
	p.lookupSize.Store(lookBack)
	p.width = cmp.Or[batch.Width](c.Width, batch.FixedWidth(cfg.Lanes))
	for range min(cfg.Lanes, batch.FewestLanes) {
		p.lanes = append(p.lanes, newLane(p))
	}
	p.sweeper = &sweeper{applier: p, wake: make(chan struct{}, 1)}
	return p
}

// now returns a lower bound of the reference time, or zero if the clock is not
// synchronized.
func (p *applier) now() time.Time {
	e, ok := p.backs.Clock.Bound()
	if !ok {
		return time.Time{}
	}
	return p.backs.Clock.Time().Add(-e).Truncate(time.Microsecond)
}

// keepLeases renews the leases until the context ends. Each renewal sets off a sweep, heartbeats and a window in every lane.
// The databases are staggered, because all of that at once would delay requests on the servers that they share.
func (p *applier) keepLeases(ctx context.Context) {
	every := min(p.cfg.LeaseTTL/4, leaseEvery)
	stagger := every * time.Duration(p.n) / time.Duration(len(p.backs.Databases))
	due := time.Now().Add(-stagger)
	for {
		_ = p.lease(ctx) // the hooks report errors; a lane continues until the database rejects its lease
		if retry.Sleep(ctx, time.Until(due.Add(every))) != nil {
			return
		}
		due = due.Add(time.Since(due).Truncate(every)) // like a ticker, it skips the times that a slow renewal has missed
	}
}

// lease renews this process's leases and passes them to the lanes.
func (p *applier) lease(ctx context.Context) error {
	select {
	case p.leasing <- struct{}{}:
		defer func() { <-p.leasing }()
	case <-ctx.Done():
		return ctx.Err()
	}

	var leases []store.PartitionLease
	asked := p.now()
	blind := p.blind()
	err := p.breaker.Do(ctx, func(ctx context.Context) (err error) {
		leases, err = p.db.Lease(ctx, store.LeaseAsk{Topic: p.topic, Partitions: p.parts + 1, Member: p.cfg.Member, TTL: p.cfg.LeaseTTL, Blind: blind})
		return err
	})
	var epoch likes.Epoch
	ownSlots := &p.always
	if err == nil {
		epoch, ownSlots, err = p.readSlots(ctx)
	}
	p.hooks.leased(p.n, len(leases), err)
	if err != nil {
		return err
	}

	// Divide the leases among the lanes. The one beyond the log's partitions is for the sweeper of dirty rows.
	granted := make([][]grant, len(p.lanes))
	dirty, frozen := false, false
	for _, lease := range leases {
		switch {
		case lease.Partition >= p.parts:
			dirty = true
		case p.in(&ownSlots.frozen, lease.Partition):
			frozen = true
		case p.in(&ownSlots.home, lease.Partition):
			l := p.spread(lease.Partition) % len(p.lanes)
			granted[l] = append(granted[l], grant{lease, asked, epoch, ownSlots})
		}
	}

	for i, l := range p.lanes {
		slices.SortFunc(granted[i], func(a, b grant) int { return a.Partition - b.Partition })
		l.grant(granted[i])
	}
	p.sweeper.grant(dirty)
	if !frozen {
		p.mu.Lock()
		p.leasedAt = time.Now()
		p.mu.Unlock()
	}
	return nil
}

// spread returns the number that chooses a partition's lane and window. An item's stripes are a power of two apart, so the
// partition's own number would put them all into one.
func (p *applier) spread(partition int) int {
	return p.layout.GroupOf(partition) + p.layout.StripeOf(partition)
}

// in reports whether any of the slots maps to a partition.
func (p *applier) in(set *shard.Set, partition int) bool {
	return set.In(p.layout.GroupOf(partition), p.layout.Groups())
}

// blind reports whether this process has been unable to reach the log for longer than the lease TTL. Other aggregators
// should then take over its partitions. The delay avoids a takeover during a brief outage, such as a leader election.
//
// The same holds for one leader, once Kafka has had the time to replace it. Until then others cannot reach it either.
func (p *applier) blind() bool {
	p.mu.Lock()
	unpolled := time.Since(p.polledAt)
	p.mu.Unlock()
	if breaker.OrTrusted(p.backs.LogBreaker).Up() {
		p.blindAt = time.Time{}
	} else if p.blindAt.IsZero() {
		p.blindAt = time.Now()
	}
	logDown := !p.blindAt.IsZero() && time.Since(p.blindAt) > p.cfg.LeaseTTL
	return logDown || unpolled > p.cfg.LeaseTTL+leaderElection
}

func unanswered(b store.LogBounds) bool { return b.End == store.UnknownEnd }

// ended passes the log's end offsets to the reader of each leased partition. The offsets must have been read after the
// given time.
func (p *applier) ended(at time.Time, bounds []store.LogBounds) {
	if !slices.ContainsFunc(bounds, unanswered) {
		p.mu.Lock()
		p.polledAt = time.Now()
		p.mu.Unlock()
	}
	for _, in := range p.all() {
		if in.partition < len(bounds) && !unanswered(bounds[in.partition]) {
			in.ended(at, bounds[in.partition].End)
		}
	}
}

// readSlots returns the database's epoch and slots. Call it after acquiring the leases.
func (p *applier) readSlots(ctx context.Context) (epoch likes.Epoch, of *owned, err error) {
	if p.maps == nil {
		epoch, err = p.readEpoch(ctx)
		return epoch, &p.always, err
	}
	newest := *p.backs.follower().Map()
	var m store.SlotMap
	asked := time.Now()
	err = p.breaker.Do(ctx, func(ctx context.Context) (err error) {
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
		p.backs.follower().Offer(p.n, asked, m, epoch)
		err = p.regain(ctx, newest, &m)
	}
	if p.layout.Stripes > 0 { // never let a slot move's freeze expire: the new database may be writing the same edges
		m.Age = 0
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
	p.mu.Lock()
	if stalled := max(time.Since(p.leasedAt), time.Since(p.polledAt)); stalled > stalledAfter {
		b.Oldest = stalled
	}
	p.mu.Unlock()
	for _, in := range p.all() {
		records, age := in.behind()
		b.Held, b.Records, b.Oldest = b.Held+1, b.Records+records, max(b.Oldest, age)
	}
	return b
}

// wake signals a channel of capacity 1 without blocking.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func newPause() retry.Pause { return retry.Pause{Base: retryFrom, Max: maxRetryDelay} }
