package tiers

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/admission"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sharding/multidb"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier5"
)

// Options say what a tier is opened for.
type Options struct {
	// Serve starts everything that a server with the configured roles needs. If Serve is false, the tier is opened for a
	// CLI command, which may run alongside the servers.
	Serve bool
	// Migrating allows opening a database that holds another tier's edges or counts.
	Migrating bool
	// Role is the initial role; see [Tier.SetRole].
	Role  Role
	Hooks Hooks
	Log   *slog.Logger
}

// Service is the interface that every tier implements.
type Service interface {
	likes.Service
	listing.ByTime
}

// Tier is an open tier. A process may hold several.
type Tier struct {
	Service  Service
	Auditor  store.Auditor
	Sampler  store.Sampler
	JobLocks store.JobLocks
	Walker   store.Walker
	Catalog  store.Catalog
	// Cache compares cached counts with the store. It is nil if there is no cache.
	Cache reconcile.Cache
	// Users erases and merges users directly in the stores. Erasures does the same, but delays a merge until the user's
	// writes in the log are applied.
	Users    Users
	Erasures store.Eraser
	// LocalErasures is like Erasures, but works in any region. It is for replicating the home region's erasures.
	LocalErasures store.Eraser

	// Backends holds the circuit breaker of each backend. Package breaker runs their health probes.
	Backends []*breaker.Backend
	// Guarded runs queries to the first database behind its circuit breaker. It is nil if there is no breaker.
	Guarded func(context.Context, func(context.Context) error) error
	// Standby, if not nil, serves visibility checks while the database is down. StandbyGuarded is its circuit breaker.
	Standby        Visibility
	StandbyGuarded func(context.Context, func(context.Context) error) error
	// StandbyComplete returns the time up to which Standby has all commits.
	StandbyComplete func() time.Time
	// Spool stores operations during an outage. If Spool is nil, such operations are rejected.
	Spool breaker.Spool

	// Reads must be told of the API's reads. Writes give way while they pile up.
	Reads admission.Reads
	// Queued returns how many operations wait for a transaction.
	Queued func() int
	// Behind says how far the databases are behind the log, for the partitions that this process applies.
	// It is nil if the process applies none.
	Behind func() []tier3.Behind
	// Applied returns a time up to which the whole log is applied, or zero if that is unknown. It is nil unless the tier
	// serves with a log.
	Applied func() time.Time
	// Clock stamps this process's operations.
	Clock *clock.Clock
	// Held returns the time left on the instance id's lease. It is nil if the tier leases no id.
	Held func() time.Duration

	// These fields are set from tier 4 on. Shards splits counters into shards and merges them again. Sharded returns
	// the number of sharded counters, and is set only in an aggregator. FilterSize returns the number of edges in the
	// Bloom filters and their size in bytes.
	Shards     hot.Shards
	Sharded    func() int
	FilterSize func() (keys, bytes int64)
	// Flush copies pending committed edges from the databases to the edge store. It returns the log offsets up to which
	// the edge store is complete.
	Flush func(context.Context) ([]int64, error)
	// Waiting, if not nil, must be called again and again while a command waits for the log. The command then applies the
	// log itself once no aggregator is left.
	Waiting func(context.Context) error
	// Store combines all of the tier's stores. From tier 4 on, replays that are committed to it go through the log.
	Store multidb.DB
	// Changes collects the counters that this process's aggregator has changed, and the users who liked hot items. Only
	// tier 5 uses it.
	Changes tier5.Changes
	// Ledgers holds the databases in the form needed to compare them with the log.
	Ledgers fromlog.Stores

	cfg        config.Config
	member     string // the aggregator's name in the leases
	stores     Stores
	log        *slog.Logger
	opened     lifecycle.Stack
	late       lateSteps
	role       role
	visibility atomic.Pointer[visibility.Guard] // the API's visibility check; nil if it needs no database that may be down
	cache      *breaker.Backend                 // the circuit breaker of Redis; nil without one
	sources    []database                       // empty if the databases have no circuit breakers

	widths             []batch.Width // of each database's transactions
	slowReadsElsewhere atomic.Bool   // see Tier.shareSlowReads

	recounters []*tier4.Recounter // one for each database, from tier 4 on

	oldestSnapshot atomic.Int64 // a time.Duration
}

// Open starts the configured tier over its stores. On failure, it stops everything that it had started.
func Open(ctx context.Context, cfg config.Config, s Stores, o Options) (*Tier, error) {
	t := &Tier{
		Store:   s.All,
		Ledgers: s.Ledgers(cfg.Kafka.Topic),
		cfg:     cfg,
		member:  newMemberName(),
		stores:  s,
		log:     o.Log,
		late:    lateSteps{log: o.Log},
	}
	t.role.checked = t.CheckSpooled
	t.SetRole(o.Role)
	if err := t.startService(ctx, o); err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	t.exposeStore()
	t.composeErasures()
	t.followReplicas(ctx)
	if o.Serve {
		t.watchSnapshots(ctx)
	}
	return t, nil
}

// startService sets t.Service, unless the databases hold another tier's likes.
func (t *Tier) startService(ctx context.Context, o Options) error {
	checkPlacement := func(ctx context.Context) error { return t.checkPlacement(ctx, o.Migrating) }
	if err := t.WhenAnswered(ctx, checkPlacement); err != nil {
		return err
	}
	o.Hooks.Forgot = writepath.LogForgetting(ctx, t.log, o.Hooks.Forgot)
	tier := t.cfg.Tier
	if !o.Serve && (tier == 2 || tier == 3) {
		// CLI commands write directly to the databases, and therefore work while Redis or Kafka is down. The servers learn
		// of a command's changes from the dirty rows.
		tier = 1
	}
	switch tier {
	case 1:
		return t.startTier1(ctx, o.Hooks.ofWritePath())
	case 2:
		return t.startTier2(ctx, t.withRepairLog(ctx, o.Hooks.ofTier2()))
	case 3:
		return t.startTier3(ctx, o.Hooks)
	case 4:
		return t.startTier4(ctx, o)
	case 5:
		return t.startTier5(ctx, o)
	default:
		return likes.Errorf(likes.ErrInvalid, "there is no tier %d; want 1 to %d", tier, Built)
	}
}

// exposeStore sets the fields that are views of t.Store. Starting tier 4 replaces that store.
func (t *Tier) exposeStore() {
	t.Auditor = t.Store
	t.Sampler = t.Store
	t.JobLocks = t.Store
	t.Walker = t.Store
	t.Catalog = t.Store
	t.Users = t.Store
	if regions := t.stores.Regions; regions != nil {
		t.Catalog = regions.Catalog(t.Store) // it forwards changes to the home region
	}
}

// composeErasures lets a merge wait for the log and follow the rules, and an erasure begin in the home region.
func (t *Tier) composeErasures() {
	var erasures store.Eraser = t.Users
	if t.cfg.Needs().Log {
		erasures = t.merges()
	}
	t.LocalErasures = t.Rules().UserMerges(erasures)
	t.Erasures = t.LocalErasures
	if regions := t.stores.Regions; regions != nil {
		t.Erasures = regions.Erasures(t.LocalErasures)
	}
}

// Close drains the write path and stops the tier's workers.
func (t *Tier) Close(ctx context.Context) error { return t.opened.Close(ctx, t.log) }

// WhenAnswered runs a step against the first database. If that database has not responded yet, the step is deferred
// until it does. The database is marked as up only after the step succeeds.
func (t *Tier) WhenAnswered(ctx context.Context, step func(context.Context) error) error {
	if t.stores.Answered() {
		return step(ctx)
	}
	t.late.add(step)
	return nil
}
