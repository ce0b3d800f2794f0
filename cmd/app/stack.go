package app

import (
	"context"
	"errors"
	"net/http"
	"time"

	"likectl/cmd/internal/demo"
	"likectl/pkg/adminapi"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/httpapi"
	"likectl/pkg/ladder"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
	"likectl/pkg/version"
	"likectl/pkg/visibility"
)

// stack is a tier with the handlers over it. A server has one, and two during a migration.
type stack struct {
	*Server
	tier     *Tier
	ladder   *ladder.Ladder
	health   *httpapi.Health
	erasures *erase.Local
	api      *httpapi.API // nil: the instance does not have that role
	admin    http.Handler
	feed     *changes.Feed

	erasureBegun chan struct{} // wakes the worker that finishes erasures
	// visibility is nil if api is.
	visibility *visibility.Guard

	calls   calls
	opened  lifecycle.Stack
	workers lifecycle.Stack // run only in the serving stack
}

// newStack builds the handlers for a tier and takes ownership of it. The tier's secret must be loaded.
func (s *Server) newStack(ctx context.Context, t *Tier) (_ *stack, err error) {
	st := &stack{Server: s, tier: t, erasureBegun: make(chan struct{}, 1)}
	st.opened.Push("tier", t.Close)
	defer func() {
		if err != nil {
			err = errors.Join(err, st.close(context.WithoutCancel(ctx)))
		}
	}()
	if st.ladder, err = ladder.Start(ctx, ladder.Config{Settle: ladder.Settle, Spool: t.Spool, Log: s.log}, t.Backends...); err != nil {
		return nil, err
	}
	st.opened.Push("ladder", st.ladder.Close)
	st.health = httpapi.NewHealth(s.log, st.ladder)
	if err := st.openFeed(ctx); err != nil {
		return nil, err
	}
	if err := st.startRegion(ctx); err != nil {
		return nil, err
	}
	if s.tokens == nil { // it only carries out a migration
		return st, nil
	}
	if err := t.ShareLimits(s.cfg); err != nil {
		return nil, err
	}
	if st.erasures, err = t.receipts(s.cfg, migratingErasures{t.Erasures, &s.host}); err != nil {
		return nil, err
	}
	st.admin = st.adminHandler()
	if !s.cfg.Has(config.RoleAPI) {
		return st, nil
	}
	if t.cfg.Needs().Regions {
		st.warmUp(ctx)
	}
	st.visibility, err = st.openSight(ctx, s.outside)
	if err == nil {
		st.api, err = st.apiHandler(ctx, st.visibility)
	}
	if err == nil {
		st.opened.Push("streams", func(context.Context) error { st.api.EndStreams(); return nil })
	}
	return st, err
}

// spoolEvery is how often tier 1 checks a spool that a migration has left it.
const spoolEvery = 200 * time.Millisecond

// startWorkers starts the serving stack's background work.
func (s *stack) startWorkers(ctx context.Context) error {
	s.startFeed(ctx)
	if s.erasures != nil {
		s.workers.Go(ctx, "erasures", s.resumeErasures)
		s.workers.Go(ctx, "item merges", s.tier.resumeItemMerges)
	}
	if s.api != nil && s.tier.side.Needs().Cache {
		s.workers.Go(ctx, "erased users", func(ctx context.Context) { s.tier.ErasedUsers.Follow(ctx, s.tier.tables()[0]) })
	}
	if waiting := s.tier.local.spool; waiting != nil {
		waiting.ResolveWith(s.tier.ids.Resolver)
		s.workers.Go(ctx, "spool's erasures", func(ctx context.Context) { waiting.ForgetErased(ctx, s.tier.People, s.log) })
		if !s.tier.side.Needs().Cache {
			s.workers.Go(ctx, "spool", func(ctx context.Context) {
				spool.Replay(ctx, waiting, spoolEvery, func() bool { return true }, s.tier.Service.Apply, s.metrics.Replayed)
			})
		}
	}
	if s.reconciling == nil {
		return nil
	}
	return s.reconciling(s)
}

func (s *stack) close(ctx context.Context) error {
	return errors.Join(s.workers.Close(ctx, s.log), s.opened.Close(ctx, s.log))
}

