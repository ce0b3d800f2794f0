package settings

import (
	"context"
	"path/filepath"
	"slices"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	stored "likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// CheckIDs fails if the configuration and the store disagree on whether user or item ids are text. The setting can change only
// while no data uses those ids. Only a starting server may change from text back to integers.
func (d *Databases) CheckIDs(ctx context.Context, starting bool) error {
	names := func() tables.Reader { return d.Stores.SpreadRows() }
	check := stored.IDCheck{Want: d.Config.IDs.Text(), Starting: starting, Names: names, Uses: d.uses}
	return check.Run(ctx, d.Tables()[0])
}

// HasNames reports whether db has any text id of the given kind.
func HasNames(ctx context.Context, db tables.Reader, kind ids.Kind) (bool, error) {
	return stored.HasNames(ctx, db, kind)
}

// uses reports whether any stored data refers to an id of the given kind (user or item).
func (d *Databases) uses(ctx context.Context, kind ids.Kind) (bool, error) {
	if d.Config.Region != d.Config.Home() || d.ForMigration { // a copy may receive rows before their text ids
		return false, nil
	}
	for n, db := range d.Tables() {
		if used, err := stored.UsesIDs(ctx, db, kind); used || err != nil {
			return used, err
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
