// Package app is the only wiring: configuration, stores, tier, handlers,
// listeners, opened in this order and closed in reverse.
package app

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"likectl/cmd/cli"
	"likectl/pkg/batch"
	"likectl/pkg/clock"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/ladder"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/limit"
	"likectl/pkg/reconcile"
	"likectl/pkg/shard"
	"likectl/pkg/slots"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/visibility"
	"likectl/pkg/writepath"
	"likectl/tiers"
	"likectl/tiers/tier1"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
)

// people are a store's users.
type people interface {
	store.People
	store.Merges
}

// Tier is an open tier with the stores below it.
type Tier struct {
	Service likes.Service
	Auditor store.Auditor
	Sampler store.Sampler
	Turns   store.Turns
	// Cache compares cached counts with the store; nil: there is no cache.
	Cache   reconcile.Cache
	Walker  store.Walker
	Catalog store.Catalog
	// People erases users; see also [Tier.Erasures].
	People people
	// Backends are what the tier stands on, as a ladder probes them.
	Backends []*ladder.Backend
	// Guarded runs questions to the database behind its circuit breaker; nil: they are
	// asked as they are.
	Guarded func(context.Context, func(context.Context) error) error
	// Standby says who may see what while the database is away, behind StandbyGuarded;
	// nil: nobody does.
	Standby        sight
	StandbyGuarded func(context.Context, func(context.Context) error) error
	// Spool is where operations wait while the database is away; nil: none do.
	Spool ladder.Spool
	// waiting is the same as this process has it; nil: there is none.
	waiting *spool.Spool
	// Secret signs tokens. On a shared store it is set by [Tier.LoadSecret].
	Secret []byte
	// Backend says in a few words where the data is.
	Backend string
	// UserHash is what logs call a user.
	UserHash func(likes.UserID) string
	// Queued returns how many operations wait for a transaction.
	Queued func() int
	// Limits is where all instances count calls; nil: each process for itself.
	Limits limit.Store

	// Behind says how far the databases are behind the log, of what this process applies;
	// nil: it applies none.
	Behind func() []tier3.Behind

	engine tiers.Engine
	opened lifecycle.Stack
	log    *slog.Logger
	shared *postgres.Store // nil if this process is alone
	// databases are those of tier 3, with their slots as they were when it was opened, and
	// who follows where they move; nil: they never do.
	databases []ledger
	key       oneKey
	late      lateSteps
	// held says how long the instance's id is its own; nil: the tier needs none.
	held   func() time.Duration
	slots  shard.Map
	follow *slots.Follower
	// ends returns where the log ends; nil: this process has not opened it.
	ends  func(context.Context) ([]store.LogBounds, error)
	redis *redis.Store // nil at tier 1
	// sight is the API's, where it asks a database that may be away; nil: it asks none.
	sight   atomic.Pointer[visibility.Guard]
	replica *ladder.Backend // nil: there is none
	behind  atomic.Int64    // nanoseconds that the replica was behind when it was last asked
}

// clockEvery is how often the reference clock is read. At 200 ppm of drift the
// bound grows by 2 ms in between.
const clockEvery = 10 * time.Second

// closeClockEvery is how often it is where every like waits for twice the bound: 0.4 ms
// of drift.
const closeClockEvery = 2 * time.Second

// OpenTier opens the stores that the configuration names and the tier over them.
// Either all is open or nothing is.
//
// It is for commands that work on the stores beside the servers. From tier 2 on they
// need no cache for that: what they write is logged for the servers' own passes.
func OpenTier(ctx context.Context, cfg config.Config, log *slog.Logger, hooks writepath.Hooks) (*Tier, error) {
	return openTier(ctx, cfg, log, allHooks{Hooks: tier2.Hooks{Hooks: hooks}}, true, false)
}

// edges is what a tier is opened over.
type edges interface {
	tier1.Store
	store.DirtyLog
	store.ItemTypes
	store.WriteProber
	people
}

// openTier opens the tier. Without register, the configured item types are only
// compared with those in the store. To serve takes all that the tier stands on.
func openTier(ctx context.Context, cfg config.Config, log *slog.Logger, hooks allHooks, register, serve bool) (t *Tier, err error) {
	if cfg.Tier > built {
		return nil, notBuilt(cfg.Tier)
	}
	t = &Tier{log: log, late: lateSteps{log: log}}
	opened := t // returning an error sets t to nil before the deferred call
	defer func() {
		if err != nil {
			err = errors.Join(err, opened.Close(context.WithoutCancel(ctx)))
		}
	}()
	var db edges
	t.engine = tiers.SQLite
	if cfg.Postgres.DSN == "" {
		db, err = t.openEmbedded(ctx, cfg)
	} else {
		t.engine = tiers.Postgres
		db, err = t.openPostgres(ctx, cfg, serve)
	}
	if err != nil {
		return nil, err
	}
	types := func(ctx context.Context) error { return checkTypes(ctx, cfg, db, register) }
	if !t.answered() {
		t.late.add(types)
	} else if err := types(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", t.Backend, err)
	}
	t.UserHash = hashing(db)
	if cfg.Tier > 2 && serve {
		return t, t.startTier3(ctx, cfg, db, t.followClock(ctx, clock.NewUnheld(), db, closeClockEvery), hooks)
	}
	clk := t.followClock(ctx, clock.New(instanceID()), db, clockEvery)
	writes := writepath.Config{Issue: batching(cfg.Write), Replay: batching(cfg.Replay), Tally: batching(cfg.Tally), Retention: cfg.Events.Retention}
	if t.engine == tiers.Postgres { // SQLite runs one transaction at a time, and each to its end
		writes.Spread, writes.Issue.Lead, writes.Tally.Lead = true, true, true
	}
	if cfg.Tier == 1 || !serve {
		return t, t.startTier1(db, clk, writes, hooks.Hooks.Hooks) //nolint:contextcheck // its flushes outlive the callers; Close ends them
	}
	return t, t.startTier2(ctx, cfg, db, clk, writes, hooks.Hooks)
}

