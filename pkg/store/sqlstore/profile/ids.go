package profile

import (
	"context"
	"errors"
	"slices"
	"strings"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/ids"
	"likectl/pkg/store/sqlstore/tables"
)

// IDCheck compares a process's settings for ids with a store.
type IDCheck struct {
	Want ids.Text
	// Starting is set for a starting server, which alone may change an unused store from text back to integers.
	Starting bool
	// Names returns the text ids of all databases, and Uses is [UsesIDs] for all of them. Both may be nil for a single database.
	Names func() tables.Reader
	Uses  func(context.Context, ids.Kind) (bool, error)
}

// Run fails if the settings and the store disagree. A setting can change only while no data depends on it.
func (c IDCheck) Run(ctx context.Context, db tables.Store) error {
	if c.Names == nil {
		c.Names = func() tables.Reader { return db }
	}
	if c.Uses == nil {
		c.Uses = func(ctx context.Context, kind ids.Kind) (bool, error) { return UsesIDs(ctx, db, kind) }
	}

	p, err := readNotes(ctx, db)
	if err != nil {
		return err
	}
	for _, kind := range []ids.Kind{ids.Users, ids.Items} {
		wantText := c.Want.Of(kind)
		storedText := p.IDs.Of(kind)

		// Find out whether the store has data with integer ids. A text id is stored before any row that uses it. So if we
		// first find data and then find no text ids, the data must use integers.
		used := false
		if wantText && !storedText {
			if used, err = c.Uses(ctx, kind); err != nil {
				return err
			}
		}

		// Read all databases only if the setting has changed, so that a normal start needs only the first.
		var names tables.Reader = db
		if wantText != storedText {
			names = c.Names()
		}
		switch named, err := HasNames(ctx, names, kind); {
		case err != nil:
			return err
		case !wantText && (named || (storedText && !c.Starting)):
			return usageerr.Errorf("the store has text ids for %v, but ids.%[1]v is integer; nothing was changed; "+
				"give a file with -c that has it and all of the service's other rules, or set LIKECTL_IDS_%s=text",
				kind, strings.ToUpper(kind.String()))
		case used && !named:
			return usageerr.Errorf("the store has integer ids for %v, but ids.%[1]v is text; nothing was changed; start on a new folder with --data DIR, "+
				"or on a new Postgres database; to keep these likes, set it to integer, or export them and import them there", kind)
		}
	}
	return c.checkNormalization(ctx, p.IDs)
}

// HasNames reports whether db has any text id of the given kind.
func HasNames(ctx context.Context, db tables.Reader, kind ids.Kind) (bool, error) {
	first := int64(kind) * ids.FirstItem
	rows, err := db.Scan(ctx, tables.TextIDs, &tables.Row{N: [9]int64{first}}, 1)
	return len(rows) > 0 && rows[0].N[0] < first+ids.FirstItem, err
}

// UsesIDs reports whether any row of db refers to an id of the given kind (user or item).
func UsesIDs(ctx context.Context, db tables.Reader, kind ids.Kind) (bool, error) {
	errFound := errors.New("found")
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
	return false, nil
}

// checkNormalization refuses a change of ids.nfc or ids.lowercase_uuids that would make existing data
// unreachable. The argument holds the settings that the store was last used with.
func (c IDCheck) checkNormalization(ctx context.Context, stored ids.Text) error {
	want := c.Want
	if want.NFC == stored.NFC && want.LowercaseUUIDs == stored.LowercaseUUIDs {
		return nil
	}
	switchedOff := (stored.NFC && !want.NFC) || (stored.LowercaseUUIDs && !want.LowercaseUUIDs)
	return tables.Walk(ctx, c.Names(), tables.TextIDs, func(rows []tables.Row) error {
		for _, row := range rows {
			if switchedOff {
				return usageerr.Errorf("the store normalizes its ids; nothing was changed; set ids.nfc to %t and ids.lowercase_uuids to %t", stored.NFC, stored.LowercaseUUIDs)
			}
			if want.Normalize(row.Bytes) != row.Bytes {
				return usageerr.Errorf("the store has ids that ids.nfc or ids.lowercase_uuids would make unreachable, such as the one that `likectl key --number %d` shows; "+
					"nothing was changed; leave the setting out, or export the likes and import them into a new store that has it", row.N[0])
			}
		}
		return nil
	})
}
