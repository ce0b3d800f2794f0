package service

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"

	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers"
)

// RecordsChanges reports whether a configuration needs the change feed, which the top lists also read.
func RecordsChanges(cfg config.Config) bool { return cfg.Changes.Enabled || Ranks(cfg) }

// Ranks reports whether a configuration needs the top lists.
func Ranks(cfg config.Config) bool { return cfg.Top.Enabled || cfg.Demo }

// ChangeFeed makes the change feed and the top lists of an open tier.
type ChangeFeed struct {
	config       *config.Config
	tier         *tiers.Tier
	stores       *tiers.Stores
	migration    *Migration
	ids          ids.Codec
	types        func() likes.ItemTypes
	settledSlots func(context.Context) (shard.Map, error)
	log          *slog.Logger
}

// ChangeFeed returns the maker of the tier's feed.
func (a *Assembly) ChangeFeed() ChangeFeed {
	return ChangeFeed{
		config: &a.Config, tier: a.Tier, stores: &a.Stores, migration: a.Migration,
		ids: a.Codec, types: a.Types, settledSlots: a.settledSlots, log: a.log,
	}
}

// NewFeed returns the tier's change feed, whether or not it is enabled.
func (c ChangeFeed) NewFeed() *changes.Feed {
	onSQLite := c.stores.Engine == tiers.SQLite
	f := &changes.Feed{
		Registers: c.migration.feedHasRegisters, Instance: "command " + InstanceName(*c.config), Alone: onSQLite, Log: c.log,
		Edges: followedEdges{c.tier.Store, c.stores.All, c.migration}, StartingTotals: map[likes.Counter]likes.Counter{}, Catalog: c.tier.Catalog, IDs: c.ids, Types: c.types(),
	}
	if onSQLite {
		f.EndFile = filepath.Join(c.config.Data, "feed-end.json")
	} else {
		f.WitnessFile = filepath.Join(c.config.Data, "feed-end.postgres.json")
	}
	for _, counter := range APICounters(*c.config) {
		if counter.StartingTotals != 0 {
			f.StartingTotals[counter.Counter] = counter.StartingTotals
		}
	}
	for _, db := range c.stores.Databases {
		f.Databases = append(f.Databases, db)
	}
	return f
}

// followedEdges reads counts from the tier that the feed follows. The other tier of a migration may not have applied a
// change yet, and no entry tells the feed's readers when it does.
type followedEdges struct {
	store.Edges
	databases store.Edges
	migration *Migration
}

func (e followedEdges) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	switch registers, striped := e.migration.feedHasRegisters(), e.migration.local.striped.Load(); {
	case registers == e.migration.Side.Needs().Registers:
		return e.Edges.Counts(ctx, c, items, out)
	case !registers:
		return e.databases.Counts(ctx, c, items, out)
	case striped != nil:
		return striped.Tier.Store.Counts(ctx, c, items, out)
	default:
		return likes.Errorf(likes.ErrUnavailable, "the change feed follows the migration's source, which this instance has not opened yet")
	}
}

// NewLists returns the top lists and the history that follow a feed of this tier.
func (c ChangeFeed) NewLists(f *changes.Feed) *toplists.Lists {
	lists := toplists.New(f, c.topStores)
	lists.Scores, lists.Owners = httpapi.ScoresOf(APICounters(*c.config)), c.stores.All
	lists.Registered = c.config.Items.Registered && c.config.Visibility.Authorizer.URL == ""
	return lists
}

// topStores returns the stores that the top lists are filled from.
func (c ChangeFeed) topStores(ctx context.Context) (stores toplists.Stores, err error) {
	if c.migration.feedHasRegisters() != c.migration.Side.Needs().Registers {
		return stores, errors.New("the top lists are filled when the migration has finished")
	}
	if stores.Slots, err = c.settledSlots(ctx); err != nil || c.tier.Flush == nil {
		return stores, err
	}
	stores.Registers = c.stores.Registers
	for _, db := range c.stores.Databases {
		stores.Ledgers = append(stores.Ledgers, db)
	}
	_, err = c.tier.Flush(ctx)
	return stores, err
}

// SelectChanges returns a page of the feed, with only the selected changes.
func (c ChangeFeed) SelectChanges(ctx context.Context, cursor string, only changes.Selection) (page changes.Page, err error) {
	filter, err := only.Parse(c.types().Counters, c.config.Counters.Recorded().Groups())
	if err != nil {
		return page, err
	}
	f := c.NewFeed()
	if on, err := f.Databases[0].Recording(ctx); err != nil {
		return page, err
	} else if !on {
		return page, usageerr.Errorf("the store has no change feed; set changes.enabled: true and restart the servers")
	}
	if page, err = f.ReadFiltered(ctx, cursor, likes.MaxPage, filter); errors.Is(err, changes.ErrExpired) {
		err = usageerr.Errorf("%w", err)
	}
	return page, err
}

// ReadChanges is [ChangeFeed.SelectChanges] of all changes, for a command. It first brings the feed up to date, in case no server is running.
func (c ChangeFeed) ReadChanges(ctx context.Context, cursor string) (changes.Page, error) {
	return c.settleAndSelect(ctx, cursor, changes.Selection{})
}

func (c ChangeFeed) settleAndSelect(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error) {
	if err := c.NewFeed().Settle(ctx); err != nil {
		return changes.Page{}, err
	}
	return c.SelectChanges(ctx, cursor, only)
}

// Run is [changes.Feed.Run]. Meanwhile, receipts wait for the feed's jobs instead of competing with them.
func (c ChangeFeed) Run(ctx context.Context, f *changes.Feed, hooks []changes.Webhook) {
	c.migration.local.feeds.Add(1)
	defer c.migration.local.feeds.Add(-1)
	f.Run(ctx, hooks)
}
