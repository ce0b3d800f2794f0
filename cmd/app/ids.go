package app

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// collide is [ids.Config.Collide], for tests.
var collide bool

// guarded runs a query to the first database behind its circuit breaker, if it has one.
func (t *Tier) guarded(ctx context.Context, query func(context.Context) error) error {
	if t.Guarded == nil {
		return query(ctx)
	}
	return t.Guarded(ctx, query)
}

// guardedNames is the dictionary in the first database.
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

func awayFromHome(cfg config.Config) bool { return cfg.Needs().Regions && cfg.Region != cfg.Home() }

// openIDs starts the dictionary of text ids, if there are any.
func (t *Tier) openIDs(cfg config.Config) error {
	if t.ids.Text = cfg.IDs.Text(); !t.ids.Any() {
		return nil
	}
	own := guardedNames{t.stores.Databases[0].(ids.Store), t} //nolint:forcetypeassert // both SQL stores are one
	// No user has the id 0, so its hash is a secret that goes wherever the store is copied.
	c := ids.Config{Store: own, Copy: own, Secret: func() [16]byte { return t.stores.All.HashUser(0) }, Collide: collide}
	if cfg.Needs().Cache {
		c.Absent = min(cfg.Near.Fresh, cfg.Visibility.Cache)
	}
	if awayFromHome(cfg) && len(t.stores.Peers) > 0 {
		c.Store = tier5.NamesCopy{Own: own, Home: t.stores.Peers[0]}
	}
	dictionary, err := ids.Start(c)
	if err == nil {
		t.ids.Resolver = dictionary
		t.opened.Push("text ids", dictionary.Close)
	}
	return err
}

// IDs returns the ids of the store, for a command that reads or writes some.
func (t *Tier) IDs(ctx context.Context) (ids.Codec, error) { return t.ids, t.checkIDs(ctx, t.cfg) }

// checkIDs refuses a configuration whose kinds of ids are not those of the data. A store has text
// ids exactly if its dictionary has some.
func (t *Tier) checkIDs(ctx context.Context, cfg config.Config) error {
	for _, kind := range []ids.Kind{ids.Users, ids.Items} {
		text, used := cfg.IDs.Text().Of(kind), false
		// Data first: an id is stored before what refers to it. A copy may get them in any order.
		if text && !awayFromHome(cfg) && !t.placed {
			var err error
			if used, err = t.uses(ctx, kind); err != nil {
				return err
			}
		}
		first := int64(kind) * ids.FirstItem
		rows, err := t.tables()[0].Scan(ctx, tables.TextIDs, &tables.Row{N: [9]int64{first}}, 1)
		switch named := len(rows) > 0 && rows[0].N[0] < first+ids.FirstItem; {
		case err != nil:
			return err
		case named && !text:
			return cli.Usagef("the store has text ids for %v, but ids.%[1]v is integer; nothing was changed; set it to text in the file given with -c, or set LIKECTL_IDS_%s=text",
				kind, strings.ToUpper(kind.String()))
		case used && !named:
			return cli.Usagef("the store has integer ids for %v, but ids.%[1]v is text; nothing was changed; set it to integer, or export the likes and import them into a new store", kind)
		}
	}
	return nil
}

// uses reports whether any data refers to an id of a kind.
func (t *Tier) uses(ctx context.Context, kind ids.Kind) (bool, error) {
	referring := []*tables.Table{tables.Edges, tables.Blocks, tables.Follows, tables.Erasures}
	if kind == ids.Items {
		referring = []*tables.Table{tables.Edges, tables.Counters, tables.Items}
	}
	for n, db := range t.tables() {
		for _, table := range referring {
			if rows, err := db.Scan(ctx, table, nil, 1); err != nil || len(rows) > 0 {
				return true, err
			}
		}
		if keys, err := t.stores.Databases[n].CountKeys(ctx, store.Key{}, 1); err != nil || len(keys) > 0 {
			return true, err
		}
	}
	return false, nil
}

// ParseID checks an id of a flag before any store is opened. It returns an integer id, or else
// leaves the text to the store's [ids.Codec], if that may have text ids.
func ParseID(cfg config.Config, admin string, kind ids.Kind, text string) (id int64, name string, err error) {
	if id, err = likes.ParseID(text); err == nil || admin == "" && !cfg.IDs.Text().Of(kind) {
		return id, "", err
	}
	return 0, text, ids.Check(text)
}

// Key returns the key of an id from [ParseID].
func Key[T ~int64](ctx context.Context, codec ids.Codec, kind ids.Kind, mode ids.Mode, id T, name string) (T, error) {
	keys, err := codec.Parse(ctx, kind, mode, cmp.Or(name, strconv.FormatInt(int64(id), 10)))
	if err != nil {
		return 0, asUsage(err)
	}
	return T(keys[0]), nil
}
