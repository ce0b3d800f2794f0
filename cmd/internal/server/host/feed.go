package host

import (
	"context"
	"errors"

	"likectl/cmd/internal/service"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// openFeed turns on change recording before the stack accepts its first write.
func (s *Stack) openFeed(ctx context.Context) error {
	a := s.Assembly
	s.Feed = a.ChangeFeed().NewFeed()
	s.Feed.Instance = service.InstanceName(s.host.Config)
	s.Feed.Worker = !s.host.Config.Has(config.RoleAPI)
	s.Feed.Retention = a.Config.Changes.Retention // in a worker, the tier's configuration has the recorded retention

	for _, h := range s.webhooks() {
		_, err := h.Secrets()
		if err == nil {
			_, err = h.Headers()
		}
		if err != nil {
			return usageerr.Errorf("changes.webhooks: %w", err)
		}
	}

	if a.Databases.ForMigration && a.Migration.Side.Embedded == s.host.Serving().Assembly.Migration.Side.Embedded {
		return nil
	}
	if a.Databases.ForMigration { // in a migration, the second store records changes if the serving store does
		on, err := s.host.Serving().Feed.Databases[0].Recording(ctx)
		if err != nil {
			return err
		}
		return s.Feed.Databases[0].Record(ctx, on, true)
	}

	if !service.RecordsChanges(s.host.Config) || !a.Stores.Answered() {
		return nil
	}
	err := s.Feed.Record(ctx)
	for _, db := range s.Feed.Databases {
		if err == nil && !a.Migration.Record.Active() { // an empty store may have changed its tier without a migration
			_, err = db.Mark(ctx, outbox.Use(a.Migration.Side.Needs().Registers))
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		return usageerr.Mark(err)
	} else if err != nil {
		s.host.Log.Warn("the change feed has not started yet, and is retried", "error", err)
	}
	return nil
}

// webhooks returns the configured webhooks. Every region sees every change, so only the home region delivers them.
func (s *Stack) webhooks() []changes.Webhook {
	c := s.host.Config.Changes
	if s.host.Server == nil {
		return nil
	}
	return tables.Map(c.Webhooks, func(h config.Webhook) changes.Webhook {
		filter, _ := h.Filter(s.host.Config.Counters) // checked with the configuration
		return changes.Webhook{
			URL: h.URL, SecretFile: h.SecretFile, HeadersFile: h.HeadersFile, Filter: filter,
			MaxBatch: c.WebhookBatch, Timeout: c.WebhookTimeout, Standby: !s.Assembly.Stores.Regions.IsHome(),
		}
	})
}

func (s *Stack) startFeed(ctx context.Context) {
	switch regions := s.Assembly.Stores.Regions; {
	case service.RecordsChanges(s.host.Config) && regions != nil:
		// Restart the feed when the topology changes, because only the home region delivers webhooks.
		s.Workers.Go(ctx, "change feed", func(ctx context.Context) {
			regions.EachView(ctx, func(ctx context.Context, _ *tier5.View) { s.Assembly.ChangeFeed().Run(ctx, s.Feed, s.webhooks()) })
		})
	case service.RecordsChanges(s.host.Config):
		s.Workers.Go(ctx, "change feed", func(ctx context.Context) { s.Assembly.ChangeFeed().Run(ctx, s.Feed, s.webhooks()) })
	case s.host.Server != nil && s.host.Config.Has(config.RoleAPI): // a worker's file does not decide this
		s.Workers.Go(ctx, "unused change feed", s.Feed.RemoveIfUnused)
	}
	if service.Ranks(s.host.Config) {
		s.Workers.Go(ctx, "top lists", s.Assembly.ChangeFeed().NewLists(s.Feed).Run)
	} else if service.RecordsChanges(s.host.Config) {
		s.Workers.Go(ctx, "unused top lists", func(ctx context.Context) { toplists.RemoveIfUnused(ctx, s.Feed) })
	}
}
