package service

import (
	"context"
	"os"

	"likectl/cmd/internal/service/settings"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/serving/spool"
	"likectl/tiers/tier2"
)

// Collide is [ids.Config.Collide], for tests.
var Collide bool

// minNames is the size of the smallest cache of text ids. Users need room there too.
const minNames = 1 << 17

// guarded runs a query to the first database behind its circuit breaker, if it has one.
func (t *Tier) guarded(ctx context.Context, query func(context.Context) error) error {
	if t.Tier == nil || t.Guarded == nil {
		return query(ctx)
	}
	return t.Guarded(ctx, query)
}

// guardedNames accesses the stored text ids through the database's circuit breaker.
type guardedNames struct {
	db ids.Store
	t  *Tier
}

func (g guardedNames) Names(ctx context.Context, keys []int64) (found []ids.Entry, err error) {
	err = g.t.guarded(ctx, func(ctx context.Context) (err error) { found, err = g.db.Names(ctx, keys); return err })
	return found, err
}

func (g guardedNames) AddNames(ctx context.Context, entries []ids.Entry) (found []ids.Entry, err error) {
	err = g.t.guarded(ctx, func(ctx context.Context) (err error) { found, err = g.db.AddNames(ctx, entries); return err })
	return found, err
}

// openIDs starts the dictionary of text ids, if there are any.
func (t *Tier) openIDs(context.Context) error {
	t.Journal = journal.New()
	if t.Codec.Text = t.Config.IDs.Text(); !t.Codec.Any() {
		return nil
	}
	own := guardedNames{t.Stores.All, t}
	// No user has id 0, so its hash can serve as a secret that is the same in every copy of the store.
	c := ids.Config{Store: own, Copy: own, Secret: func() [16]byte { return t.Stores.All.HashUser(0) }, Collide: Collide, Journal: t.Journal, Log: t.log}
	c.Entries, c.Records = max(t.Config.Near.Items(), minNames), t.Records()
	if t.Config.Needs().Cache {
		c.Absent = min(t.Config.Near.Fresh, t.Config.Visibility.Cache)
	}
	if regions := t.Stores.Regions; regions != nil {
		c.Store = regions.Names(own)
	}
	dictionary, err := ids.Start(c) //nolint:contextcheck // its workers outlive ctx; Close stops them
	if err == nil {
		t.Codec.Resolver, t.dictionary = t.Codec.Normalizing(dictionary), dictionary
		t.opened.Push("text ids", dictionary.Close)
		if t.Stores.Spool != nil {
			deferrer := spool.Deferrer{Spool: t.Stores.Spool, Clock: t.Clock, Dictionary: dictionary}
			if !t.Config.Needs().Log { // tiers with a log acknowledge a write only after its timestamp has passed
				deferrer.Margin = tier2.SpoolMargin()
			}
			t.Deferrer = deferrer
		}
	}
	return err
}

// HasTextUsers reports whether a service has text ids for users. It is safe to call while a server is running.
func HasTextUsers(ctx context.Context, cfg config.Config) bool {
	_, err := os.Stat(settings.TextUsersMarker(cfg))
	return cfg.IDs.Text().Users || err == nil || peekProfile(ctx, cfg).IDs.Users
}

// Key returns the key of an integer id or a text id.
func Key[T ~int64](ctx context.Context, codec ids.Codec, kind ids.Kind, mode ids.Mode, text string) (T, error) {
	keys, err := codec.Parse(ctx, kind, mode, text)
	if err != nil {
		return 0, usageerr.Mark(err)
	}
	return T(keys[0]), nil
}
