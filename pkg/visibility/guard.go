package visibility

import (
	"context"
	"hash/maphash"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"likectl/pkg/likes"
)

// Source reads what decides, from the service's own tables.
type Source interface {
	// Facts reads what decides for the viewer, 0 for nobody, about 1 to
	// [likes.MaxRead] items, by position.
	Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Facts) error
	// Restricts says whether there is anything that keeps anybody from an item.
	Restricts(ctx context.Context) (bool, error)
}

// Config is what a guard decides from. Source or Authorizer is set.
type Config struct {
	Source     Source
	Authorizer *Authorizer
	// Relations belong to Source, and let [Guard.Audiences] decide. They may be nil.
	Relations Relations
	// Pairs belongs to Source, and spares [Guard.LookEach] a read for each viewer. It may be nil,
	// and is not used beside a Standby that does not implement it too.
	Pairs Pairs
	// Registered: items that the source does not know are for nobody.
	Registered bool
	// Cache is for how long a decision is remembered, and so how long a change
	// made through another process may take to be seen in this one.
	Cache time.Duration
	// MaxEntries is how many decisions are remembered, about 150 bytes each.
	MaxEntries int
	// Stale is how old what was last known from a source may be that counts on while
	// the source is away, at least Cache. An authorizer's decisions never do.
	Stale time.Duration
	// Do runs every question to the source, such as behind a circuit breaker; nil: as
	// it is.
	Do func(context.Context, func(context.Context) error) error
	// Standby is asked while the source is away, behind StandbyDo; nil: nobody is. It
	// may be as old as it likes to be without the source.
	Standby   Source
	StandbyDo func(context.Context, func(context.Context) error) error
}

// Guard answers who may see what, from memory where it can. It fails closed: what
// cannot be found out is an error, never "visible", and never "not there".
//
// While its source is away it goes on, for Config.Stale, with what it last knew: that
// nothing restricts anybody, its decision for the same viewer and item, or that the item
// is not among those that a [Lister] has listed. Those are
// marked as stale. Nobody else is let in or turned away, and what this process has
// changed since does not count as known.
//
// While nothing restricts anybody, which is looked up once in Config.Cache, a
// question costs one atomic load. Otherwise every answer is remembered by viewer
// and item, visible or not, known or not: what is not to be seen costs exactly
// what does not exist.
type Guard struct {
	// ask decides afresh.
	ask func(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error
	// askEach is nil if ask must be called for each viewer.
	askEach decider
	// restricts is nil if ask must always be asked.
	restricts func(context.Context) (bool, error)
	// audiences is nil if there are no relations to read.
	audiences func(context.Context, []likes.Item, []Audience) error
	keep      time.Duration
	// stale is how much longer than keep what is known counts while the source is away.
	stale time.Duration
	// rest is the instant until which the source is not asked where something stale
	// answers as well: it was away just now.
	rest atomic.Int64

	listing *listing // nil: the source lists nothing

	start time.Time // the zero of the instants below, in nanoseconds

	// until is the instant until which it is known that nothing restricts anybody;
	// negative, that something does; 0: to be looked up.
	until  atomic.Int64
	mu     sync.Mutex // of until and rows together
	rows   uint64     // changes of this process that may have changed that
	flight singleflight.Group

	cache *lru.Cache[key, entry]
	seed  maphash.Seed
	// A change counts up the stripe of its item or users, and what was remembered
	// or being read before counts no longer. A stripe is shared by chance only.
	items, viewers [stripes]atomic.Uint32
}

const stripes = 1024

type key struct {
	viewer likes.UserID
	item   likes.Item
}

type entry struct {
	Decision

	until         int64
	items, viewer uint32 // of the stripes, before the facts were read
}

// New returns a guard, or ErrInvalid that names a limit out of range.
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
	cache, err := lru.New[key, entry](cfg.MaxEntries)
	if err != nil {
		return nil, err
	}
	if cfg.Do == nil {
		cfg.Do = straight
	}
	if cfg.StandbyDo == nil {
		cfg.StandbyDo = straight
	}
	g := &Guard{keep: cfg.Cache, start: time.Now(), cache: cache, seed: maphash.MakeSeed()}
	switch {
	case cfg.Authorizer != nil:
		g.ask = cfg.Authorizer.Decide
	default:
		g.stale = cfg.Stale - cfg.Cache
		source := cfg.behind()
		g.ask, g.askEach = asking(source, cfg.Registered), cfg.pairDecider()
		if cfg.Relations != nil {
			g.audiences = cfg.readAudiences
		}
		if !cfg.Registered {
			g.restricts = source.Restricts
			if lister, ok := cfg.Source.(Lister); ok && g.stale > 0 {
				g.listing = &listing{from: lister, wake: make(chan struct{}, 1), changes: make(map[key]int64), lost: -1}
			}
		}
	}
	return g, nil
}

