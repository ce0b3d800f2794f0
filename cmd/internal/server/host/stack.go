package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"likectl/cmd/internal/service"
	"likectl/migrate/regionsync"
	"likectl/pkg/access/visibility"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// Stack is a tier together with its HTTP handlers. A host normally has one stack, and two during a migration.
type Stack struct {
	Assembly *service.Assembly
	Monitor  *breaker.Monitor
	Health   *httpapi.Health
	Feed     *changes.Feed
	// The [Server] sets the next four fields. API and Visibility stay nil in an instance without the API role.
	API        *httpapi.API
	Visibility *visibility.Guard
	Admin      http.Handler
	// StartWorkers is called whenever the stack begins to serve.
	StartWorkers func(context.Context) error
	// Opened is closed when the stack closes. Workers is closed when the stack stops serving.
	Opened, Workers lifecycle.Stack

	host    *Host
	rules   string // see [migrate.Member.Rules]
	calls   calls
	catalog catalogCheck

	warming sync.Mutex
	warmUps int
}

// newStack builds a stack and takes ownership of its tier. The tier's secret must be loaded.
func (h *Host) newStack(ctx context.Context, a *service.Assembly) (s *Stack, err error) {
	s = &Stack{Assembly: a, host: h, rules: a.RulesDigest()}
	s.Opened.Push("tier", a.Close)
	if s.Monitor, err = a.StartProbes(ctx, h.Log); err == nil {
		s.Health = httpapi.NewHealth(h.Log, s.Monitor)
		err = s.openFeed(ctx)
	}
	if err == nil && a.Config.Needs().Regions {
		a.Regions.StartWorkers(ctx, a.Tier, a.Migration, h.RegionMetrics(), s.Health.Stopping)
		if a.Config.Embedded && a.Config.Region == a.Config.Home() {
			err = a.StartEmbedded(ctx, h.Server)
		}
		if err == nil && h.Config.Has(config.RoleAPI) {
			s.awaitJoin(ctx)
			s.warmUp(ctx)
		}
	}
	if err == nil && h.Server != nil {
		err = h.Server.AddHandlers(ctx, s)
	}
	if err != nil {
		return nil, errors.Join(err, s.close(context.WithoutCancel(ctx)))
	}
	if s.API != nil && a.Stores.Regions != nil {
		s.followPromotions(ctx)
	}
	return s, nil
}

// Draining reports whether the stack is about to be replaced, or has been.
func (s *Stack) Draining() bool { return s.host.held.Load() != nil || s.host.Serving() != s }

// warmUp keeps an instance unready until its region has the catalog of a new home region.
func (s *Stack) warmUp(ctx context.Context) {
	if !s.awaitCatalog(ctx) {
		return
	}
	s.addWarmUps(1)
	s.host.Log.Info("not ready until this region has the items, blocks and follows of the new home region")
	s.Opened.Go(ctx, "warming up", func(ctx context.Context) {
		for retry.Sleep(ctx, 200*time.Millisecond) == nil {
			if !s.awaitCatalog(ctx) {
				s.addWarmUps(-1)
				return
			}
		}
	})
}

// addWarmUps counts the reasons why the instance is not ready yet, since they can overlap.
func (s *Stack) addWarmUps(n int) {
	s.warming.Lock()
	defer s.warming.Unlock()
	s.warmUps += n
	s.Health.Warming(s.warmUps > 0)
}

// awaitCatalog gives a region that missed a promotion some time to replace its catalog, in which deleted and private
// items may still be public. It reports whether the catalog is still outdated.
func (s *Stack) awaitCatalog(ctx context.Context) (outdated bool) {
	ctx, cancel := context.WithTimeout(ctx, warmUp)
	defer cancel()
	for {
		if now, err := regionsync.Outdated(ctx, s.Assembly.Databases.Region()); err == nil {
			outdated = now
		}
		if !outdated || retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return outdated
		}
	}
}

func (s *Stack) close(ctx context.Context) error {
	return errors.Join(s.Workers.Close(ctx, s.host.Log), s.Opened.Close(ctx, s.host.Log))
}

// Ready returns nil if all backends are up and counts are fresh.
func (s *Stack) Ready(ctx context.Context) error {
	a := s.Assembly
	for _, b := range a.Tier.Backends {
		if cause := b.Cause(); cause != nil { // Err would describe an outage of the tier that serves
			return fmt.Errorf("%s is down: %w", b.Name(), cause)
		}
	}
	if a.Stores.Cache != nil {
		if err := a.Stores.Cache.Ping(ctx); err != nil {
			return err
		}
	}
	if a.Stores.Log != nil {
		if err := a.Stores.Log.Ping(ctx); err != nil {
			return err
		}
	}
	if a.Tier.Held != nil && a.Tier.Held() == 0 {
		return errors.New("it has no instance id yet")
	}
	// Use a new item id each time, so that the count cannot come from a cache.
	count := a.Tier.Service.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: likes.ItemID(time.Now().UnixMicro())}}, nil)[0]
	if count.Err == nil && count.Source == likes.FromStale {
		return errors.New("its counts are behind the log")
	}
	return count.Err
}
