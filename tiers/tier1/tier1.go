package tier1

import (
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
)

// Store is the database interface that tier 1 needs.
type Store interface {
	store.Edges
	store.Tallies
}

// Service is a tier 1 instance over one store.
type Service struct {
	*writepath.Path
	store     Store
	clock     *clock.Clock
	contract  likes.Contract
	counts    *coalesce.Reader[itemKey, []store.CountRow]
	registers *coalesce.Reader[*[]likes.Edge, []likes.Register]
	pages     *coalesce.Reader[*store.PageQuery, store.PageResult]
	// inMemory means that the store answers most pages without a statement.
	inMemory bool
}

var _ likes.Service = (*Service)(nil)

// Start returns a service whose batchers run until Close. The caller must close the store.
func Start(db Store, clk *clock.Clock, contract likes.Contract, cfg writepath.Config, hooks writepath.Hooks) (*Service, error) {
	path, err := writepath.Start(db, clk, cfg, hooks)
	if err != nil {
		return nil, err
	}
	s := &Service{Path: path, store: db, clock: clk, contract: contract, counts: sharedCounts(db), registers: sharedRegisters(db)}
	if byItem, ok := db.(store.PageReader); ok {
		s.pages = coalesce.New(concurrentReads(), maxSharedPages, byItem.ReadPages).Overlap(coalesce.SparesOf(db))
	}
	if cached, ok := db.(interface{ PagesInMemory() bool }); ok {
		s.inMemory = cached.PagesInMemory()
	}
	return s, nil
}

// Contract implements [likes.Service].
func (s *Service) Contract() likes.Contract { return s.contract }