// behind returns the source behind what is to be around it.
func (c Config) behind() Source {
	g := guarded{source: c.Source, do: c.Do}
	if c.Standby != nil {
		g.next = guarded{source: c.Standby, do: c.StandbyDo}
	}
	return g
}

// asking decides from a source.
func asking(source Source, registered bool) func(context.Context, likes.UserID, []likes.Item, []Decision) error {
	return func(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error {
		facts := make([]Facts, len(items))
		if err := source.Facts(ctx, max(viewer, Anonymous), items, facts); err != nil {
			return err
		}
		for i, f := range facts {
			out[i] = Decide(f, viewer, registered)
		}
		return nil
	}
}

func (g *Guard) now() int64 { return int64(time.Since(g.start)) }

// Open says that nothing restricts anybody, as far as is known without asking.
// A nil guard is always open.
func (g *Guard) Open() bool {
	if g == nil {
		return true
	}
	until := g.until.Load()
	return until > 0 && g.now() < until
}

// One decides about one item. Its error is ErrUnavailable.
func (g *Guard) One(ctx context.Context, viewer likes.UserID, item likes.Item) (Decision, error) {
	if g.Open() {
		return open, nil
	}
	ds, err := g.Look(ctx, viewer, []likes.Item{item})
	if err != nil {
		return Decision{}, err
	}
	return ds.At(0), nil
}

// Decisions are by position; nil if all are visible and shown.
type Decisions []Decision

// At returns the i-th.
func (ds Decisions) At(i int) Decision {
	if ds == nil {
		return open
	}
	return ds[i]
}

// Look decides about items for one viewer. Its error is ErrUnavailable.
func (g *Guard) Look(ctx context.Context, viewer likes.UserID, items []likes.Item) (Decisions, error) {
	if g.Open() {
		return nil, nil
	}
	ask := func(ctx context.Context, _ []likes.UserID, items []likes.Item, out []Decision) error {
		return g.ask(ctx, viewer, items, out)
	}
	return g.look(ctx, ask, slices.Repeat([]likes.UserID{viewer}, len(items)), items)
}

// decider decides about items[i] for viewers[i], without the cache.
type decider func(ctx context.Context, viewers []likes.UserID, items []likes.Item, out []Decision) error

// look decides about items[i] for viewers[i], and asks for the decisions that are not cached.
func (g *Guard) look(ctx context.Context, ask decider, viewers []likes.UserID, items []likes.Item) (Decisions, error) {
	is, err := g.restricted(ctx)
	if is != restricted {
		return is.all(len(items)), nil
	}
	out := make(Decisions, len(items))
	var missing []int
	for i, item := range items {
		e, ok := g.cache.Get(key{viewers[i], item})
		if ok && g.holds(e, viewers[i], item, 0) {
			out[i] = e.Decision
		} else {
			missing = append(missing, i)
		}
	}
	switch {
	case (err != nil || g.resting()) && g.lastKnown(viewers, items, missing, out):
		return out, nil
	case err != nil:
		return nil, err
	}
	for len(missing) > 0 {
		n := min(len(missing), likes.MaxRead)
		if err := g.read(ctx, ask, viewers, items, missing[:n], out); err != nil {
			return nil, err
		}
		missing = missing[n:]
	}
	return out, nil
}

// read asks about the items at some positions and remembers the answers.
func (g *Guard) read(ctx context.Context, ask decider, viewers []likes.UserID, items []likes.Item, at []int, out Decisions) error {
	asked, found, entries := make([]likes.Item, len(at)), make([]Decision, len(at)), make([]entry, len(at))
	users, until := make([]likes.UserID, len(at)), g.now()+int64(g.keep)
	for j, i := range at {
		users[j], asked[j] = viewers[i], items[i]
		entries[j] = entry{until: until, items: g.itemStripe(items[i]).Load(), viewer: g.viewerStripe(viewers[i]).Load()}
	}
	if err := ask(ctx, users, asked, found); err != nil {
		if ctx.Err() == nil { // else the caller left, which says nothing
			g.failed()
		}
		if g.lastKnown(viewers, items, at, out) {
			return nil
		}
		return unavailable(err)
	}
	for j, i := range at {
		out[i] = found[j]
		entries[j].Decision = found[j]
		g.cache.Add(key{viewers[i], items[i]}, entries[j])
	}
	return nil
}

// holds says whether what was remembered still counts, or did less than a while ago.
func (g *Guard) holds(e entry, viewer likes.UserID, item likes.Item, ago time.Duration) bool {
	return g.now() < e.until+int64(ago) && e.items == g.itemStripe(item).Load() && e.viewer == g.viewerStripe(viewer).Load()
}

func (g *Guard) itemStripe(item likes.Item) *atomic.Uint32 {
	return &g.items[maphash.Comparable(g.seed, item)%stripes]
}

func (g *Guard) viewerStripe(viewer likes.UserID) *atomic.Uint32 {
	return &g.viewers[maphash.Comparable(g.seed, viewer)%stripes]
}

// restricted says whether anything restricts anybody, from memory while that is
// fresh. Whoever needs it afresh at the same time shares one look-up. With an error it
// is what was last known, or must be assumed.
func (g *Guard) restricted(ctx context.Context) (restriction, error) {
	switch {
	case g.Open():
		return unrestricted, nil
	case g.restricts == nil:
		return restricted, nil
	}
	switch until := g.until.Load(); {
	case until < 0 && g.now() < -until:
		return restricted, nil
	case g.resting():
		return g.lastRestricted(), nil
	}
	g.mu.Lock()
	rows := g.rows
	g.mu.Unlock()
	// By the number of changes: who comes after a change shares no look-up of
	// before. The look-up outlives a caller who gives up, others wait for it.
	shared := g.flight.DoChan(strconv.FormatUint(rows, 10), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTimeout)
		defer cancel()
		until, is := g.now()+int64(g.keep), unrestricted
		some, err := g.restricts(ctx)
		if err != nil {
			g.failed()
			return nil, err
		}
		if some {
			until, is = -until, restricted
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.rows == rows {
			g.until.Store(until)
		}
		return is, nil
	})
	select {
	case r := <-shared:
		if is, ok := r.Val.(restriction); r.Err == nil && ok {
			return is, nil
		}
		return g.lastRestricted(), unavailable(r.Err)
	case <-ctx.Done():
		return restricted, unavailable(ctx.Err())
	}
}

// lookTimeout bounds the one look-up that all share; a store has bounds of its own.
const lookTimeout = 5 * time.Second

// ForgetItem says that an item, or who is blocked from it, was changed.
func (g *Guard) ForgetItem(item likes.Item) {
	if g == nil {
		return
	}
	g.itemStripe(item).Add(1)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rows++
	g.until.Store(0)
	g.listing.changed(key{item: item}, g.now())
}

// ForgetUsers says that what is between users was changed.
func (g *Guard) ForgetUsers(users ...likes.UserID) {
	if g == nil {
		return
	}
	for _, u := range users {
		g.viewerStripe(u).Add(1)
		g.listing.changed(key{viewer: u}, g.now())
	}
}

// unavailable is what every failure to find out becomes: nothing was applied, and
// a later try can help.
func unavailable(err error) error {
	return likes.Errorf(likes.ErrUnavailable, "refused, since it is not known who may see the item: %w", err)
}