// ready returns nil if all backends are up and counts are fresh.
func (s *stack) ready(ctx context.Context) error {
	t := s.tier
	for _, b := range t.Backends {
		if !b.Up() {
			return b.Err()
		}
	}
	if t.stores.Cache != nil {
		if err := t.stores.Cache.Ping(ctx); err != nil {
			return err
		}
	}
	if t.stores.Log != nil {
		if err := t.stores.Log.Ping(ctx); err != nil {
			return err
		}
	}
	if t.Held != nil && t.Held() == 0 {
		return errors.New("it has no instance id yet")
	}
	count := t.Service.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: likes.ItemID(time.Now().UnixMicro())}}, nil)[0] // never a cached one
	if count.Err == nil && count.Source == likes.FromStale {
		return errors.New("its counts are behind the log")
	}
	return count.Err
}

func (s *stack) apiHandler(ctx context.Context, guard *visibility.Guard) (*httpapi.API, error) {
	types, err := s.cfg.ItemTypes()
	if err != nil {
		return nil, err
	}
	versions, err := version.New(s.tier.Secret)
	if err != nil {
		return nil, err
	}
	rates, err := rates(s.cfg, s.tier.Limits, s.metrics, s.log)
	if err != nil {
		return nil, err
	}
	byTime, err := s.tier.openByTime(ctx)
	if err != nil {
		return nil, err
	}
	var page http.Handler
	if s.cfg.Demo {
		page = adminapi.LocalOnly(demo.Page{Text: s.cfg.IDs.Text(), ItemType: s.itemType(), Tokens: s.tokens, Activity: &demo.Activity{Feed: s.feed, Catalog: s}})
	}
	asked := catalog{s.tier.Catalog, s.tier}
	return httpapi.New(httpapi.Config{
		Service: s.tier.Service, Guard: guard, Catalog: asked, Auth: s.tokens, Versions: versions, Types: types, Health: s.health,
		Limits: httpapi.Limits{
			MaxBody: s.cfg.HTTP.MaxBody, RequestTimeout: s.cfg.HTTP.RequestTimeout, MinVersionWait: s.cfg.HTTP.MinVersionWait,
			MaxInFlight: s.cfg.HTTP.MaxInFlight, MaxWait: s.cfg.HTTP.MaxWait,
		},
		IDs: s.tier.ids, Counters: apiCounters(s.cfg), ByTime: byTime, Live: httpapi.Live(s.cfg.Live), Demo: page,
		Deferrer: s.tier.deferrer, LateRegions: s.tier.lateRegions,
		Rates: rates, Writer: s.tier.Writer(), Likers: audiences(s.cfg),
		Abuse: s.guard, DeviceHeader: s.cfg.Abuse.DeviceHeader, OwnerOf: ownersFrom(asked),
		CORS:     httpapi.CORS{Origins: s.cfg.HTTP.CORS.Origins, MaxAge: s.cfg.HTTP.CORS.MaxAge},
		Gzip:     s.cfg.HTTP.Gzip,
		BasePath: s.cfg.HTTP.BasePath,
		Erase:    s.eraseFunc(),
		Activity: s.activity(),
		Observer: s.metrics, Tracer: s.tracer, UserHash: s.tier.UserHash, Logger: s.log,
	})
}

// adminHandler returns the admin listener's routes that depend on the tier.
func (s *stack) adminHandler() http.Handler {
	mux := httpapi.NewAdmin(s.health)
	config := adminapi.Config{
		Service: ruledService{s.tier.Service, s.tier.Writer()}, Votes: s.tier.Conflicts(),
		Auditor: s.tier.Auditor, Walker: s.tier.Walker, Hot: s.hot, Shards: s.tier.Shards, Erasures: s.erasuresWithSpool(), Types: s.cfg.Items.Types,
		Authorize: adminapi.AdminOnly(s.tokens), Log: s.log, Transfer: s.tier.Transfer(),
		IDs: s.tier.ids, Counters: s.tier.Counters, MergeItems: s.tier.MergeItems,
		Cache: s.tier.Cache, Drifted: s.metrics.Drifted, Reconciled: s.metrics.Reconciled,
	}
	if waiting := s.tier.stores.Spool; waiting != nil {
		config.Spool = waiting
	}
	mux.Handle("/admin/v1/", adminapi.New(config).WithCatalog(s).WithBackup(s.tier.Backup).WithChanges(s.tier.readChanges))
	return mux
}
