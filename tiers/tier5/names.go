package tier5

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// NamesCopy is a region's copy of the dictionary that maps text ids to numeric keys. Only the home region assigns keys,
// so two regions that see a new text id at the same time get the same key.
type NamesCopy struct {
	Own  ids.Store
	Home *Peer

	regions *Regions // if not nil, supplies the current home region in place of Home
}

// Names returns this region's dictionary of text ids. The dictionary keeps working when the home region changes.
func (r *Regions) Names(own ids.Store) ids.Store { return NamesCopy{Own: own, regions: r} }

// Names implements [ids.Store]. It asks the home region for names that have not been copied yet.
func (n NamesCopy) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	if n.regions != nil && n.regions.IsHome() {
		return n.Own.Names(ctx, keys)
	}
	entries := make([]ids.Entry, len(keys))
	for i, key := range keys {
		entries[i].Key = key
	}
	own, home, err := n.find(ctx, entries, func(ctx context.Context, home ids.Store, missing []ids.Entry) ([]ids.Entry, error) {
		return home.Names(ctx, ids.KeysOf(missing))
	})
	return append(own, home...), err
}

// AddNames implements [ids.Store]. It also stores the home region's entries in this region, so that the next local read
// finds them.
func (n NamesCopy) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	if n.regions != nil && n.regions.IsHome() { // safe during a promotion: the old home region passes its names to the new one
		return n.Own.AddNames(ctx, entries)
	}
	own, home, err := n.find(ctx, entries, func(ctx context.Context, home ids.Store, missing []ids.Entry) ([]ids.Entry, error) {
		return home.AddNames(ctx, missing)
	})
	if err == nil && len(home) > 0 {
		slices.SortFunc(home, func(a, b ids.Entry) int { return cmp.Compare(a.Key, b.Key) })
		home, err = n.Own.AddNames(ctx, home)
	}
	return append(own, home...), err
}

// find looks up entries in this region, and passes the missing ones to the home region.
func (n NamesCopy) find(
	ctx context.Context, entries []ids.Entry, ask func(context.Context, ids.Store, []ids.Entry) ([]ids.Entry, error),
) (own, home []ids.Entry, err error) {
	if own, err = n.Own.Names(ctx, ids.KeysOf(entries)); err != nil || len(own) == len(entries) {
		return own, nil, err
	}
	_, missing := ids.Split(entries, ids.KeysOf(own))
	atHome := n.Home.ask
	if n.regions != nil {
		atHome = n.regions.atHome
	}
	err = atHome(ctx, func(ctx context.Context, s *Stores) (err error) {
		home, err = ask(ctx, s.All, missing)
		return err
	})
	if err != nil {
		return own, nil, likes.Errorf(likes.ErrUnavailable, "new text ids need the home region: %s", err.Error())
	}
	return own, home, nil
}
