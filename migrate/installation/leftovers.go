package installation

import (
	"os"
	"strings"

	"likectl/migrate"
	"likectl/pkg/datadir"
)

// migrationRemains describes the traces of an erased user that stay in the other stores of migrations.
func (t *Tier) migrationRemains() string {
	r := t.Migration()
	if !r.Exists() {
		return ""
	}
	if r.BothOpen() && r.Exclusive() { // the erasure is copied to the other store
		return ""
	}
	var remains []string
	copiesEdges := r.BothOpen() && r.Copies()
	if copiesEdges && !t.Side.Embedded && !t.Side.Needs().Registers {
		remains = append(remains, "Cassandra tombstones with the user's numeric id and the items, until they are compacted")
	}
	if _, err := os.Stat(datadir.DatabaseIn(t.Config.Data)); err == nil && !t.onSQLite() {
		remains = append(remains, "the user's rows in the SQLite file that a migration has left in the data folder, until it is deleted")
	}
	if !r.Active() && t.onSQLite() && migrate.CrossesStores(r.Route) {
		remains = append(remains, "the user's rows in the Postgres database that a migration has left, until it is dropped")
	}
	return strings.Join(remains, "; ")
}
