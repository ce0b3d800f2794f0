// Package erasure completes an erasure beyond the tables. It reaches the copies that package derived declares,
// in all regions and in both tiers of a migration.
package erasure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/pkg/changes"
	"likectl/pkg/jobs/derived"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Process has the state that changes while a tier is open.
type Process interface {
	// NewFeed returns a change feed.
	NewFeed() *changes.Feed
	// FeedRuns reports whether this process runs the feed's jobs.
	FeedRuns() bool
	// Migration returns the newest migration record.
	Migration() *migrate.Record
	// Striped returns the copies of this process's tier that has an edge store, or nil.
	Striped() *Copies
	// Embedded returns the copies of a region that runs in this process, or nil.
	Embedded(region string) *Copies
}

// Copies is the derived copies of a service, as one open tier reaches them.
type Copies struct {
	*settings.Databases
	Process

	Side migrate.Side
	// Serve is set in a server. Migrated is set if a migration record has chosen Side.
	Serve, Migrated bool
	Backlogs        *backlogs.Waiter
	Redis           *Redis
	Log             *slog.Logger

	// feeds maps a region's name to its feed, which remembers the leases that it has seen.
	feeds sync.Map
	// prepared holds the users with unfinished erasures for whom [derived.Region.BeforeErase] has succeeded.
	prepared sync.Map
}

// Erase implements [erase.Copies].
func (d *Copies) Erase(ctx context.Context, user likes.UserID) error {
	return d.inAllRegions(ctx, func(r *derived.Region) error { return r.Erase(ctx, user) })
}

// Search implements [erase.Copies].
func (d *Copies) Search(ctx context.Context, user likes.UserID) error {
	return d.inAllRegions(ctx, func(r *derived.Region) error { return r.Search(ctx, user) })
}

// WalkItems implements [keycollect.Copies].
func (d *Copies) WalkItems(ctx context.Context, visit func(likes.ItemID)) error {
	var one sync.Mutex
	return d.inAllRegions(ctx, func(r *derived.Region) error {
		one.Lock()
		defer one.Unlock()
		return r.WalkItems(ctx, visit)
	})
}

// Collect implements [keycollect.Copies].
func (d *Copies) Collect(ctx context.Context, counts []store.Key) error {
	return d.inAllRegions(ctx, func(r *derived.Region) error { return r.Collect(ctx, counts) })
}

// inAllRegions calls f concurrently with the copies of each region.
func (d *Copies) inAllRegions(ctx context.Context, f func(*derived.Region) error) error {
	call := func(r *derived.Region, err error) error {
		if err != nil {
			return err
		}
		return f(r)
	}
	peers := d.Backlogs.Peers.All()
	errs := make([]error, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() {
			if err := call(d.InPeer(ctx, p)); err != nil {
				errs[i] = fmt.Errorf("region %s: %w", p.Name, err)
			}
		})
	}
	err := call(d.inOwnRegion(ctx))
	all.Wait()
	return errors.Join(errors.Join(errs...), err)
}

// Preparing returns a store that calls [derived.Region.BeforeErase] before this process takes its first step in an erasure.
func (d *Copies) Preparing(s store.Eraser) store.Eraser { return preparedErasures{s, d} }

type preparedErasures struct {
	store.Eraser
	d *Copies
}

// StepErase implements [store.Eraser].
func (e preparedErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if _, done := e.d.prepared.Load(user); !done {
		own, err := e.d.inOwnRegion(ctx)
		if err == nil {
			err = own.BeforeErase(ctx, user)
		}
		if err != nil {
			return store.Erasure{}, err
		}
		e.d.prepared.Store(user, true)
	}
	at, err := e.Eraser.StepErase(ctx, user, limit)
	if !at.Finished.IsZero() {
		e.d.prepared.Delete(user)
	}
	return at, err
}
