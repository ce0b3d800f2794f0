package installation

import (
	"os"

	"likectl/migrate"
	"likectl/pkg/datadir"
)

// migrationRemains describes the traces of an erased user that stay in the other store of a migration.
func (t *Tier) migrationRemains() string {
	r := t.Migration()
	_, err := os.Stat(datadir.DatabaseIn(t.Config.Data))
	hasSQLiteFile := err == nil
	switch {
	case !r.Exists():
		return ""
	case r.BothOpen() && r.Exclusive(): // the erasure is copied to the other store
		return ""
	case r.BothOpen() && r.Copies() && !t.Side.Embedded && !t.Side.Needs().Registers:
		return "Cassandra tombstones with the user's numeric id and the items, until they are compacted"
	case t.shared != nil && hasSQLiteFile:
		return "the user's rows in the SQLite file that a migration has left in the data folder, until it is deleted"
	case !r.Active() && t.shared == nil && migrate.CrossesStores(r.Route):
		return "the user's rows in the Postgres database that a migration has left, until it is dropped"
	default:
		return ""
	}
}
