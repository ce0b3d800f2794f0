package app

import (
	"context"
	"errors"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/followed"
	"likectl/pkg/httpapi"
	"likectl/pkg/likes"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
	"likectl/pkg/top"
	"likectl/tiers/tier5"
)

// records reports whether a configuration needs the change feed, which the top lists also read.
func records(cfg config.Config) bool { return cfg.Changes.Enabled || ranks(cfg) }

func ranks(cfg config.Config) bool { return cfg.Top.Enabled || cfg.Demo }

// newFeed returns the tier's change feed, whether or not it is enabled.
func (t *Tier) newFeed() *changes.Feed {
	types, _ := t.cfg.ItemTypes() // the configuration is checked
	types.Counters = t.Counters()
	f := &changes.Feed{
		Registers: func() bool { return t.feedHasRegisters(&t.record) }, Instance: "command " + instanceName(t.cfg), Alone: t.shared == nil, Log: t.log,
		Edges: t.Store, StartingTotals: map[likes.Counter]likes.Counter{}, Catalog: t.Catalog, IDs: t.ids, Types: types,
	}
	for _, c := range apiCounters(t.cfg) {
		if c.StartingTotals != 0 {
			f.StartingTotals[c.Counter] = c.StartingTotals
		}
	}
	for _, db := range t.stores.Databases {
		f.Databases = append(f.Databases, db.(changes.Database)) //nolint:forcetypeassert // both SQL stores are one
	}
	return f
}

// feedHasRegisters reports whether the feed follows the edges of tier 4. It stays with a migration's
// source until that closes.
func (t *Tier) feedHasRegisters(r *migrate.Record) bool {
	if r.BothOpen() {
		return r.Side(migrate.Source).Needs().Registers
	}
	return t.side.Needs().Registers
}

// openFeed turns on change recording before the stack accepts its first write.
func (s *stack) openFeed(ctx context.Context) error {
	t := s.tier
	s.feed = t.newFeed()
	s.feed.Instance, s.feed.Retention = instanceName(s.cfg), s.cfg.Changes.Retention
	s.feed.Registers = func() bool { return t.feedHasRegisters(s.host.record()) }
	for _, h := range s.webhooks() {
		if _, err := h.Secrets(); err != nil {
			return cli.Usagef("changes.webhooks: %w", err)
		}
	}
	if t.placed && t.side.Embedded == s.Server.tier().side.Embedded {
		return nil
	} else if t.placed { // in a migration, the second store records changes if the serving store does
		on, err := s.host.serving.Load().feed.Databases[0].Recording(ctx)
		if err != nil {
			return err
		}
		return s.feed.Databases[0].Record(ctx, on, true)
	}
	if !records(s.cfg) || !t.stores.Answered() {
		return nil
	}
	err := s.feed.Record(ctx)
	for _, db := range s.feed.Databases {
		if err == nil && !t.record.Active() { // an empty store may have changed its tier without a migration
			_, err = db.Mark(ctx, outbox.Use(t.side.Needs().Registers))
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		return asUsage(err)
	} else if err != nil {
		s.log.Warn("the change feed has not started yet, and is retried", "error", err)
	}
	return nil
}

// webhooks returns the webhooks. They are on standby outside the home region, since every region sees every change.
func (s *stack) webhooks() []changes.Webhook {
	c := s.cfg.Changes
	if s.tokens == nil {
		return nil
	}
	return tables.Map(c.Webhooks, func(h config.Webhook) changes.Webhook {
		return changes.Webhook{URL: h.URL, SecretFile: h.SecretFile, MaxBatch: c.WebhookBatch, Timeout: c.WebhookTimeout, Standby: !s.tier.stores.Regions.IsHome()}
	})
}

func (s *stack) startFeed(ctx context.Context) {
	switch regions := s.tier.stores.Regions; {
	case records(s.cfg) && regions != nil: // the webhooks move with the home region
		s.workers.Go(ctx, "change feed", func(ctx context.Context) {
			regions.EachView(ctx, func(ctx context.Context, _ *tier5.View) { s.feed.Run(ctx, s.webhooks()) })
		})
	case records(s.cfg):
		s.workers.Go(ctx, "change feed", func(ctx context.Context) { s.feed.Run(ctx, s.webhooks()) })
	case s.tokens != nil:
		s.workers.Go(ctx, "unused change feed", s.feed.RemoveIfUnused)
	}
	if ranks(s.cfg) {
		s.workers.Go(ctx, "top lists", top.New(s.feed, s.topStores).Run)
	}
}

func (s *stack) topStores(ctx context.Context) (stores top.Stores, err error) {
	t := s.tier
	if s.feed.Registers() != t.side.Needs().Registers {
		return stores, errors.New("the top lists are filled when the migration has finished")
	}
	if stores.Slots, err = t.settledSlots(ctx); err != nil || t.Flush == nil {
		return stores, err
	}
	stores.Registers = t.stores.Registers
	for _, db := range t.stores.Databases {
		stores.Ledgers = append(stores.Ledgers, db)
	}
	_, err = t.Flush(ctx)
	return stores, err
}

// activity returns what the API needs for changes, top lists and followed likers.
func (s *stack) activity() httpapi.Activity {
	t := s.tier
	databases := func() tables.Databases {
		return tables.Databases{Stores: t.tables(), Slots: t.stores.Ledgers("").Slots}
	}
	a := httpapi.Activity{
		Followed: followed.Finder{Databases: databases, Registers: t.stores.Registers, Edges: t.Store, Catalog: t.Catalog}.Find,
		Draining: func() bool { return s.host.held.Load() != nil || s.host.serving.Load() != s },
	}
	if s.cfg.Changes.Enabled {
		a.Changes = s.feed.Read
	}
	if ranks(s.cfg) {
		a.Top = top.New(s.feed, s.topStores).Read
	}
	return a
}

func (s *Server) feedGauges() {
	s.metrics.Gauge("likectl_changes_lag_seconds", "How long the change feed or the top lists have been behind, if this instance keeps them.",
		func() float64 { lag, _ := s.host.serving.Load().feed.Lag(); return lag.Seconds() })
	s.metrics.Gauge("likectl_webhook_lag_seconds", "Age of the oldest change that a webhook of this instance has not accepted.",
		func() float64 { _, lag := s.host.serving.Load().feed.Lag(); return lag.Seconds() })
}

// readChanges returns a page of the feed for a command.
func (t *Tier) readChanges(ctx context.Context, cursor string) (page changes.Page, err error) {
	f := t.newFeed()
	if on, err := f.Databases[0].Recording(ctx); err != nil {
		return page, err
	} else if !on {
		return page, refusef("the store has no change feed; set changes.enabled: true and restart the servers")
	}
	if page, err = f.Read(ctx, cursor, likes.MaxPage); errors.Is(err, changes.ErrExpired) {
		err = refusef("%w", err)
	}
	return page, err
}

func (d direct) ReadChanges(ctx context.Context, cursor string) (changes.Page, error) {
	if err := d.newFeed().Settle(ctx); err != nil {
		return changes.Page{}, err
	}
	return d.readChanges(ctx, cursor)
}
