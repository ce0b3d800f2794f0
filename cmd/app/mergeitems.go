package app

import (
	"context"
	"fmt"

	"likectl/pkg/itemmerge"
	"likectl/pkg/store"
)

// MergeItems merges one item into another.
func (t *Tier) MergeItems(ctx context.Context, r itemmerge.Request) ([]itemmerge.Moved, error) {
	settle := t.cfg.Visibility.Cache + t.Service.Contract().EdgeStaleness
	return itemmerge.Stores{Edges: t.Store, Catalog: t.Catalog, Apply: t.Service.Apply, SetTotal: t.setTotalEverywhere, Settle: settle}.Merge(ctx, r)
}

// setTotalEverywhere sets a starting total in every region: the mirror does not carry them.
func (t *Tier) setTotalEverywhere(ctx context.Context, total store.StartingTotal) error {
	totals := []store.StartingTotal{total}
	if _, err := t.Transfer().SetStartingTotals(ctx, totals); err != nil {
		return err
	}
	for _, p := range t.stores.Peers {
		there, err := p.Open(ctx)
		if err == nil {
			_, err = there.Databases[there.Slots.Cluster(total.Item)].(store.Transfer).SetStartingTotals(ctx, totals) //nolint:forcetypeassert // both SQL stores are one
		}
		if err != nil {
			return fmt.Errorf("region %s: %w", p.Name, err)
		}
	}
	return nil
}
