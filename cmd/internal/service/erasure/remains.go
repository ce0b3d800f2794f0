package erasure

import (
	"strings"
	"sync"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
)

// This file finds the traces of an erased user that an erasure cannot delete, so that the receipt can name them.

// Remains is the service that signs the receipts. It is safe for concurrent use.
type Remains struct {
	Config config.Config
	Side   migrate.Side
	Peers  *backends.Peers
	// Migration returns the newest migration record.
	Migration func() *migrate.Record
	// HasFolderLog reports whether the substitute for Kafka has ever run in the data folder.
	HasFolderLog func() bool

	mu       sync.Mutex
	lifetime erase.LogLifetime
	readAt   time.Time
}

// OfMigrations describes the traces of an erased user that stay in the other stores of migrations.
func (s *Remains) OfMigrations() string {
	r := s.Migration()
	if !r.Exists() {
		return ""
	}
	if r.BothOpen() && r.Exclusive() { // the erasure is copied to the other store
		return ""
	}
	var remains []string
	copiesEdges := r.BothOpen() && r.Copies()
	if copiesEdges && !s.Side.Embedded && !s.Side.Needs().Registers {
		remains = append(remains, "Cassandra tombstones with the user's numeric id and the items, until they are compacted")
	}
	if !s.Side.Embedded && s.HasFolderLog() {
		remains = append(remains, "records with the user's numeric id in the data folder's kafka/, until it is deleted")
	}
	if !r.Active() && s.Side.Embedded && migrate.CrossesStores(r.Route) {
		remains = append(remains, "the user's rows in the Postgres database that a migration has left, until it is dropped")
	}
	return strings.Join(remains, "; ")
}
