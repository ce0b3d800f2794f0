package visibility

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// Source reads visibility data from likectl's own tables.
type Source interface {
	// Facts loads the settings of 1 to [likes.MaxRead] items, and the viewer's
	// relation to their owners. Viewer 0 is anonymous.
	Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Facts) error
	// Restricts reports whether any item may be restricted.
	Restricts(ctx context.Context) (bool, error)
}

// Config configures a guard. Either Source or Authorizer must be set.
type Config struct {
	Source     Source
	Authorizer *Authorizer
	// Relations reads blocks and follows from the same database as Source, for [Guard.Audiences]. It may be nil.
	Relations Relations
	// Rows reads the same tables as Source, in a form that can be cached. If Rows is nil, Source is queried for each
	// viewer. Standby should implement [RowSource] too.
	Rows RowSource
	// Journal reports changes to the database behind Rows, so that rows can stay cached until they
	// change. It may be nil.
	Journal *journal.Follower
	// Home returns the number of the database that has an item's row, among those that Journal polls. Blocks and follows are
	// then in database 0. If Home is nil, the outage of any database ages all rows.
	Home func(likes.Item) int
	// Blocking, if not nil, is like [Lister.Restricted], but lists only Users, Barred and the items with blocked users. That
	// is enough for cached items. Unlike the full list, it is soon there after a restart, and does not grow with the items.
	Blocking func(ctx context.Context, limit int) (*Restricted, error)
	// Sharing shares blocks and follows with other processes. It needs Journal, and may be nil.
	Sharing *Sharing
	// Registered, if true, hides items that have no row in Source.
	Registered bool
	// Cache is how long this process may take to see a change that another process has made.
	Cache time.Duration
	// MaxEntries bounds the cached facts and decisions, about 250 bytes each.
	MaxEntries int
	// Records, if not nil, holds the cached items, together with their text ids and counts.
	Records *records.Table
	// Stale is the maximum age of cached data that is used while Source is down. It must be at least Cache. It does
	// not apply to Authorizer.
	Stale time.Duration
	// Do, if not nil, wraps every query to Source, for example in a circuit breaker.
	Do func(context.Context, func(context.Context) error) error
	// Standby, if not nil, is queried through StandbyDo while Source is down. Its decisions are stale.
	// StandbyDo must refuse a standby that is too far behind.
	Standby   Source
	StandbyDo func(context.Context, func(context.Context) error) error
	// StandbyComplete returns the time up to which Standby has all commits. If it is nil, Standby lacks none.
	StandbyComplete func() time.Time
	// Log, if not nil, receives the failures of [Guard.Watch].
	Log *slog.Logger
}

// Guard decides who may see an item, using cached data where possible. If it cannot get the data for a decision, it
// returns an error. It never guesses that the item is visible or does not exist.
//
// While no item is registered, a decision costs one atomic load. Otherwise the guard decides from cached items,
// blocks and follows. It cannot do so if Config.Rows is nil, or if the viewer has too many blocks or follows to
// cache. It then queries the source, and caches the decision for the duration Config.Cache.
//
// If the source goes down, the guard keeps working for up to Config.Stale. It allows the items that were last known to
// be public, and repeats its earlier decisions about restricted items. Such decisions are marked as stale.
type Guard struct {
	// ask decides without the cache.
	ask func(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error
	// external means that ask calls an authorizer, which needs no stored keys.
	external bool
	// restricts reports whether any item is restricted. If it is nil, every item needs a decision.
	restricts func(context.Context) (bool, error)
	// audiences reads the data for [Guard.Audiences]. It is nil without Config.Relations.
	audiences func(context.Context, []likes.Item, []Audience) error
	keep      time.Duration
	// stale is how long an expired decision stays usable during an outage.
	stale time.Duration
	// backoffUntil is the time at which the backoff after a failed query ends. Until then, the guard uses stale decisions
	// without querying the database.
	backoffUntil atomic.Int64

	listing *listing // nil if Config.Source is not a Lister
	blocks  *listing // nil without Config.Blocking

	journal *journal.Follower // times in this struct are nanoseconds since the follower was created

	// until caches whether any item is restricted. The value is positive if no item is restricted, negative if some
	// item is, and 0 if this is unknown. Its absolute value is the time at which this information expires.
	until  atomic.Int64
	mu     sync.Mutex // held while g.until and g.rows are updated together
	rows   uint64     // number of calls to ForgetItem, to detect a change during a query
	flight singleflight.Group

	cache *lru.Cache[key, entry]
	facts *factCache // nil without Config.Rows

	log *slog.Logger
}

type key struct {
	viewer likes.UserID
	item   likes.Item
}

func (k key) unchanged(v *journal.View, since journal.Stamp) bool {
	return v.Unchanged(since, journal.OfItem(k.item)) && v.Unchanged(since, journal.OfUser(k.viewer))
}

type entry struct {
	Decision
	journal.Stamp
}

// New returns a guard. It returns ErrInvalid for a bad configuration.
func New(cfg Config) (*Guard, error) {
	switch {
	case (cfg.Source == nil) == (cfg.Authorizer == nil):
		return nil, likes.Errorf(likes.ErrInvalid, "want either a source or an authorizer")
	case cfg.Cache <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "cache %v, want more than 0", cfg.Cache)
	case cfg.MaxEntries < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "max entries %d, want at least 1", cfg.MaxEntries)
	case cfg.Source != nil && cfg.Stale < cfg.Cache:
		return nil, likes.Errorf(likes.ErrInvalid, "stale %v, want at least what is cached, %v", cfg.Stale, cfg.Cache)
	}

	// If rows are cached, they get most of the entries.
	decisions := cfg.MaxEntries
	if cfg.Rows != nil {
		decisions = max(decisions/8, 1)
	}
	cache, err := lru.New[key, entry](decisions)
	if err != nil {
		return nil, err
	}

	if cfg.Do == nil {
		cfg.Do = callDirectly
	}
	if cfg.StandbyDo == nil {
		cfg.StandbyDo = callDirectly
	}
	if cfg.StandbyComplete == nil {
		cfg.StandbyComplete = func() time.Time { return time.Now().Add(time.Hour) } // after any change during a read
	}
	if cfg.Journal == nil {
		cfg.Journal = journal.New()
	}

	g := &Guard{keep: cfg.Cache, journal: cfg.Journal, cache: cache, log: cfg.Log}
	if cfg.Authorizer != nil {
		g.ask = cfg.Authorizer.Decide
		g.external = true
		return g, nil
	}

	g.stale = cfg.Stale - cfg.Cache
	source := guarded{&cfg}
	g.ask = source.decide
	if cfg.Rows != nil {
		g.facts = newFactCache(cfg, cfg.MaxEntries-decisions)
	}
	if cfg.Relations != nil {
		g.audiences = cfg.readAudiences
	}
	if !cfg.Registered {
		g.restricts = source.Restricts
	}

	// The listings serve only during an outage, so they need a stale period.
	if lister, ok := cfg.Source.(Lister); ok && g.stale > 0 {
		g.listing = &listing{from: lister.Restricted, wake: make(chan struct{}, 1), registered: cfg.Registered}
	}
	if cfg.Blocking != nil && g.stale > 0 {
		g.blocks = &listing{from: cfg.Blocking, wake: make(chan struct{}, 1)}
	}
	return g, nil
}

