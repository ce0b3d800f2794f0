package tier5

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// NamesCopy is the dictionary of text ids outside the home region. Only the home region gives out
// keys, so two regions that meet a name at once agree on its key.
type NamesCopy struct {
	Own  ids.Store
	Home *Peer
}

// Names implements [ids.Store]. It asks the home region for what has not been copied yet.
func (n NamesCopy) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	entries := make([]ids.Entry, len(keys))
	for i, key := range keys {
		entries[i].Key = key
	}
	own, home, err := n.find(ctx, entries, func(ctx context.Context, home ids.Store, missing []ids.Entry) ([]ids.Entry, error) {
		return home.Names(ctx, ids.KeysOf(missing))
	})
	return append(own, home...), err
}

// AddNames implements [ids.Store]. It copies the home region's answer, so that a read that follows
// in this region finds it.
func (n NamesCopy) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	own, home, err := n.find(ctx, entries, func(ctx context.Context, home ids.Store, missing []ids.Entry) ([]ids.Entry, error) {
		return home.AddNames(ctx, missing)
	})
	if err == nil && len(home) > 0 {
		slices.SortFunc(home, func(a, b ids.Entry) int { return cmp.Compare(a.Key, b.Key) })
		home, err = n.Own.AddNames(ctx, home)
	}
	return append(own, home...), err
}

// find reads entries here, and passes those that are missing to the home region.
func (n NamesCopy) find(
	ctx context.Context, entries []ids.Entry, ask func(context.Context, ids.Store, []ids.Entry) ([]ids.Entry, error),
) (own, home []ids.Entry, err error) {
	if own, err = n.Own.Names(ctx, ids.KeysOf(entries)); err != nil || len(own) == len(entries) {
		return own, nil, err
	}
	_, missing := ids.Split(entries, ids.KeysOf(own))
	err = n.Home.ask(ctx, func(ctx context.Context, s *Stores) (err error) {
		home, err = ask(ctx, s.Databases[0].(ids.Store), missing) //nolint:forcetypeassert // both SQL stores are one
		return err
	})
	if err != nil {
		return own, nil, likes.Errorf(likes.ErrUnavailable, "new text ids need the home region, %s: %s", n.Home.Name, err.Error())
	}
	return own, home, nil
}
