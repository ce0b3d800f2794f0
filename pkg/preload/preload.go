// Package preload finds the records of a request's items (pkg/internal/records), and reads the missing ones with one
// statement for each database. It is not meant for use outside likectl.
//
// A text id's key is almost always the first candidate, so the statement can read the rows of that key before it is
// confirmed. Preloading decides nothing: the request then takes its usual path, which reads whatever is still missing.
package preload

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/coalesce"
	"likectl/pkg/ids"
	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
)

const (
	// minItems is the size of the smallest page whose counts are loaded. Smaller reads fill the shared cache instead.
	minItems = 5
	// timeout limits a statement, and is also the pause after a failed one.
	timeout  = time.Second
	maxBatch = 4 * likes.MaxRead
)

// Query asks for the rows that some pages lack.
type Query struct {
	Names []int64
	visibility.RowQuery
	// Counters are read for each item in Counted.
	Counters []likes.Counter
	Counted  []*Counted
	// Topic is set from tier 3 on, and Striped from tier 4 on. They decide where counts and their versions are stored.
	Topic   string
	Striped bool
}

// Counted is an item whose counts are wanted.
type Counted struct {
	likes.Item
	Database, Partition int
	// Values receives the counts, in the order of Query.Counters.
	Values []store.CellValue
}

// Rows holds the text ids and catalog rows that exist, in any order.
type Rows struct {
	Names []ids.Entry
	Items []visibility.Item
	Ties  []visibility.Tie
}

// Source is a store that answers a query with one statement for each database.
type Source interface {
	Preload(ctx context.Context, q Query) (Rows, error)
}

// Counts is a service that caches counts.
type Counts interface {
	// ColdItems returns the items whose counts should be preloaded.
	ColdItems(counters []likes.Counter, items []likes.Item) []likes.Item
	// ExpectCounts completes a query that is about to run. The returned function caches the results.
	ExpectCounts(q *Query) (keep func())
}

// Cached is a [Counts] that gives access to its cache.
type Cached interface {
	// Near returns the cache and its current generation.
	Near() (counts *near.Counts, generation int64)
}

// Config names a loader's source and caches. Names, Counts and Log may be nil.
type Config struct {
	Source Source
	// Up reports whether the backends are up. Outages are left to the usual path, which has the fallbacks.
	Up     func() bool
	Text   ids.Text
	Names  *ids.Dictionary
	Guard  *visibility.Guard
	Counts Counts
	// Records is the table that Names, Guard and Counts share. Without it, each looks the items up in its own.
	Records *near.Records
	// Databases is the number of databases behind Source.
	Databases int
	Log       *slog.Logger
}

// Loader preloads pages. It is safe for concurrent use, and concurrent pages share a statement. A nil Loader does nothing.
type Loader struct {
	cfg    Config
	reads  *coalesce.Reader[want, struct{}]
	failed atomic.Pointer[time.Time]
}

// want is one thing to read: parts of an item's record, a user's text id, blocks or follows, or a counter of all items.
type want struct {
	item likes.Item
	name ids.Name
	// key asks for the text id that owns the item's key. whole starts a new life of the record.
	key, facts, counts, whole bool
	blocks, follows           likes.UserID
	counter                   likes.Counter
}

// New returns a loader.
func New(cfg Config) *Loader {
	if cfg.Records == nil {
		cfg.Records = records.New(0)
	}
	l := &Loader{cfg: cfg}
	// A batch costs a statement in each database, so with more databases fewer batches run at once.
	l.reads = coalesce.New(max(1, runtime.GOMAXPROCS(0)/2/max(1, cfg.Databases)), maxBatch, l.read)
	return l
}

func (l *Loader) read(ctx context.Context, wants []want, _ []struct{}) error {
	q, names := queryFor(wants)
	// Each cache notes its state before the statement, so that it notices changes during the statement.
	keepNames, keepRows, keepCounts := func([]ids.Entry) {}, l.cfg.Guard.Expect(&q.RowQuery), func() {}
	if len(q.Names) > 0 {
		keepNames = l.cfg.Names.ExpectRenewal()
	} else if len(names) > 0 {
		q.Names, keepNames = l.cfg.Names.Expect(names)
	}
	if len(q.Counted) > 0 {
		keepCounts = l.cfg.Counts.ExpectCounts(&q)
	}
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rows, err := l.cfg.Source.Preload(limited, q)
	if err != nil {
		if ctx.Err() == nil {
			l.pause(ctx, err)
		}
		return err
	}
	keepRows(rows.Items, rows.Ties)
	keepCounts()
	keepNames(rows.Names) // last, since a text id makes no record
	for i := range wants {
		if wants[i].whole {
			l.cfg.Records.Loaded(wants[i].item, began)
		}
	}
	return nil
}

// pause stops preloading for a moment. It logs the first of a series of failures.
func (l *Loader) pause(ctx context.Context, err error) {
	if last := l.failed.Swap(new(time.Now())); l.cfg.Log != nil && (last == nil || time.Since(*last) > time.Minute) {
		l.cfg.Log.WarnContext(ctx, "the statement for a page's uncached items failed; pages stay correct, but take more statements while this lasts", "error", err)
	}
}

func queryFor(wants []want) (q Query, names []ids.Name) {
	asked := make(map[likes.Item]want, len(wants)) // two requests may want different parts of an item
	for _, w := range wants {
		if w.name.Text != "" {
			names = append(names, w.name)
		} else if w.key {
			q.Names = append(q.Names, int64(w.item.ID))
		}
		switch before := asked[w.item]; {
		case w.item != likes.Item{}:
			if w.facts && !before.facts {
				q.Items = append(q.Items, w.item)
			}
			if w.counts && !before.counts {
				q.Counted = append(q.Counted, &Counted{Item: w.item})
			}
			asked[w.item] = want{facts: w.facts || before.facts, counts: w.counts || before.counts}
		case w.blocks != 0:
			q.BlocksOf = append(q.BlocksOf, w.blocks)
		case w.follows != 0:
			q.FollowsOf = append(q.FollowsOf, w.follows)
		case w.counter != 0 && !slices.Contains(q.Counters, w.counter):
			q.Counters = append(q.Counters, w.counter)
		}
	}
	for _, c := range q.Counted {
		c.Values = make([]store.CellValue, len(q.Counters))
	}
	return q, names
}
