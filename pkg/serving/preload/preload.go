// Package preload reads what the records of a page lack (pkg/serving/page), with one statement for each database.
// It is not meant for use outside likectl.
//
// A text id's key is almost always the first candidate, so the statement can read the rows of that key before it is
// confirmed. A primary's rows go into the caches. A replica's go only to the pages that asked, in an [Outage].
package preload

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

const (
	maxBatch       = 4 * likes.MaxRead
	defaultTimeout = 5 * time.Second
)

// Counts is a service that caches counts.
type Counts interface {
	// LocalCache returns the cache and its current generation.
	LocalCache() (counts *localcache.Counts, generation int64)
	// ExpectCounts completes a query that is about to run. The returned function caches the results.
	ExpectCounts(q *store.PreloadQuery) (keep func())
}

// Config names a loader's sources and caches. Names and Counts may be nil.
type Config struct {
	// Sources has an entry for each database. Home returns the index of the one that has an item's row, and may be nil
	// if there is only one.
	Sources []Database
	Home    func(likes.Item) int
	// Timeout is the time that a request has. The default is 5 s.
	Timeout time.Duration
	// Journaled, if not nil, reports whether no change can bypass the journal unnoticed. Records then live for an hour.
	Journaled func() bool

	Text   ids.Text
	Names  *ids.Dictionary
	Guard  *visibility.Guard
	Counts Counts
	// Records is the table that Names, Guard and Counts share. Without it, each looks the items up in its own.
	Records *localcache.Records

	// Log, if not nil, receives the failures of [Loader.Renew].
	Log *slog.Logger
}

// Loader reads records. It is safe for concurrent use, and concurrent pages share a statement. A nil Loader does nothing.
type Loader struct {
	cfg   Config
	reads *coalesce.Reader[Want, *Outage]
}

// Want is one thing to read: parts of an item's record, a user's text id, blocks or follows, or a counter of all items.
type Want struct {
	Item likes.Item
	Name ids.Name
	// Facts and Counts ask for those parts of the item. Whole starts a new life of its record.
	Facts, Counts, Whole bool
	BlocksOf, FollowsOf  likes.UserID
	Counter              likes.Counter
	// renewName asks for the text id that owns the item's key.
	renewName bool
}

// Outage holds the outcome of the statements that a primary has not answered. Pages share it, and must not modify it.
type Outage struct {
	Names   map[ids.Name]Replicated
	Catalog visibility.Fallback
}

// Replicated is the entry that a replica has at a name's likely key, which is zero if the key is unused.
type Replicated struct {
	Entry ids.Entry
	// Answered says whether a replica has answered. Err is the error for a name that stays unknown.
	Err      error
	Answered bool
}

// New returns a loader.
func New(cfg Config) *Loader {
	if cfg.Records == nil {
		cfg.Records = records.New(0)
	}
	cfg.Sources = slices.Clone(cfg.Sources)
	for i := range cfg.Sources {
		cfg.Sources[i].answered = new(atomic.Pointer[time.Time])
	}
	cfg.Timeout = cmp.Or(cfg.Timeout, defaultTimeout)
	l := &Loader{cfg: cfg}
	// A batch costs a statement in each database, so with more databases fewer batches run at once.
	concurrency := runtime.GOMAXPROCS(0) / 2 / len(cfg.Sources)
	// All databases have the same number of connections, so the spares of the first one stand for all.
	spares := coalesce.SparesOf(cfg.Sources[0].Primary)
	l.reads = coalesce.New(max(1, concurrency), maxBatch, l.read).Overlap(spares)
	return l
}

// Config returns the loader's configuration, with its defaults.
func (l *Loader) Config() Config { return l.cfg }

// Load reads the wanted rows. The result is empty if the primaries have answered. Rows can be neither cached nor in
// the result, for example if they have changed during the statement, or have moved to another database.
func (l *Loader) Load(ctx context.Context, wants []Want) Outage {
	if len(wants) == 0 {
		return Outage{}
	}
	outages := make([]*Outage, len(wants))
	if err := l.reads.Read(ctx, wants, outages); err != nil {
		return Outage{} // the request has ended
	}
	return *outages[0]
}

// read runs the statements of a batch, and gives every want the same result.
func (l *Loader) read(ctx context.Context, wants []Want, outages []*Outage) error {
	b := l.newBatch(wants)
	b.run(ctx, Database.read)
	outage := b.outage()
	for i := range outages {
		outages[i] = outage
	}
	return nil
}
