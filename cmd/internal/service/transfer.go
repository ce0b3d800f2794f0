package service

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// transfer returns the SQL databases, which hold the catalog and the tallies at every tier.
func (a *Assembly) transfer() store.Transfer {
	return a.Stores.All
}

// Contents implements [store.Transfer].
func (a *Assembly) Contents(ctx context.Context) (store.Contents, error) {
	contents, err := a.transfer().Contents(ctx)
	if err != nil {
		return contents, err
	}
	noted, err := a.Databases.Tables()[0].Note(ctx, followsNote)
	contents.HadFollows = noted != ""
	return contents, err
}

// SetStartingTotals implements [store.Transfer]. If an item has been merged, its total is also forwarded to the target of the
// merge, in this region only.
func (a *Assembly) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	changed, err := a.setTotals(ctx, totals)
	if err != nil {
		return changed, err
	}
	merges := a.ItemMerges()
	merges.SetTotal = func(ctx context.Context, total store.StartingTotal) error {
		_, err := a.setTotals(ctx, []store.StartingTotal{total})
		return err
	}
	return changed, merges.ForwardTotals(ctx, totals)
}

// setTotals writes starting totals directly to the databases, and then corrects the cached counts.
func (a *Assembly) setTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	changed, err := a.transfer().SetStartingTotals(ctx, totals)
	if err != nil || a.Tier.Cache == nil {
		return changed, err
	}
	keys := tables.Map(totals, func(total store.StartingTotal) store.Key { return total.Key })
	for part := range slices.Chunk(keys, likes.MaxRead) {
		cached, err := a.Tier.Cache.Compare(ctx, part, false)
		if err == nil && cached.Skipped > 0 {
			err = errors.New("the cache is down")
		}
		if err != nil {
			return nil, likes.Errorf(likes.ErrUncertain, "the totals are stored, but the cache may still have the old counts: %w", err)
		}
	}
	return changed, nil
}
