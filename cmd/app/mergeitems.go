package app

import (
	"context"
	"fmt"

	"likectl/pkg/itemmerge"
	"likectl/pkg/retry"
	"likectl/pkg/store"
)

// MergeItems merges one item into another.
func (t *Tier) MergeItems(ctx context.Context, r itemmerge.Request) ([]itemmerge.Moved, error) {
	if err := t.stores.Regions.RequireHome("items are merged"); err != nil && !r.DryRun {
		return nil, err
	}
	if err := t.checkUpstream(ctx); err != nil {
		return nil, err
	}
	return t.itemMerges().Merge(ctx, r)
}

func (t *Tier) itemMerges() itemmerge.Stores {
	recorder := t.stores.Databases[0].(itemmerge.Recorder) //nolint:forcetypeassert // both SQL stores are one
	return itemmerge.Stores{
		Edges: t.Store, Catalog: t.Catalog, Apply: t.Service.Apply, SetTotal: t.setTotalEverywhere,
		Settle: t.cfg.Visibility.Cache + t.Service.Contract().EdgeStaleness, Barrier: t.localBarrier, Drain: t.drainItem,
		Records: &itemmerge.Records{Recorder: recorder, Databases: t.tables()},
		Groups:  t.Rules().Groups, Registered: t.cfg.Items.Registered,
	}
}

// resumeItemMerges finishes interrupted merges, in case nobody reruns the command.
func (t *Tier) resumeItemMerges(ctx context.Context) {
	for t.stores.Regions.IsHome() {
		merges, err := t.itemMerges().Records.Unfinished(ctx)
		for _, r := range merges {
			if _, failed := t.MergeItems(ctx, r); failed != nil && ctx.Err() == nil {
				t.log.Warn("an interrupted merge of items is still unfinished; retrying", "from", r.From, "into", r.Into, "error", failed)
				err = failed
			}
		}
		if err == nil || retry.Sleep(ctx, resumeEvery) != nil {
			return
		}
	}
}

// setTotalEverywhere sets a starting total in every region: the mirror does not carry them.
func (t *Tier) setTotalEverywhere(ctx context.Context, total store.StartingTotal) error {
	totals := []store.StartingTotal{total}
	if _, err := (transfer{t}).setTotals(ctx, totals); err != nil {
		return err
	}
	for _, p := range t.stores.Regions.Peers() {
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
