package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/tiers/tier5"
)

const catalogCheckEvery = 100 * time.Millisecond

var errOldCatalog = likes.Errorf(likes.ErrUnavailable, "this region is copying the items, blocks and follows of a new home region; nothing was applied")

// catalogCheck remembers the results of [Stack.CheckCatalog].
type catalogCheck struct {
	passed atomic.Int64 // the topology's epoch
	mu     sync.Mutex
	failed time.Time // zero if the last check passed
}

// CheckCatalog fails from the moment that this process learns of a promotion that its region has missed, until the region
// has the new catalog. In the old one, deleted and private items may still be public.
func (s *Stack) CheckCatalog(ctx context.Context) error {
	c, regions := &s.catalog, s.Assembly.Stores.Regions
	if regions.IsHome() || regions.View().Epoch <= c.passed.Load() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v := regions.View()
	if v.Epoch <= c.passed.Load() {
		return nil
	} else if time.Since(c.failed) < catalogCheckEvery {
		return errOldCatalog
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.host.Config.HTTP.RequestTimeout)
	defer cancel()
	if missed, err := regionsync.MissedPromotion(ctx, s.Assembly.Databases.Region(), v.Topology); missed || err != nil {
		c.failed = time.Now()
		return errOldCatalog
	}
	if !c.failed.IsZero() { // the caches may not have seen the last copied rows
		s.Assembly.Journal.Touch(journal.All)
		s.Visibility.ForgetItem(likes.Item{})
	}
	c.failed = time.Time{}
	c.passed.Store(v.Epoch)
	return nil
}

// followPromotions runs pauseForCatalog for each topology. The first check comes before the instance can report ready.
func (s *Stack) followPromotions(ctx context.Context) {
	failed := s.CheckCatalog(ctx) != nil
	if failed {
		s.addWarmUps(1)
	}
	s.Opened.Go(ctx, "promotions", func(ctx context.Context) {
		if failed {
			s.pauseForCatalog(ctx, nil)
			s.addWarmUps(-1)
		}
		s.Assembly.Stores.Regions.EachView(ctx, s.pauseForCatalog)
	})
}

// pauseForCatalog keeps the instance unready and without streams while [Stack.CheckCatalog] fails.
func (s *Stack) pauseForCatalog(ctx context.Context, _ *tier5.View) {
	if s.CheckCatalog(ctx) == nil {
		return
	}
	s.host.Log.Warn("this region has missed a promotion; requests get 503 until it has the items, blocks and follows of the new home region")
	s.addWarmUps(1)
	defer s.addWarmUps(-1)
	for err := error(nil); err == nil && s.CheckCatalog(ctx) != nil; err = retry.Sleep(ctx, catalogCheckEvery) {
		s.API.EndStreams()
	}
}
