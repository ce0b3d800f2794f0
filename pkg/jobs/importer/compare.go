package importer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ComparedStore is the service with which a [Comparison] compares its source.
type ComparedStore interface {
	store.Walker
	store.Inspector
	// Barrier waits until all acknowledged writes are applied.
	Barrier(context.Context) error
	Apply(context.Context, []likes.Mutation) []likes.Result
}

// Snapshot says when the source was read.
type Snapshot struct {
	// Complete is a time on the store's clock. The source has all clicks before it, so only those are compared.
	Complete time.Time
	// Certain is false if Complete is an estimate. A repair then changes no click at all.
	Certain bool
	// Settled is when the clicks that the source has will have reached the store too.
	Settled time.Time
}

// Mismatch is the way in which the source and the store differ about a like.
type Mismatch int

// The mismatches.
const (
	OnlyInSource Mismatch = iota
	OnlyInStore
	OtherTime
)

// Difference is a like about which the source and the store differ, with its ids as users know them.
type Difference struct {
	Mismatch                      Mismatch
	User, ItemType, Item, Counter string
	// SourceTime and StoredTime are zero if that side lacks the like or its time.
	SourceTime, StoredTime time.Time
}

// Outcome is the result of a [Comparison], apart from its differences. Each number counts edges.
type Outcome struct {
	// Equal counts the likes that both sides have, with the same time.
	Equal int64
	// Newer counts the edges that differ because of a write that the source is too old to have.
	Newer int64
	// Erased counts the source's likes by erased users.
	Erased int64
	// Deleted counts the likes that differ on deleted items, which a source may leave out.
	Deleted int64
	// Protected counts the differences that a repair leaves alone, because [Snapshot.Certain] is false.
	Protected int64
	// Repairs counts the writes of a repair, by [Mismatch].
	Repairs [3]int64
	// LateClicks counts the repairs that undo a click which is newer than every row of the source. They suggest that the
	// source is outdated.
	LateClicks int64
}

// Comparison finds the differences between a source and a store, and can import them. It covers each pair of a counter
// and an item type for which the source has a row, and the counters that --map names.
//
// It works in four steps, each in its own file. Between them, the rows are in temporary files.
//
//  1. Read sorts the source by edge.
//  2. The join matches it with a scan of the store. An edge that does not match is a suspect.
//  3. Then it follows merges. Each merge that the scan can have seen has begun by now, so it explains its suspects.
//  4. The judge reads each suspect again, once the writes in flight have arrived. Its stored clock shows whether the source
//     could have known of it.
//
// Call Read, Compare and optionally Repair, in that order, and then Close.
type Comparison struct {
	reading  *Import // its reader, lanes and retries also serve the later steps
	store    ComparedStore
	snapshot Snapshot
	source   *sortedRows
	repairs  *spool[replay]
	done     atomic.Int64

	mu     sync.Mutex // guards scopes during Read
	scopes map[scope]bool
}

// scope is a part of the store that the source has rows for.
type scope struct {
	counter  likes.Counter
	itemType likes.ItemType
}

// NewComparison returns a comparison of a reader's rows with a store, or ErrInvalid for a bad configuration. The reader
// needs [ReaderConfig.Compared].
func NewComparison(r *Reader, s ComparedStore, resolver ids.Resolver, snapshot Snapshot, c Config) (*Comparison, error) {
	reading, err := NewImport(r, s.Apply, c)
	if err != nil {
		return nil, err
	}
	reading.SetKeysWith(resolver)
	return &Comparison{reading: reading, store: s, snapshot: snapshot, scopes: map[scope]bool{}}, nil
}

// Done returns the number of rows that the running step has read, compared or written. It may be called concurrently.
func (c *Comparison) Done() int64 { return c.done.Load() }

// Scope names a counter and an item type.
type Scope struct{ Counter, ItemType string }

// Scopes returns the parts of the store that are compared. Call it after Read.
func (c *Comparison) Scopes() (all []Scope) {
	types := c.reading.reader.types
	for _, s := range c.sortedScopes() {
		all = append(all, Scope{types.Counters.Name(s.counter), types.Name(s.itemType)})
	}
	return all
}

// sortedScopes returns the scopes in the order of their edges.
func (c *Comparison) sortedScopes() []scope {
	return slices.SortedFunc(maps.Keys(c.scopes), func(a, b scope) int {
		return cmp.Or(cmp.Compare(a.counter, b.counter), cmp.Compare(a.itemType, b.itemType))
	})
}

// rivals returns the edges that a vote excludes.
func (c *Comparison) rivals(vote likes.Edge) (all []likes.Edge) {
	for _, rival := range c.reading.reader.config.Groups[vote.Counter] {
		all = append(all, likes.Edge{Counter: rival, Item: vote.Item, User: vote.User})
	}
	return all
}

// Close deletes the temporary files.
func (c *Comparison) Close() {
	c.source.close()
	c.repairs.close()
}

// Compare passes each difference to report, and keeps it for Repair.
func (c *Comparison) Compare(ctx context.Context, report func(Difference) error) (Outcome, error) {
	c.done.Store(0)
	if err := c.store.Barrier(ctx); err != nil {
		return Outcome{}, err
	}

	sourceLikes, err := newSpool[edgeRow]()
	if err != nil {
		return Outcome{}, err
	}
	defer sourceLikes.close()

	j := &join{Comparison: c, sourceLikes: sourceLikes}
	suspects, err := sortRows(ctx, func(addSuspect func(edgeRow) error) error {
		if err := j.run(ctx, addSuspect); err != nil {
			return err
		}
		return c.followMerges(ctx, sourceLikes, addSuspect)
	})
	defer suspects.close()
	if err != nil {
		return Outcome{}, err
	}

	if c.repairs, err = newSpool[replay](); err != nil {
		return Outcome{}, err
	}
	judge := &judge{Comparison: c, report: report, outcome: Outcome{Equal: j.equal}}
	err = judge.run(ctx, suspects)
	return judge.outcome, err
}

// Repair imports the differences. In the summary, a superseded one has lost to a click. After an error, comparing and
// repairing again completes the work.
func (c *Comparison) Repair(ctx context.Context) (Summary, error) {
	c.done.Store(0)
	work, err := NewImport(c.reading.reader, c.store.Apply, c.reading.config)
	if err != nil {
		return Summary{}, err
	}
	work.SetKeysWith(c.reading.resolver)

	read := func(ctx context.Context) error {
		return c.repairs.each(ctx, func(differences []replay) error {
			for _, row := range differences {
				work.enqueue(row)
			}
			c.done.Store(work.Done())
			return nil
		})
	}
	sum, err := work.runWith(ctx, read, work.applyAll)
	if err != nil {
		return sum, err
	}
	return sum, c.store.Barrier(ctx)
}