func (g *Guard) now() int64 { return int64(g.journal.View().At) }

// External reports whether an authorizer decides. A nil guard has none.
func (g *Guard) External() bool { return g != nil && g.external }

// Open reports whether nothing is restricted, using only cached data. A nil
// guard is always open.
func (g *Guard) Open() bool {
	if g == nil {
		return true
	}
	until := g.until.Load()
	return until > 0 && g.now() < until
}

// restricted reports whether any item is restricted. The result is cached, and concurrent refreshes share one query.
// After an error it returns the last known state, or assumes that there are restrictions.
func (g *Guard) restricted(ctx context.Context) (restriction, error) {
	switch {
	case g.Open():
		return unrestricted, nil
	case g.restricts == nil:
		return restricted, nil
	}
	switch until := g.until.Load(); {
	// A "restricted" result never expires if rows are cached. Deciding from cached rows costs less than repeating the query.
	case until < 0 && (g.facts != nil || g.now() < -until):
		return restricted, nil
	case g.backingOff():
		return g.lastRestricted(), nil
	}

	g.mu.Lock()
	rows := g.rows
	g.mu.Unlock()
	// Use the number of item changes as the singleflight key, so that a caller never joins a query that began before
	// a change. The query outlives its first caller, since other callers may be waiting for it.
	result := g.flight.DoChan(strconv.FormatUint(rows, 10), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTimeout)
		defer cancel()
		until := g.now() + int64(g.keep)
		anyRestricted, err := g.restricts(ctx)
		if err != nil {
			g.failed()
			return nil, err
		}
		state := unrestricted
		if anyRestricted {
			until, state = -until, restricted
		}

		g.mu.Lock()
		defer g.mu.Unlock()
		if g.rows == rows {
			g.until.Store(until)
		}
		return state, nil
	})

	select {
	case r := <-result:
		if state, ok := r.Val.(restriction); r.Err == nil && ok {
			return state, nil
		}
		return g.lastRestricted(), unavailable(r.Err)
	case <-ctx.Done():
		return restricted, unavailable(ctx.Err())
	}
}

// lookTimeout limits the query in [Guard.restricted], in addition to the store's own timeouts.
const lookTimeout = 5 * time.Second

// ForgetItem invalidates the cache after an item or its blocks changed. If Config.Rows is set and a block changed, the
// caller must also call ForgetUsers for the blocked user.
func (g *Guard) ForgetItem(item likes.Item) {
	if g == nil {
		return
	}
	g.journal.Touch(journal.Inserted(journal.OfItem(item))) // other rows of the bucket stay
	if g.facts != nil {
		g.facts.forget(item)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rows++
	if g.facts == nil || g.until.Load() > 0 {
		g.until.Store(0)
	}
	g.listing.changed()
}

// ForgetRestricted is ForgetItem for a change that may have restricted an existing item. The guard then also distrusts
// the row of a replica that may lack the change.
func (g *Guard) ForgetRestricted(item likes.Item) {
	if g != nil {
		g.journal.Touch(journal.OfItem(item))
	}
	g.ForgetItem(item)
}

// ForgetUsers invalidates the cache after the users' blocks or follows changed.
func (g *Guard) ForgetUsers(users ...likes.UserID) {
	if g == nil {
		return
	}
	for _, u := range users {
		g.journal.Touch(journal.OfUser(u))
	}
	g.blocks.changed()
	g.listing.changed()
}

// unavailable converts a failed lookup to ErrUnavailable, which clients may retry.
func unavailable(err error) error {
	return likes.Errorf(likes.ErrUnavailable, "refused, since it is not known who may see the item: %w", err)
}
