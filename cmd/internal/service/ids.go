package service

import (
	"context"
	"os"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier2"
)

// Collide is [ids.Config.Collide], for tests.
var Collide bool

// minNames is the size of the smallest cache of text ids. Users need room there too.
const minNames = 1 << 17

// guarded runs a query to the first database behind its circuit breaker, if it has one.
func (a *Assembly) guarded(ctx context.Context, query func(context.Context) error) error {
	if a.Tier == nil || a.Tier.Guarded == nil {
		return query(ctx)
	}
	return a.Tier.Guarded(ctx, query)
}

// guardedNames accesses the stored text ids through the database's circuit breaker.
type guardedNames struct {
	db       ids.Store
	assembly *Assembly
}

func (g guardedNames) Names(ctx context.Context, keys []int64) (found []ids.Entry, err error) {
	err = g.assembly.guarded(ctx, func(ctx context.Context) (err error) { found, err = g.db.Names(ctx, keys); return err })
	return found, err
}

func (g guardedNames) AddNames(ctx context.Context, entries []ids.Entry) (found []ids.Entry, err error) {
	err = g.assembly.guarded(ctx, func(ctx context.Context) (err error) { found, err = g.db.AddNames(ctx, entries); return err })
	return found, err
}

// openIDs starts the dictionary of text ids, if there are any.
func (a *Assembly) openIDs(context.Context) error {
	a.Journal = journal.New()
	if a.Codec.Text = a.Config.IDs.Text(); !a.Codec.Any() {
		return nil
	}
	own := guardedNames{a.Stores.All, a}
	// No user has id 0, so its hash can serve as a secret that is the same in every copy of the store.
	c := ids.Config{Store: own, Copy: own, Secret: func() [16]byte { return a.Stores.All.HashUser(0) }, Collide: Collide, Journal: a.Journal, Log: a.log}
	c.Entries, c.Records = max(a.Config.Near.Items(), minNames), a.Records()
	if a.Config.Needs().Cache {
		c.Absent = min(a.Config.Near.Fresh, a.Config.Visibility.Cache)
	}
	if regions := a.Stores.Regions; regions != nil {
		c.Store = regions.Names(own)
	}
	dictionary, err := ids.Start(c) //nolint:contextcheck // its workers outlive ctx; Close stops them
	if err == nil {
		a.Codec.Resolver, a.dictionary = a.Codec.Normalizing(dictionary), dictionary
		a.opened.Push("text ids", dictionary.Close)
		if a.Stores.Spool != nil {
			deferrer := spool.Deferrer{Spool: a.Stores.Spool, Clock: a.Tier.Clock, Dictionary: dictionary}
			if !a.Config.Needs().Log { // tiers with a log acknowledge a write only after its timestamp has passed
				deferrer.Margin = tier2.SpoolMargin()
			}
			a.Deferrer = deferrer
		}
	}
	return err
}

// HasTextUsers reports whether a service has text ids for users. It is safe to call while a server is running.
func HasTextUsers(ctx context.Context, cfg config.Config) bool {
	_, err := os.Stat(settings.TextUsersMarker(cfg))
	return cfg.IDs.Text().Users || err == nil || peekRecorded(ctx, cfg).IDs.Users
}

// Key returns the key of an integer id or a text id.
func Key[T ~int64](ctx context.Context, codec ids.Codec, kind ids.Kind, mode ids.Mode, text string) (T, error) {
	keys, err := codec.Parse(ctx, kind, mode, text)
	if err != nil {
		return 0, usageerr.Mark(err)
	}
	return T(keys[0]), nil
}

// withNormalForm gives a store that is about to get its first text ids the normal form, which a configuration then
// inherits. A region takes that of the home region.
func (a *Assembly) withNormalForm(ctx context.Context, recorded ids.Text) (ids.Text, error) {
	isFirstUse := a.Config.IDs.Text().Any() && !recorded.Any()
	isStated := a.own.States("ids.nfc") && a.own.States("ids.lowercase_uuids")
	if !isFirstUse || isStated || a.options.Restore {
		return recorded, nil
	}

	if a.Config.Region != a.Config.Home() {
		home, err := idsOfHome(ctx, a.Config)
		if err != nil || home.Any() {
			return ids.Text{NFC: home.NFC, LowercaseUUIDs: home.LowercaseUUIDs}, err
		}
	}

	// The first releases stored text ids without recording that.
	names, err := a.Stores.SpreadRows().Scan(ctx, tables.TextIDs, nil, 1)
	if err != nil || len(names) > 0 {
		return recorded, err
	}
	return ids.Text{NFC: true, LowercaseUUIDs: true}, nil
}

// idsOfHome returns the home region's recorded settings for ids.
func idsOfHome(ctx context.Context, cfg config.Config) (ids.Text, error) {
	var home *recorded
	err := peek(ctx, cfg.In(cfg.Regions[0]), func(_ migrate.Registry, all []peeked) error {
		rec, err := readRecorded(ctx, all[0].Tables())
		home = &rec
		return err
	})
	if err != nil {
		return ids.Text{}, err
	}
	if home == nil {
		return ids.Text{}, likes.Errorf(likes.ErrUnavailable, "the home region %s does not respond, and this one has yet to learn how it spells text ids; "+
			"nothing was changed; try again when it is back, or set ids.nfc and ids.lowercase_uuids as they are there", cfg.Home())
	}
	return home.IDs, nil
}
