package profile

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
)

// CheckIDs fails if the configuration and the store disagree on whether user or item ids are text. The setting can change only
// while no data uses those ids. Only a starting server may change from text back to integers.
func (d *Databases) CheckIDs(ctx context.Context, starting bool) error {
	p, err := Read(ctx, d.Tables()[0])
	if err != nil {
		return err
	}
	for _, kind := range []ids.Kind{ids.Users, ids.Items} {
		text, used := d.Config.IDs.Text().Of(kind), false
		// Find out whether the store has data with integer ids. A text id is stored before any row that uses it. So if we
		// first find data and then find no text ids, the data must use integers. This holds only in the home region,
		// because other regions may receive the rows in any order.
		if text && !p.IDs.Of(kind) && d.Config.Region == d.Config.Home() && !d.Placed {
			if used, err = d.uses(ctx, kind); err != nil {
				return err
			}
		}
		var names tables.Reader = d.Tables()[0]
		// Read all databases only if the setting has changed, so that a normal start needs only the first.
		if text != p.IDs.Of(kind) {
			names = d.Stores.SpreadRows()
		}
		switch named, err := HasNames(ctx, names, kind); {
		case err != nil:
			return err
		case !text && (named || p.IDs.Of(kind) && !starting):
			return usage.Errorf("the store has text ids for %v, but ids.%[1]v is integer; nothing was changed; set it to text in the file given with -c, or set LIKECTL_IDS_%s=text",
				kind, strings.ToUpper(kind.String()))
		case used && !named:
			return usage.Errorf("the store has integer ids for %v, but ids.%[1]v is text; nothing was changed; set it to integer, or export the likes and import them into a new store", kind)
		}
	}
	return d.checkNormalization(ctx, p.IDs)
}

// HasNames reports whether db has any text id of the given kind.
func HasNames(ctx context.Context, db tables.Reader, kind ids.Kind) (bool, error) {
	first := int64(kind) * ids.FirstItem
	rows, err := db.Scan(ctx, tables.TextIDs, &tables.Row{N: [9]int64{first}}, 1)
	return len(rows) > 0 && rows[0].N[0] < first+ids.FirstItem, err
}

// uses reports whether any stored data refers to an id of the given kind (user or item).
func (d *Databases) uses(ctx context.Context, kind ids.Kind) (bool, error) {
	errFound := errors.New("found")
	for n, db := range d.Tables() {
		for _, table := range tables.All() {
			column := table.Index("item_id")
			if kind == ids.Users {
				column = slices.IndexFunc(table.Columns, tables.Column.IsUser)
			}
			if column < 0 {
				continue
			}
			err := tables.Walk(ctx, db, table, func(rows []tables.Row) error {
				// Every erasure refers to a user, even though a finished erasure stores only a hash instead of the id.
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
		// From tier 4 on, the edges are not in this database, so check the counts. Ignore counts of zero, which `likectl
		// hot promote` can create for an item without likes.
		keys, err := d.Stores.Databases[n].CountKeys(ctx, store.Key{}, likes.MaxRead)
		if err != nil || len(keys) == likes.MaxRead {
			return true, err
		}
		counts, err := d.Region().Counts(ctx, keys)
		if err != nil || slices.ContainsFunc(counts, func(c store.Counted) bool { return c.N != 0 }) {
			return true, err
		}
	}
	return false, nil
}

// TextUsersMarker returns the path of an empty file in the data folder. The file exists if the service runs on Postgres
// and has text ids for users. A command that is given only the data folder learns the setting from this file.
func TextUsersMarker(cfg config.Config) string { return filepath.Join(cfg.Data, "text-users") }

// checkNormalization refuses a change of ids.nfc or ids.lowercase_uuids that would make existing data
// unreachable. The argument holds the settings that the store was last used with.
func (d *Databases) checkNormalization(ctx context.Context, stored ids.Text) error {
	want := d.Config.IDs.Text()
	if want.NFC == stored.NFC && want.LowercaseUUIDs == stored.LowercaseUUIDs {
		return nil
	}
	switchedOff := stored.NFC && !want.NFC || stored.LowercaseUUIDs && !want.LowercaseUUIDs
	return tables.Walk(ctx, d.Stores.SpreadRows(), tables.TextIDs, func(rows []tables.Row) error {
		for _, row := range rows {
			if switchedOff {
				return usage.Errorf("the store normalizes its ids; nothing was changed; set ids.nfc to %t and ids.lowercase_uuids to %t", stored.NFC, stored.LowercaseUUIDs)
			}
			if want.Normalize(row.Bytes) != row.Bytes {
				return usage.Errorf("the store has ids that ids.nfc or ids.lowercase_uuids would make unreachable, such as the one that `likectl key --number %d` shows; "+
					"nothing was changed; leave the setting out, or export the likes and import them into a new store that has it", row.N[0])
			}
		}
		return nil
	})
}
