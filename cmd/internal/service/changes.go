package service

import (
	"context"
	"errors"
	"path/filepath"

	"likectl/migrate"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/changes"
	"likectl/pkg/changes/top"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// RecordsChanges reports whether a configuration needs the change feed, which the top lists also read.
func RecordsChanges(cfg config.Config) bool { return cfg.Changes.Enabled || Ranks(cfg) }

// Ranks reports whether a configuration needs the top lists.
func Ranks(cfg config.Config) bool { return cfg.Top.Enabled || cfg.Demo }

// NewFeed returns the tier's change feed, whether or not it is enabled.
func (a *Assembly) NewFeed() *changes.Feed {
	f := &changes.Feed{
		Registers: a.feedHasRegisters, Instance: "command " + InstanceName(a.Config), Alone: a.onSQLite(), Log: a.log,
		Edges: followedEdges{a.Store, a}, StartingTotals: map[likes.Counter]likes.Counter{}, Catalog: a.Catalog, IDs: a.Codec, Types: a.Types(),
	}
	if a.onSQLite() {
		f.EndFile = filepath.Join(a.Config.Data, "feed-end.json")
	} else {
		f.WitnessFile = filepath.Join(a.Config.Data, "feed-end.postgres.json")
	}
	for _, c := range APICounters(a.Config) {
		if c.StartingTotals != 0 {
			f.StartingTotals[c.Counter] = c.StartingTotals
		}
	}
	for _, db := range a.Stores.Databases {
		f.Databases = append(f.Databases, db)
	}
	return f
}

// feedHasRegisters reports whether the change feed follows the edges of tier 4, rather than the edges in the SQL tables.
// During a migration, the feed follows the source tier until that tier is closed.
func (a *Assembly) feedHasRegisters() bool {
	if r := a.Migration(); r.BothOpen() {
		return r.Side(migrate.Source).Needs().Registers
	}
	return a.Side.Needs().Registers
}

// followedEdges reads counts from the tier that the feed follows. The other tier of a migration may not have applied a
// change yet, and no entry tells the feed's readers when it does.
type followedEdges struct {
	store.Edges
	assembly *Assembly
}

func (e followedEdges) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	switch registers, striped := e.assembly.feedHasRegisters(), e.assembly.local.striped.Load(); {
	case registers == e.assembly.Side.Needs().Registers:
		return e.Edges.Counts(ctx, c, items, out)
	case !registers:
		return e.assembly.Stores.All.Counts(ctx, c, items, out)
	case striped != nil:
		return striped.Store.Counts(ctx, c, items, out)
	default:
		return likes.Errorf(likes.ErrUnavailable, "the change feed follows the migration's source, which this instance has not opened yet")
	}
}

// NewLists returns the top lists and the history that follow a feed of this tier.
func (a *Assembly) NewLists(f *changes.Feed) *top.Lists {
	lists := top.New(f, a.TopStores)
	lists.Scores, lists.Owners = httpapi.ScoresOf(APICounters(a.Config)), a.Stores.All
	lists.Registered = a.Config.Items.Registered && a.Config.Visibility.Authorizer.URL == ""
	return lists
}

// TopStores returns the stores that the top lists are filled from.
func (a *Assembly) TopStores(ctx context.Context) (stores top.Stores, err error) {
	if a.feedHasRegisters() != a.Side.Needs().Registers {
		return stores, errors.New("the top lists are filled when the migration has finished")
	}
	if stores.Slots, err = a.settledSlots(ctx); err != nil || a.Flush == nil {
		return stores, err
	}
	stores.Registers = a.Stores.Registers
	for _, db := range a.Stores.Databases {
		stores.Ledgers = append(stores.Ledgers, db)
	}
	_, err = a.Flush(ctx)
	return stores, err
}

// SelectChanges returns a page of the feed, with only the selected changes.
func (a *Assembly) SelectChanges(ctx context.Context, cursor string, only changes.Selection) (page changes.Page, err error) {
	filter, err := only.Parse(a.Types().Counters, a.Config.Counters.Recorded().Groups())
	if err != nil {
		return page, err
	}
	f := a.NewFeed()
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

// ReadChanges is [Assembly.ChangesPage] for a command. It first brings the feed up to date, in case no server is running.
func (a *Assembly) ReadChanges(ctx context.Context, cursor string) (changes.Page, error) {
	return a.settleAndSelect(ctx, cursor, changes.Selection{})
}

func (a *Assembly) settleAndSelect(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error) {
	if err := a.NewFeed().Settle(ctx); err != nil {
		return changes.Page{}, err
	}
	return a.SelectChanges(ctx, cursor, only)
}

// RunFeed is [changes.Feed.Run]. Meanwhile, receipts wait for the feed's jobs instead of competing with them.
func (a *Assembly) RunFeed(ctx context.Context, f *changes.Feed, hooks []changes.Webhook) {
	a.local.feeds.Add(1)
	defer a.local.feeds.Add(-1)
	f.Run(ctx, hooks)
}