func (t *Tier) startTier1(db edges, clk *clock.Clock, writes writepath.Config, hooks writepath.Hooks) (err error) {
	if hooks.Flushed, err = t.watchStore(db, pinged(db), hooks.Flushed); err != nil {
		return err
	}
	service, err := tier1.Start(db, clk, tiers.Contract(t.engine), writes, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("write path", service.Close)
	t.Service, t.Queued = service, service.Queued
	return nil
}

// within waits for a store to close at most until the context ends: a server that
// hangs is not worth waiting for, since everything answered is committed.
func within(ctx context.Context, closeStore func() error) error {
	closed := make(chan error, 1)
	go func() { closed <- closeStore() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("connections not closed in time: %w", ctx.Err())
	}
}

// Close drains the write path and closes the stores.
func (t *Tier) Close(ctx context.Context) error { return t.opened.Close(ctx, t.log) }

// checkTypes refuses item types that contradict what the store's numbers stand
// for. They are a mistake of the configuration.
func checkTypes(ctx context.Context, cfg config.Config, known store.ItemTypes, register bool) error {
	types := make(map[string]likes.ItemType, len(cfg.Items.Types))
	for name, n := range cfg.Items.Types {
		types[name] = likes.ItemType(n) //nolint:gosec // validated
	}
	var err error
	if register {
		err = known.RegisterItemTypes(ctx, types)
	} else {
		var registered map[string]likes.ItemType
		if registered, err = known.ItemTypes(ctx); err == nil {
			_, err = store.NewItemTypes(registered, types)
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.WithCode(cli.Usage, err)
	}
	return err
}

func (t *Tier) openEmbedded(ctx context.Context, cfg config.Config) (edges, error) {
	dir, err := datadir.Open(cfg.Data)
	if err != nil {
		return nil, err
	}
	t.opened.Push("data folder", func(context.Context) error { return dir.Close() })
	open := sqlite.Open
	if cfg.Tier > 1 {
		open = sqlite.OpenCached
	}
	db, err := open(ctx, dir.Database())
	if err != nil {
		return nil, err
	}
	t.opened.Push("sqlite", func(context.Context) error { return db.Close() })
	t.Auditor, t.Sampler, t.Turns, t.Walker, t.Catalog, t.People, t.Secret = db, db, db, db, db, db, dir.Secret()
	t.Backend = "embedded SQLite in " + dir.Path()
	t.databases = []ledger{db} // which has all slots: the zero map
	return db, nil
}

// openPostgres opens the database, or all of them as one. Only what serves needs the
// secret; others neither make one nor ask for it.
func (t *Tier) openPostgres(ctx context.Context, cfg config.Config, serve bool) (edges, error) {
	db, err := t.openClusters(ctx, cfg, serve)
	if err != nil {
		return nil, err
	}
	t.Auditor, t.Sampler, t.Turns, t.Walker, t.Catalog, t.People = db, db, db, db, db, db
	t.Backend = fmt.Sprint(db)
	return db, nil
}

func pinged(edges store.Edges) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := edges.Now(ctx)
		return err
	}
}

// hashing returns what logs call a user.
func hashing(people store.People) func(likes.UserID) string {
	return func(u likes.UserID) string {
		hash := people.HashUser(u)
		if hash == (store.UserHash{}) {
			return "unknown" // until the database has answered
		}
		return hash.String()
	}
}

// clockSaidEvery is the least time between two lines of the log on a reference that does not
// answer: while a database is away it is asked every second or two.
const clockSaidEvery = time.Minute

// followClock has a clock follow the store's, by a reading every so often, until the tier
// closes. Tier 1 is right with any clock (the row orders the operations), so it does not
// wait for the first reading.
func (t *Tier) followClock(ctx context.Context, clk *clock.Clock, edges store.Edges, every time.Duration) *clock.Clock {
	t.opened.Go(ctx, "clock", func(ctx context.Context) {
		var said time.Time
		clk.Follow(ctx, edges.Now, every, func(err error) {
			if now := time.Now(); now.Sub(said) >= clockSaidEvery {
				said = now
				t.log.Warn("reference clock not read; clocks go on with the last offset", "error", err)
			}
		})
	})
	return clk
}

// instanceID draws the id that this instance's clocks carry: region 0 (3 bits)
// and 9 random bits. At tiers 1 and 2 two instances with one id do no harm, because the
// row makes every stored clock unique; tiers that order by clock alone lease it ([tenant]).
func instanceID() uint16 {
	var b [2]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return binary.BigEndian.Uint16(b[:]) & 0x1ff
}

func batching(b config.Batch) batch.Config {
	return batch.Config{Lanes: b.Lanes, MaxBatch: b.MaxBatch, MaxQueue: b.MaxQueue, FlushTimeout: b.Timeout}
}

// Logger returns the logger that the configuration asks for.
func Logger(cfg config.Log, w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(cfg.Level)); err != nil {
		return nil, fmt.Errorf("log.level: %w", err)
	}
	opts := &slog.HandlerOptions{Level: level}
	if cfg.Format == "json" {
		opts.ReplaceAttr = readableTimes
		return slog.New(slog.NewJSONHandler(w, opts)), nil
	}
	return slog.New(slog.NewTextHandler(w, opts)), nil
}

// readableTimes writes durations as people do; JSON would have nanoseconds.
func readableTimes(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}
