package server

import (
	"context"
	"io"
	"net/http"
	"time"

	"likectl/cmd/internal/server/demo"
	"likectl/cmd/internal/server/host"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/httpserver"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/serving/followedlikers"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// stack builds the handlers and workers of a [host.Stack].
type stack struct {
	*Server
	*host.Stack
	erasures *erase.Worker
}

// AddHandlers implements [host.Server].
func (s *Server) AddHandlers(ctx context.Context, to *host.Stack) error {
	receipts, err := to.Assembly.Receipts(to.Assembly.Config)
	if err != nil {
		return err
	}
	to.Health.Tier = to.Assembly.Config.Tier
	to.Monitor.AlsoReport(s.providerStatus(time.Now()))
	st := &stack{s, to, erase.NewWorker(receipts)}
	if waiting := to.Assembly.Stores.Spool; waiting != nil {
		st.erasures.Registry = spoolErasures{Registry: receipts, Spool: waiting}
	}
	to.Admin = st.adminHandler()
	to.StartWorkers = st.startWorkers
	if !s.cfg.Has(config.RoleAPI) {
		return nil
	}
	to.Visibility, err = st.openVisibility(ctx)
	if err != nil {
		return err
	}
	to.API, err = st.apiHandler(ctx)
	if err != nil {
		return err
	}
	to.Opened.Push("streams", func(context.Context) error {
		to.API.EndStreams()
		return nil
	})
	return nil
}

// spoolEvery is how often tier 1 checks the spool for writes to replay. Tier 1 has a spool only after a migration
// from a higher tier.
const spoolEvery = 200 * time.Millisecond

// startWorkers starts the background jobs: erasures, item merges, spool maintenance and the reconciler.
func (s *stack) startWorkers(ctx context.Context) error {
	s.Workers.Go(ctx, "erasures", func(ctx context.Context) { s.erasures.Run(ctx, s.cfg.Erase.MaxRate, s.log) })
	s.Workers.Go(ctx, "item merges", s.Assembly.ResumeItemMerges)
	if waiting := s.Assembly.LocalSpool(); waiting != nil {
		waiting.ResolveWith(s.Assembly.Codec.Resolver)
		s.Workers.Go(ctx, "spool's erasures", func(ctx context.Context) { waiting.ForgetErased(ctx, s.Assembly.Tier.Users, s.log) })
		if !s.Assembly.Migration.Side.Needs().Cache {
			s.Workers.Go(ctx, "spool", func(ctx context.Context) {
				spool.Replay(ctx, waiting, spoolEvery, func() bool { return true }, s.Assembly.Tier.CheckSpooled(s.Assembly.Tier.Service.Apply), s.metrics.Replayed)
			})
		}
	}
	if s.recent == nil {
		return nil
	}
	return s.startReconciler() //nolint:contextcheck // the reconciler runs in the background until it is closed
}

func (s *stack) apiHandler(ctx context.Context) (*httpapi.API, error) {
	versions, err := versiontoken.NewRotating(s.Assembly.Secret, s.cfg.Auth.Second())
	if err != nil {
		return nil, err
	}
	rates, err := s.rates()
	if err != nil {
		return nil, err
	}
	var eraseUser httpapi.EraseFunc
	if s.cfg.Erase.API {
		eraseUser = s.erasures.Erase
	}
	catalog := s.Assembly.GuardedCatalog()
	policy := s.Assembly.Config.Policy() // a migration's target may have added rules
	loader := s.Assembly.Preloader(s.Visibility)
	s.Opened.Go(ctx, "renewal of items", loader.Renew)
	return httpapi.New(httpapi.Config{
		// The data.
		Service:      s.Assembly.Tier.Service,
		ByTime:       s.Assembly.Tier.Service,
		Writer:       s.Assembly.Writer(),
		Catalog:      catalog,
		CheckCatalog: s.checkStore,
		Preload:      loader,
		IDs:          s.Assembly.Codec,
		Deferrer:     s.Assembly.Deferrer,
		Types:        s.types,
		Counters:     service.APICounters(s.cfg),
		Versions:     versions,
		MergeTargets: s.Assembly.MergeTargets,
		LateRegions:  s.Assembly.Regions.Late,

		// Access control.
		Auth:         s.tokens,
		Guard:        s.Visibility,
		Likers:       httpapi.AudiencesOf(policy, tables.Map(s.cfg.Likers.Everyone, s.cfg.Counters.Set)),
		RefuseOwn:    policy.RefuseOwn,
		PublicOwners: !s.cfg.Top.PrivateOwners,
		Rates:        rates,
		Abuse:        s.guard,
		DeviceHeader: s.cfg.Abuse.DeviceHeader,
		OwnerOf:      ownersFrom(catalog),

		// Optional routes.
		Live:     httpapi.Live(s.cfg.Live),
		Activity: s.activity(),
		Erase:    eraseUser,
		Demo:     s.demoPage(),

		// HTTP.
		Limits:   s.requestLimits(),
		Reads:    &s.Assembly.Tier.Reads,
		CORS:     httpapi.CORS{Origins: s.cfg.HTTP.CORS.Origins, MaxAge: s.cfg.HTTP.CORS.MaxAge},
		Gzip:     s.cfg.HTTP.Gzip,
		BasePath: s.cfg.HTTP.BasePath,

		// Monitoring.
		Health:   s.Health,
		Observer: s.metrics,
		Tracer:   s.tracer,
		UserHash: s.Assembly.UserHash,
		Logger:   s.log,
	})
}

func (s *stack) requestLimits() httpapi.Limits {
	c := s.cfg.HTTP
	connections := httpserver.ConnsAllowed(c.MaxConnections)
	inMemory := int(config.MemoryBudget() / 4 / httpserver.ConnBytes)
	return httpapi.Limits{
		MaxBody:          c.MaxBody,
		RequestTimeout:   c.RequestTimeout,
		MinVersionWait:   c.MinVersionWait,
		MaxInFlight:      c.MaxInFlight,
		MaxWait:          c.MaxWait,
		MaxWriteWait:     c.MaxWriteWait,
		MaxWaitingWrites: max(min(connections/2, inMemory), 1), // the other connections are for reads
	}
}

// demoPage returns nil unless the demo is on.
func (s *stack) demoPage() http.Handler {
	if !s.cfg.Demo {
		return nil
	}
	return adminapi.LocalOnly(demo.Page{
		Tier:         s.Assembly.Config.Tier,
		Architecture: s.Assembly.Architecture(),
		Text:         s.cfg.IDs.Text(),
		ItemType:     s.itemType(),
		Counters:     s.cfg.Counters,
		Tokens:       s.tokens,
		Activity:     &demo.Activity{Feed: s.Feed, Catalog: s},
	})
}

// checkStore fails while no request may use the store.
func (s *stack) checkStore(ctx context.Context) error {
	if err := s.Assembly.Tier.CheckStarted(ctx); err != nil {
		return err
	}
	return s.CheckCatalog(ctx)
}

// onceStarted keeps commands away from a database that the server has yet to check.
func (s *stack) onceStarted(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := s.Assembly.Tier.CheckStarted(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// adminHandler returns the admin listener's routes that depend on the tier.
func (s *stack) adminHandler() http.Handler {
	mux := httpapi.NewAdmin(s.Health)
	config := adminapi.Config{
		Service:     ruledService{s.Assembly.Tier.Service, s.Assembly.Writer()},
		Groups:      s.Assembly.Writer().Groups,
		Votes:       s.Assembly.Conflicts(),
		ScanIDs:     s.Assembly.ScanIDs,
		Auditor:     s.Assembly.Tier.Auditor,
		Walker:      s.Assembly.Tier.Walker,
		Hot:         s.hot,
		Ranking:     s.Assembly.Moderator(),
		Shards:      s.Assembly.Tier.Shards,
		Erasures:    s.erasures,
		Types:       s.cfg.Items.Types,
		Authorize:   adminapi.AdminOnly(s.tokens),
		Log:         s.log,
		Transfer:    s.Assembly,
		StoreName:   s.Assembly.StoreName,
		IDs:         s.Assembly.Codec,
		Counters:    s.Assembly.Databases.Counters,
		MergeItems:  s.Assembly.MergeItems,
		Checkpoints: s.Assembly.Checkpoints(),
		Cache:       s.Assembly.Tier.Cache,
		Uncache:     s.Assembly.Uncache,
		Drifted:     s.metrics.Drifted,
		Reconciled:  s.metrics.Reconciled,
	}
	if s.Assembly.Stores.Spool != nil {
		config.Spool = s.Assembly.Stores.Spool
	}

	backup := func(ctx context.Context, w io.Writer, noWait bool) error {
		return s.Assembly.Backups().Source(ctx, noWait).Write(ctx, w)
	}
	routes := adminapi.New(config).WithCatalog(s).WithCatalogPages(s.Assembly.CatalogPage).WithBackup(backup).
		WithSelectedChanges(s.Assembly.ChangeFeed().SelectChanges).WithModeration(s.Assembly.Moderator()).WithInspector(s.Assembly.Inspector())
	mux.Handle("/admin/v1/", s.onceStarted(routes))
	return mux
}

// ruledService is a service that sends every write through a [writerules.Writer].
type ruledService struct {
	likes.Service
	writer *writerules.Writer
}

func (s ruledService) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return s.writer.Apply(ctx, ms)
}

// WriteCatalog writes a batch imported through the admin listener. It invalidates the visibility cache, so the
// batch takes effect in this process at once.
func (s *stack) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	defer b.Invalidate(s.Visibility)
	return s.Assembly.WriteCatalog(ctx, b)
}

// activity returns the functions behind three API features: the change feed, the top lists, and the list of followed
// users who like an item.
func (s *stack) activity() httpapi.Activity {
	a := s.Assembly
	databases := func() tables.Databases {
		return tables.Databases{Stores: a.Databases.Tables(), Slots: a.Stores.Ledgers("").Slots}
	}
	routes := httpapi.Activity{
		Followed: followedlikers.Finder{Databases: databases, Registers: a.Stores.Registers, Edges: a.Tier.Store, Catalog: a.Tier.Catalog}.Find,
		Draining: s.Draining,
	}
	if s.cfg.Changes.Enabled {
		routes.Changes = s.Feed.Read
		routes.FilteredChanges = s.Feed.ReadFiltered
	}
	if service.Ranks(s.cfg) {
		lists := a.ChangeFeed().NewLists(s.Feed)
		routes.Top = lists.Read
		routes.History = lists.History
		routes.Topic = lists.Topic
	}
	return routes
}
