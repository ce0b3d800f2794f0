package inprocess

import (
	"cmp"
	"context"
	"net/netip"
	"path/filepath"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/access/visibility"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/base/admission"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/config/defaults"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likectl/internal/backend"
	"likectl/pkg/likes"
	"likectl/pkg/serving/followedlikers"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier1"
)

// wiring builds a service from the parts and defaults that a server uses. It cannot call cmd/internal/service, which
// links the drivers of all tiers.
type wiring struct {
	*Service
	backend.Backend
	options Options
	name    string
	profile profile.Profile
	types   map[string]likes.ItemType
	http    httpapi.Config
	eraser  changes.Eraser
	reads   admission.Reads
}

func (w *wiring) startTier(ctx context.Context) error {
	embedded := w.Folder != ""
	clk := clock.New(tier1.InstanceID())
	clk.KeepIn(w.Store.Tables())
	job := lifecycle.Job{
		Name:    "clock",
		Warning: "reference clock not read; the last known offset stays in use",
		Log:     w.log,
		Every:   tier1.ClockEvery,
		AtOnce:  true,
	}
	w.opened.Go(ctx, job.Name, func(ctx context.Context) {
		job.Run(ctx, func(ctx context.Context) error { return clk.Measure(ctx, w.Store.Now) })
	})
	c := defaults.Writes()
	c.Retention = cmp.Or(w.profile.Policy.EventRetention, c.Retention)
	c.Spread, c.Issue.Lead, c.Tally.Lead = !embedded, !embedded, !embedded
	c.Issue.Lanes = min(c.Issue.Lanes, max(w.Lanes, batch.FewestLanes))
	c.Width = batch.NewTimedWidth(c.Issue.Lanes, writepath.LaneTime, w.reads.PileUp)
	w.http.Reads = &w.reads
	hooks := writepath.Hooks{Forgot: writepath.LogForgetting(ctx, w.log, nil)}
	tier, err := tier1.Start(w.Store, clk, tier1.Contract(embedded), c, hooks) //nolint:contextcheck // batches outlive ctx; Close stops them
	if err != nil {
		return err
	}
	w.opened.Push("write path", tier.Close)
	shares := writerules.Shares{Next: tier.Apply, Erased: func(ctx context.Context, user likes.UserID) (bool, error) {
		_, erased, err := w.Store.Erasure(ctx, user)
		return erased, err
	}}
	w.http.Service, w.http.ByTime = tier, tier
	w.http.Writer = &writerules.Writer{Next: shares.Apply, Groups: writerules.NewGroups(w.profile.Counters.Groups()), Edges: w.Store}
	return nil
}

// startCaches starts the caches of text ids and of visibility, and the journal that keeps them current.
func (w *wiring) startCaches(ctx context.Context) (err error) {
	follower := journal.New()
	readers := []journal.Reader{w.Store.FollowJournal()}
	w.http.IDs.Text = w.profile.IDs
	if w.profile.IDs.Any() {
		c := ids.Config{Store: w.Store, Copy: w.Store, Secret: func() [16]byte { return w.Store.HashUser(0) }, Journal: follower, Log: w.log}
		dictionary, err := ids.Start(c) //nolint:contextcheck // its workers outlive ctx; Close stops them
		if err != nil {
			return err
		}
		w.opened.Push("text ids", dictionary.Close)
		w.http.IDs.Resolver = w.http.IDs.Normalizing(dictionary)
	}
	v := defaults.Visibility()
	v.Registered, v.Cache = w.profile.Policy.Registered, min(v.Cache, cmp.Or(w.profile.Policy.VisibilityCache, v.Cache))
	v.Stale = cmp.Or(w.profile.Policy.VisibilityStale, v.Stale)
	v.Source, v.Relations, v.Rows, v.Journal = w.Store, w.Store, w.Store, follower
	follower.PollAll(ctx, readers)
	w.opened.Go(ctx, "journal", func(ctx context.Context) { follower.FollowAll(ctx, readers, v.Cache, w.log) })
	w.http.Guard, err = visibility.New(v)
	return err
}

