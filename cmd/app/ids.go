package app

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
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

// openIDs starts the dictionary of text ids, if there are any.
func (t *Tier) openIDs(cfg config.Config) error {
	t.journal = journal.New()
	if t.ids.Text = cfg.IDs.Text(); !t.ids.Any() {
		return nil
	}
	own := guardedNames{t.stores.Databases[0].(ids.Store), t} //nolint:forcetypeassert // both SQL stores are one
	// No user has id 0, so its hash can serve as a secret that is the same in every copy of the store.
	c := ids.Config{Store: own, Copy: own, Secret: func() [16]byte { return t.stores.All.HashUser(0) }, Collide: collide, Journal: t.journal}
	if cfg.Needs().Cache {
		c.Absent = min(cfg.Near.Fresh, cfg.Visibility.Cache)
	}
	if regions := t.stores.Regions; regions != nil {
		c.Store = regions.Names(own)
	}
	dictionary, err := ids.Start(c)
	if err == nil {
		t.ids.Resolver = t.ids.Normalizing(dictionary)
		t.opened.Push("text ids", dictionary.Close)
		if t.stores.Spool != nil {
			t.deferrer = spool.Deferrer{Spool: t.stores.Spool, Clock: t.Clock, Dictionary: dictionary}
		}
	}
	return err
}

// IDs returns the ids of the store, for a command that reads or writes some.
func (t *Tier) IDs(ctx context.Context) (ids.Codec, error) { return t.ids, t.checkIDs(ctx, false) }

// checkIDs refuses a configuration whose kinds of ids are not those of the store. A kind can change
// only while no data uses ids of that kind. Only a starting server may change it back to integers.
func (t *Tier) checkIDs(ctx context.Context, starting bool) error {
	p, err := readProfile(ctx, t.tables()[0])
	if err != nil {
		return err
	}
	for _, kind := range []ids.Kind{ids.Users, ids.Items} {
		text, used := t.cfg.IDs.Text().Of(kind), false
		// Check the data first, because a name is stored before the rows that use it. A replica region may receive
		// them in any order.
		if text && !p.IDs.Of(kind) && t.cfg.Region == t.cfg.Home() && !t.placed {
			if used, err = t.uses(ctx, kind); err != nil {
				return err
			}
		}
		switch named, err := hasNames(ctx, t.tables()[0], kind); {
		case err != nil:
			return err
		case !text && (named || p.IDs.Of(kind) && !starting):
			return cli.Usagef("the store has text ids for %v, but ids.%[1]v is integer; nothing was changed; set it to text in the file given with -c, or set LIKECTL_IDS_%s=text",
				kind, strings.ToUpper(kind.String()))
		case used && !named:
			return cli.Usagef("the store has integer ids for %v, but ids.%[1]v is text; nothing was changed; set it to integer, or export the likes and import them into a new store", kind)
		}
	}
	return t.checkNormalization(ctx, p.IDs)
}

func hasNames(ctx context.Context, db tables.Store, kind ids.Kind) (bool, error) {
	first := int64(kind) * ids.FirstItem
	rows, err := db.Scan(ctx, tables.TextIDs, &tables.Row{N: [9]int64{first}}, 1)
	return len(rows) > 0 && rows[0].N[0] < first+ids.FirstItem, err
}

// HasTextUsers reports whether a service has text ids for users. A server may be running on it.
func HasTextUsers(ctx context.Context, cfg config.Config) bool {
	_, err := os.Stat(textUsersMarker(cfg))
	return cfg.IDs.Text().Users || err == nil || peekProfile(ctx, cfg).IDs.Users
}

// textUsersMarker names an empty file that marks a service on Postgres as having text user ids. Commands that are
// given only the data folder read it.
func textUsersMarker(cfg config.Config) string { return filepath.Join(cfg.Data, "text-users") }

// uses reports whether any data refers to an id of a kind.
func (t *Tier) uses(ctx context.Context, kind ids.Kind) (bool, error) {
	errFound := errors.New("found")
	for n, db := range t.tables() {
		for _, table := range tables.All() {
			column := table.Index("item_id")
			if kind == ids.Users {
				column = slices.IndexFunc(table.Columns, tables.Column.IsUser)
			}
			if column < 0 {
				continue
			}
			err := tables.Walk(ctx, db, table, func(rows []tables.Row) error {
				// A finished erasure has only the hash of its user.
				if table == tables.Erasures || slices.ContainsFunc(rows, func(r tables.Row) bool { return r.N[column] != 0 }) {
					return errFound
				}
				return nil
			})
			if errors.Is(err, errFound) {
				return true, nil
			} else if err != nil {
				return false, err
			}
		}
		// From tier 4 on the database has only counts. `hot promote` can create a count that has no likes.
		keys, err := t.stores.Databases[n].CountKeys(ctx, store.Key{}, likes.MaxRead)
		if err != nil || len(keys) == likes.MaxRead {
			return true, err
		}
		counts, err := t.stores.Region(t.cfg).Counts(ctx, keys)
		if err != nil || slices.ContainsFunc(counts, func(c store.Counted) bool { return c.N != 0 }) {
			return true, err
		}
	}
	return false, nil
}

// ParseID checks an id from a flag before any store is opened. It parses an integer id itself. If the
// store may have text ids, it leaves the text for the store's [ids.Codec] to resolve.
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
