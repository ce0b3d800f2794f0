// Package preload fills the in-process caches for a page of items with one statement for each database. Without it, an
// item that was not read lately would cost a statement each for its text id, its visibility and its counts, one after
// the other. It is not meant for use outside likectl.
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
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
)

const (
	// minItems is the size of the smallest page. Smaller reads fill the shared cache instead.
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

// Config names a loader's source and caches. Names, Counts and Log may be nil.
type Config struct {
	Source Source
	// Up reports whether the backends are up. Outages are left to the usual path, which has the fallbacks.
	Up     func() bool
	Text   ids.Text
	Names  *ids.Dictionary
	Guard  *visibility.Guard
	Counts Counts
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

// want is one thing to read. Exactly one field is set.
type want struct {
	name            ids.Name
	item, counted   likes.Item
	blocks, follows likes.UserID
	counter         likes.Counter
}

// New returns a loader.
func New(cfg Config) *Loader {
	l := &Loader{cfg: cfg}
	// A batch costs a statement in each database, so with more databases fewer batches run at once.
	l.reads = coalesce.New(max(1, runtime.GOMAXPROCS(0)/2/max(1, cfg.Databases)), maxBatch, l.read)
	return l
}

// Page loads what the caches lack for a viewer's page. Text ids are given as handles, which texts resolves.
func (l *Loader) Page(ctx context.Context, texts *ids.Known, viewer likes.UserID, items []likes.Item, counters []likes.Counter) {
	if l == nil || len(items) < minItems {
		return
	}
	viewer, items, wants := l.likelyKeys(texts, viewer, items)
	if l.cfg.Counts != nil {
		cold := l.cfg.Counts.ColdItems(counters, items)
		for _, item := range cold {
			wants = append(wants, want{counted: item})
		}
		for i := 0; i < len(counters) && len(cold) > 0; i++ {
			wants = append(wants, want{counter: counters[i]})
		}
	}
	rows := l.cfg.Guard.Cold(viewer, items)
	for _, item := range rows.Items {
		wants = append(wants, want{item: item})
	}
	if len(rows.BlocksOf) > 0 {
		wants = append(wants, want{blocks: viewer})
	}
	if len(rows.FollowsOf) > 0 && len(wants) > 0 { // most pages do not need them
		wants = append(wants, want{follows: viewer})
	}
	if failed := l.failed.Load(); len(wants) > 0 && (failed == nil || time.Since(*failed) > timeout) && l.cfg.Up() {
		_ = l.reads.Read(ctx, wants, make([]struct{}, len(wants))) // the usual path tries again, and reports errors
	}
}

// likelyKeys replaces handles by cached keys, or else by the first candidates. It also returns the names to confirm.
func (l *Loader) likelyKeys(texts *ids.Known, viewer likes.UserID, items []likes.Item) (_ likes.UserID, _ []likes.Item, wants []want) {
	if l.cfg.Names == nil {
		return viewer, items, nil
	}
	items = slices.Clone(items)
	names, places := make([]ids.Name, 0, 32), make([]*int64, 0, 32)
	add := func(kind ids.Kind, id *int64) {
		if text := texts[kind][*id]; text != "" {
			names, places = append(names, ids.Name{Kind: kind, Text: l.cfg.Text.Normalize(text)}), append(places, id)
		}
	}
	add(ids.Users, (*int64)(&viewer))
	for i := range items {
		add(ids.Items, (*int64)(&items[i].ID))
	}
	l.cfg.Names.Peek(names, func(i int, key int64, cold bool) {
		if *places[i] = key; cold {
			wants = append(wants, want{name: names[i]})
		}
	})
	return viewer, items, wants
}

func (l *Loader) read(ctx context.Context, wants []want, _ []struct{}) error {
	q, names := queryFor(wants)
	// Each cache notes its state before the statement, so that it notices changes during the statement.
	keepNames, keepRows, keepCounts := func([]ids.Entry) {}, l.cfg.Guard.Expect(&q.RowQuery), func() {}
	if len(names) > 0 {
		q.Names, keepNames = l.cfg.Names.Expect(names)
	}
	if len(q.Counted) > 0 {
		keepCounts = l.cfg.Counts.ExpectCounts(&q)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rows, err := l.cfg.Source.Preload(limited, q)
	if err != nil {
		if ctx.Err() == nil {
			l.pause(ctx, err)
		}
		return err
	}
	keepNames(rows.Names)
	keepRows(rows.Items, rows.Ties)
	keepCounts()
	return nil
}

// pause stops preloading for a moment. It logs the first of a series of failures.
func (l *Loader) pause(ctx context.Context, err error) {
	if last := l.failed.Swap(new(time.Now())); l.cfg.Log != nil && (last == nil || time.Since(*last) > time.Minute) {
		l.cfg.Log.WarnContext(ctx, "the statement for a page's uncached items failed; pages stay correct, but take more statements while this lasts", "error", err)
	}
}

func queryFor(wants []want) (q Query, names []ids.Name) {
	for _, w := range wants {
		switch {
		case w.name.Text != "":
			names = append(names, w.name)
		case w.item != likes.Item{}:
			q.Items = append(q.Items, w.item)
		case w.counted != likes.Item{}:
			q.Counted = append(q.Counted, &Counted{Item: w.counted})
		case w.blocks != 0:
			q.BlocksOf = append(q.BlocksOf, w.blocks)
		case w.follows != 0:
			q.FollowsOf = append(q.FollowsOf, w.follows)
		case !slices.Contains(q.Counters, w.counter):
			q.Counters = append(q.Counters, w.counter)
		}
	}
	for _, c := range q.Counted {
		c.Values = make([]store.CellValue, len(q.Counters))
	}
	return q, names
}
