package reconcile

import (
	"context"

	"likectl/pkg/cells"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Cache is a cache of counters that is compared too.
type Cache interface {
	// Compare looks at the cached values of counters and, unless it is a dry run, removes
	// those that are wrong. A value that is merely on its way is not wrong. What it
	// returns holds beside an error too.
	Compare(ctx context.Context, keys []store.Key, dryRun bool) (Cached, error)
}

// Cached is what was found in a cache.
type Cached struct {
	// Present is the number of counters that had a value there, Skipped that of those
	// which were not compared.
	Present, Skipped int
	// Behind is how many of the present ones were older than the store's: on their way, or
	// written by somebody who does not tell this cache.
	Behind int
	Wrong  []Wrong
}

// Wrong is a cached count that the store does not bear out.
type Wrong struct {
	store.Key
	Cached, Stored int64
	// Removed: the next read fills the cell anew.
	Removed bool
}

// Left returns how many wrong counts are still in the cache.
func (c Cached) Left() (n int64) {
	for _, w := range c.Wrong {
		if !w.Removed {
			n++
		}
	}
	return n
}

// Cells are the cached values of counters as an instance sees them.
type Cells struct {
	Cache *cells.Cache
	// Truth reads what the cells are to hold, from where it is known.
	Truth func(ctx context.Context, keys []store.CellKey, out []store.CellValue) error
	// Forget drops what the instance itself keeps of a counter.
	Forget func(store.CellKey)
}

// Compare holds the cached values of counters against the truth; see [Cache].
//
// The cells are read first. So a value that is older than the truth may be on its way to
// the new one and is only offered it, and one of a newer history is of one that the truth
// was not read in. But a value that is newer, or as new and another number, no protocol has
// put there; or it was right, and somebody has changed the truth since without giving it a
// new version, as a repair does where versions are offsets of a log. Nothing of its own
// would ever take it away. Such a cell is emptied, and then filled by the next read.
// ErrUnavailable says that some of them are not.
func (c Cells) Compare(ctx context.Context, keys []store.Key, dryRun bool) (sum Cached, err error) {
	ask := make([]store.CellKey, len(keys))
	for i, k := range keys {
		ask[i] = store.CellOf(k)
	}
	found, truth := c.Cache.Get(ctx, ask), make([]store.CellValue, len(ask))
	if err := c.Truth(ctx, ask, truth); err != nil {
		return Cached{Skipped: len(keys)}, err
	}
	var old, bad cells.Batch
	for i, f := range found {
		switch {
		case f.Err != nil:
			sum.Skipped++
			continue
		case !f.Present:
			continue
		case f.Before(truth[i]):
			old.Add(ask[i], truth[i])
		case f.CellValue != truth[i] && f.Epoch <= truth[i].Epoch:
			bad.Keys = append(bad.Keys, ask[i])
			sum.Wrong = append(sum.Wrong, Wrong{Key: keys[i], Cached: f.N, Stored: truth[i].N})
		}
		sum.Present++
	}
	if sum.Behind = len(old.Keys); dryRun {
		return sum, nil
	}
	c.Cache.Offer(ctx, &old)
	if len(bad.Keys) == 0 {
		return sum, nil
	}
	for _, k := range bad.Keys {
		c.Forget(k)
	}
	if failed := c.Cache.Drop(ctx, &bad); failed > 0 {
		err = likes.Errorf(likes.ErrUnavailable, "%d wrong counts are still in the cache; the next comparison evicts them", failed)
	}
	for i := range sum.Wrong {
		sum.Wrong[i].Removed = bad.Errs[i] == nil
	}
	return sum, err
}