func (w *wiring) startFeed(ctx context.Context) error {
	feed := &changes.Feed{
		Databases: []changes.Database{w.Store}, Registers: func() bool { return false }, Instance: w.name, Alone: w.Folder != "",
		Retention: cmp.Or(w.profile.Features.Retention(), defaults.ChangeRetention), Log: w.log,
		Edges: w.Store, StartingTotals: map[likes.Counter]likes.Counter{}, Catalog: w.Store, IDs: w.http.IDs, Types: w.http.Types,
	}
	if w.Folder != "" {
		feed.EndFile = filepath.Join(w.Folder, "feed-end.json")
	}
	for _, c := range w.http.Counters {
		if c.StartingTotals != 0 {
			feed.StartingTotals[c.Counter] = c.StartingTotals
		}
	}

	w.eraser = changes.Eraser{Feed: feed, Runs: w.options.Changes || w.options.Top}
	if !w.eraser.Runs {
		w.opened.Go(ctx, "unused change feed", feed.RemoveIfUnused)
		return nil
	}

	if err := feed.Record(ctx); err != nil {
		return err
	}
	if _, err := w.Store.Mark(ctx, outbox.Use(false)); err != nil {
		return err
	}
	w.opened.Go(ctx, "change feed", func(ctx context.Context) { feed.Run(ctx, nil) })
	if w.options.Changes {
		w.http.Changes, w.http.FilteredChanges = feed.Read, feed.ReadFiltered
	}

	if w.options.Top {
		lists := toplists.New(feed, func(context.Context) (toplists.Stores, error) { return toplists.Stores{}, nil })
		lists.Scores, lists.Owners, lists.Registered = httpapi.ScoresOf(w.http.Counters), w.Store, w.profile.Policy.Registered
		w.opened.Go(ctx, "top lists", lists.Run)
		w.http.Top, w.http.History, w.http.Topic = lists.Read, lists.History, lists.Topic
	} else {
		w.opened.Go(ctx, "unused top lists", func(ctx context.Context) { toplists.RemoveIfUnused(ctx, feed) })
	}
	return nil
}

func (w *wiring) startErasures(ctx context.Context) error {
	receipts, err := erase.NewLocal(w.http.Writer.UserMerges(w.Store), erase.ReceiptConfig{
		Secret: w.Secret, Store: w.Engine, Copies: copies{w.eraser, w.Store},
		LogRetention:    cmp.Or(w.profile.Policy.LogRetention, defaults.LogRetention),
		BackupRetention: cmp.Or(w.profile.Policy.BackupRetention, defaults.BackupRetention),
	})
	if err != nil {
		return err
	}
	worker := erase.NewWorker(receipts)
	w.opened.Go(ctx, "erasures", func(ctx context.Context) { worker.Run(ctx, erase.DefaultPerSecond, w.log) })
	w.http.Erase = worker.Erase
	return nil
}

func (w *wiring) startAPI(context.Context) (err error) {
	c, tokens := &w.http, auth.Default(w.Secret)
	tokens.TextUsers = w.profile.IDs.Users
	if c.Auth, err = auth.New(tokens); err != nil {
		return err
	}
	if c.Versions, err = versiontoken.New(w.Secret); err != nil {
		return err
	}
	limiters := map[string]*ratelimit.Limiter{}
	for name, l := range defaults.UserLimits() {
		if limiters[name], err = ratelimit.New(name, defaults.LimitKeys, l); err != nil {
			return err
		}
	}
	proxies := w.options.TrustedProxies
	if proxies == nil {
		proxies = tables.Map(defaults.TrustedProxies(), netip.MustParsePrefix)
	}
	c.Rates = httpapi.RatesOf(limiters, proxies, nil)
	databases := func() tables.Databases { return tables.Databases{Stores: []tables.Store{w.Store.Tables()}} }
	c.Followed = followedlikers.Finder{Databases: databases, Edges: w.Store, Catalog: w.Store}.Find
	c.MergeTargets = catalog{w.Store}.merges().Targets
	c.Draining = func() bool { return w.stopped.Load() != nil }
	c.Catalog = catalog{w.Store}
	c.Health = httpapi.NewHealth(w.log, nil)
	c.Limits = httpapi.DefaultLimits()
	c.Logger = w.log
	if w.api, err = httpapi.New(*c); err == nil {
		w.opened.Push("streams", func(context.Context) error { w.api.EndStreams(); return nil })
	}
	return err
}

// copies erases users in the change feed and the journal.
type copies struct {
	changes.Eraser
	store backend.Store
}

func (c copies) Erase(ctx context.Context, user likes.UserID) error {
	if err := c.Eraser.Erase(ctx, user); err != nil {
		return err
	}
	return c.store.EraseInJournal(ctx, user)
}

// catalog keeps the items and their merges consistent.
type catalog struct{ backend.Store }

func (c catalog) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	return c.merges().WriteCatalog(ctx, c.Store, b)
}

func (c catalog) PutItem(ctx context.Context, change store.ItemChange) (visibility.Item, bool, error) {
	return c.merges().PutItem(ctx, change)
}

func (c catalog) merges() itemmerge.Stores {
	return itemmerge.Stores{Catalog: c.Store, Records: &itemmerge.Records{Recorder: c.Store, Databases: []tables.Store{c.Tables()}}}
}
