package tiers

import (
	"likectl/pkg/journal"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// Journals returns a new reader of each database's journal.
func (s *Stores) Journals() []journal.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.FollowJournals()
	}
	return []journal.Reader{s.Databases[0].(journal.Store).FollowJournal()} //nolint:forcetypeassert // both SQL stores implement it
}

// SpreadRows returns a reader of the [tables.Spreadable] tables, whichever databases hold their rows.
func (s *Stores) SpreadRows() tables.Reader {
	if several, ok := s.All.(*clusters.Store); ok {
		return several.SpreadRows()
	}
	return s.Databases[0].(tier5.Database).Tables() //nolint:forcetypeassert // both SQL stores implement it
}
