package tiers

import (
	"likectl/pkg/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/visibility"
	"likectl/tiers/internal/abilities"
	"likectl/tiers/internal/splitledger"
	"likectl/tiers/internal/usersets"
)

// The stores have the abilities that are looked up at run time.
var (
	_ sqlStore               = (*sqlite.Store)(nil)
	_ sqlStore               = (*postgres.Store)(nil)
	_ abilities.Server       = (*postgres.Store)(nil)
	_ usersets.HistoryReader = (*postgres.Store)(nil)
	_ preload.Source         = (*postgres.Store)(nil)
	_ coalesce.SpareSource   = (*postgres.Store)(nil)
	_ visibility.Lister      = (*clusters.Store)(nil)
)

type sqlStore interface {
	abilities.SQL
	store.SetSource
	store.MixedReader
	usersets.BulkReader
}

// The wrappers keep the abilities of the values that they wrap.
var (
	_ near.ChangeLog   = roleCells{}
	_ usersets.Editor  = roleSets{}
	_ likes.PageReader = outwaiting{}
	_ preload.Counts   = outwaiting{}
	_ likes.PageReader = replicaReads{}
)

// abilitiesOf returns the abilities of a database. No tier puts a wrapper into s.Databases.
func (s *Stores) abilitiesOf(database int) abilities.Database {
	return abilities.Of(s.Databases[database])
}

// several returns the store that routes among the databases, or nil if s.All is a single database.
func (s *Stores) several() *clusters.Store {
	all, _ := s.All.(*clusters.Store)
	return all
}

// newLedger combines a database with the edge store.
func (s *Stores) newLedger(database int, c splitledger.Config) *splitledger.Ledger {
	c.Registers = s.Registers
	c.Abilities = s.abilitiesOf(database)
	return splitledger.New(s.Databases[database], c)
}
