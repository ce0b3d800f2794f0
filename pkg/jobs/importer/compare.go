package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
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
	// Certain is false if Complete is an estimate. A repair then undoes no click at all.
	Certain bool
	// Settled is when the clicks that the source has will have reached the store too.
	Settled time.Time
}

// Differences is the result of a [Comparison]. Each number counts edges.
type Differences struct {
	// Equal counts the likes that both sides have.
	Equal int64
	// OnlySource and OnlyStored are the likes that one side lacks.
	OnlySource, OnlyStored Difference
	// Newer counts the edges that differ because of a write that the source is too old to have.
	Newer int64
	// Erased counts the source's likes by erased users.
	Erased int64
	// Protected counts the differences that a repair leaves alone, because [Snapshot.Certain] is false.
	Protected int64
	// Likes and Unlikes count the writes of a repair.
	Likes, Unlikes int64
}

// Agree reports whether both sides have the same likes.
func (d Differences) Agree() bool { return d.OnlySource.N+d.OnlyStored.N == 0 }

// Difference counts likes, and names the first of them.
type Difference struct {
	N        int64
	Examples []Example

	first []edgeRow
}

// Example is a like, with its ids as users know them. LikedAt is zero if it is unknown.
type Example struct {
	User, ItemType, Item, Counter string
	LikedAt                       time.Time
}

// maxDifferences is the number of examples in a [Difference].
const maxDifferences = 10

func (d *Difference) add(r edgeRow) {
	d.N++
	if len(d.first) < maxDifferences {
		d.first = append(d.first, r)
	}
}

// Comparison finds the likes that only a source or only a store has, and can make the store agree with the source. It
// covers each pair of a counter and an item type for which the source has a row, and the counters that --map names.
//
// It sorts the source by edge, and merges it with a scan of the store. Neither side is a snapshot of the other, so each
// difference is read again once the writes in flight have arrived. Its stored clock then shows whether the source could
// have known of it.
//
// Call Read, Compare and optionally Repair, in that order, and then Close.
type Comparison struct {
	work     *Import // reads, looks up text ids and writes, with an import's retries
	store    ComparedStore
	snapshot Snapshot
	scopes   map[scope]bool
	source   *sortedRows
	repairs  *sortedRows
	done     atomic.Int64
}

// scope is a part of the store that the source has rows for.
type scope struct {
	counter  likes.Counter
	itemType likes.ItemType
}

// NewComparison returns a comparison of a reader's rows with a store, or ErrInvalid for a bad configuration.
func NewComparison(r *Reader, s ComparedStore, resolver ids.Resolver, snapshot Snapshot, c Config) (*Comparison, error) {
	work, err := NewImport(r, s.Apply, c)
	if err != nil {
		return nil, err
	}
	work.SetKeysWith(resolver)
	return &Comparison{work: work, store: s, snapshot: snapshot, scopes: map[scope]bool{}}, nil
}

// Done returns the number of rows that the running step has read, compared or written. It may be called concurrently.
func (c *Comparison) Done() int64 { return c.done.Load() }

// Scope names a counter and an item type.
type Scope struct{ Counter, ItemType string }

// Scopes returns the parts of the store that are compared. Call it after Read.
func (c *Comparison) Scopes() (all []Scope) {
	types := c.work.reader.types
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

// Close deletes the temporary files.
func (c *Comparison) Close() {
	c.source.close()
	c.repairs.close()
}

// Compare returns the differences, and prepares their repair.
func (c *Comparison) Compare(ctx context.Context) (d Differences, err error) {
	c.done.Store(0)
	if err := c.store.Barrier(ctx); err != nil {
		return d, err
	}
	c.repairs, err = sortRows(ctx, func(addRepair func(edgeRow) error) error {
		j := &join{Comparison: c, found: &d, addRepair: addRepair}
		return j.run(ctx)
	})
	if err != nil {
		return d, err
	}

	if d.OnlySource.Examples, err = c.examples(ctx, d.OnlySource.first); err != nil {
		return d, err
	}
	d.OnlyStored.Examples, err = c.examples(ctx, d.OnlyStored.first)
	return d, err
}

func (c *Comparison) examples(ctx context.Context, rows []edgeRow) (all []Example, err error) {
	types := c.work.reader.types
	for _, r := range rows {
		e := Example{ItemType: types.Name(r.edge.Item.Type), Counter: types.Counters.Name(r.edge.Counter)}
		if e.User, err = c.idText(ctx, r, ids.Users, int64(r.edge.User)); err != nil {
			return nil, err
		}
		if e.Item, err = c.idText(ctx, r, ids.Items, int64(r.edge.Item.ID)); err != nil {
			return nil, err
		}
		if at := time.UnixMicro(r.likedAt).UTC(); (likes.Member{LikedAt: at}).Dated() {
			e.LikedAt = at
		}
		all = append(all, e)
	}
	return all, nil
}

func (c *Comparison) idText(ctx context.Context, r edgeRow, kind ids.Kind, key int64) (string, error) {
	if !c.work.reader.config.Text.Of(kind) {
		return fmt.Sprint(key), nil
	}
	if r.newIDs != nil && r.newIDs[kind] != "" {
		return r.newIDs[kind], nil
	}
	texts, err := c.work.texts(ctx, []int64{key})
	if texts[key] == "" {
		return fmt.Sprintf("(key %d)", key), err
	}
	return texts[key], err
}
