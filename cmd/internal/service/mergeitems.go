package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/tiers/tier5"
)

// MergeItems merges one item into another.
func (a *Assembly) MergeItems(ctx context.Context, r itemmerge.Request) ([]itemmerge.Moved, error) {
	if err := a.Stores.Regions.RequireHome("items are merged"); err != nil && !r.DryRun {
		return nil, err
	}
	if err := checkSlotsSettled(a.Stores.Follow, r.From, r.Into); err != nil && !r.DryRun {
		return nil, err
	}
	if !r.DryRun {
		if err := a.checkMergeRules(ctx); err != nil {
			return nil, err
		}
	}
	if err := a.backlogs.CheckUpstream(ctx); err != nil {
		return nil, err
	}
	return a.ItemMerges().Merge(ctx, r)
}

// checkSlotsSettled fails if an item's slot is being moved. Such a slot refuses writes that bypass the log, so a merge
// would delete its source item and then stop halfway.
func checkSlotsSettled(follower *slots.Follower, items ...likes.Item) error {
	if follower == nil {
		return nil
	}
	for _, item := range items {
		if slot := shard.Slot(item); follower.Map().States[slot] != store.SlotSettled {
			return likes.Errorf(likes.ErrInvalid, "slot %d holds one of the items and is being moved to another database; "+
				"merge them when `likectl slots list` shows no move", slot)
		}
	}
	return nil
}

// ItemMerges returns the stores that merge items.
func (a *Assembly) ItemMerges() itemmerge.Stores {
	recorder := a.Stores.Databases[0]
	return itemmerge.Stores{
		Edges: a.Tier.Store, Catalog: a.Tier.Catalog, Apply: a.Tier.Service.Apply, SetTotal: a.setTotalEverywhere,
		Settle: a.Config.Visibility.Cache + a.Tier.Service.Contract().EdgeStaleness, Barrier: a.backlogs.AwaitLocal, Drain: a.backlogs.DrainItem,
		Records: &itemmerge.Records{Recorder: recorder, Databases: a.Databases.Tables()},
		Groups:  a.Tier.Rules().Groups, Registered: a.Config.Items.Registered, OwnerOnlyLikers: len(a.Config.Likers.Owner) > 0,
	}
}

// MergeTargets is [itemmerge.Stores.Targets] behind the database's circuit breaker.
func (a *Assembly) MergeTargets(ctx context.Context, items []likes.Item) (targets map[likes.Item]likes.Item, err error) {
	err = a.guarded(ctx, func(ctx context.Context) (err error) {
		targets, err = a.ItemMerges().Targets(ctx, items)
		return err
	})
	return targets, err
}

// ResumeItemMerges finishes interrupted merges, in case nobody reruns the command.
func (a *Assembly) ResumeItemMerges(ctx context.Context) {
	job := lifecycle.Job{
		Name:    "item merges",
		Warning: "interrupted merges of items cannot be resumed; retrying",
		Log:     a.log,
		Every:   10 * time.Second,
		AtOnce:  true,
	}
	job.Run(ctx, func(ctx context.Context) error {
		if !a.Stores.Regions.IsHome() {
			return lifecycle.ErrDone
		}
		merges, failed := a.ItemMerges().Records.Unfinished(ctx)
		for _, r := range merges {
			if _, err := a.MergeItems(ctx, r); err != nil {
				failed = errors.Join(failed, fmt.Errorf("merge %v into %v: %w", r.From, r.Into, err))
			}
		}
		if failed != nil {
			return failed
		}
		return lifecycle.ErrDone
	})
}

// setTotalEverywhere sets a starting total (an imported count) in every region. Such totals bypass the log, so the mirror
// does not copy them.
func (a *Assembly) setTotalEverywhere(ctx context.Context, total store.StartingTotal) error {
	totals := []store.StartingTotal{total}
	if _, err := a.setTotals(ctx, totals); err != nil {
		return err
	}
	_, err := a.Regions.peers.Sum(ctx, func(_ config.Config, there *tier5.Stores) (int64, error) {
		_, err := there.All.SetStartingTotals(ctx, totals)
		return 0, err
	})
	return err
}
