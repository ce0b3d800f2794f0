package tiers

import (
	"likectl/pkg/journal"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/tables"
)

// Journals returns a new reader of each database's journal.
func (s *Stores) Journals() []journal.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.FollowJournals()
	}
	return []journal.Reader{sqlstore.Of(s.Databases[0]).FollowJournal()}
}

// SpreadRows returns a reader of the [tables.Spreadable] tables, whichever databases hold their rows.
func (s *Stores) SpreadRows() tables.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.SpreadRows()
	}
	return sqlstore.Of(s.Databases[0]).Tables()
}
