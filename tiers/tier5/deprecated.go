package tier5

import (
	"context"

	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/visibility"
)

// AtHome returns the databases of a home region whose peers never change.
//
// Deprecated: use [Regions.Databases].
func AtHome(db clusters.DB, peers []*Peer) *HomeStore {
	return &HomeStore{DB: db, peers: func() []*Peer { return peers }}
}

// CatalogCopy is a catalog that refuses changes. Tiers use [Regions.Catalog], which forwards them.
//
// Deprecated: use [Regions.Catalog], which forwards changes to the home region.
type CatalogCopy struct {
	store.Catalog
	Home string
}

// PutItem implements [store.Catalog].
func (c CatalogCopy) PutItem(context.Context, store.ItemChange) (visibility.Item, bool, error) {
	return visibility.Item{}, false, notHome("items are changed", c.Home)
}

// PutBlock implements [store.Catalog].
func (c CatalogCopy) PutBlock(context.Context, store.Block, bool) (bool, error) {
	return false, notHome("blocks are changed", c.Home)
}

// PutFollow implements [store.Catalog].
func (c CatalogCopy) PutFollow(context.Context, store.Follow, bool) (bool, error) {
	return false, notHome("follows are changed", c.Home)
}

// ErasuresCopy refuses to begin erasures. Tiers use [Regions.Erasures], which forwards them.
//
// Deprecated: use [Regions.Erasures], which forwards erasures to the home region.
type ErasuresCopy struct {
	erase.Store
	Home string
}

// BeginErase implements [erase.Store].
func (e ErasuresCopy) BeginErase(context.Context, []likes.UserID, likes.UserID) error {
	return notHome("erasures and merges begin", e.Home)
}
