// Package moderation looks up items and users, and takes back a user's reactions. It ignores visibility, so only
// administrators may reach it. Ids are given and returned as the API shows them, and no text id is ever created.
package moderation

import (
	"context"
	"strings"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Moderator is implemented by [Stores] and by the client of the admin API.
type Moderator interface {
	LookUpItem(context.Context, Query) (Item, error)
	LookUpUser(context.Context, Query) (User, error)
	Retract(context.Context, Retraction) (Retracted, error)
}

// Stores are the parts of a tier that moderation uses.
type Stores struct {
	Edges   store.Edges
	Catalog store.Catalog
	Auditor store.Auditor
	IDs     ids.Codec
	Types   func() likes.ItemTypes
	// StartingTotals maps a counter to the tally that holds its imported totals.
	StartingTotals map[likes.Counter]likes.Counter

	Apply   func(context.Context, []likes.Mutation) []likes.Result
	Erasure func(context.Context, likes.UserID) (store.Erasure, bool, error)
	Merged  func(context.Context, []likes.Item) (map[likes.Item][]likes.Item, error)
	Topic   func(context.Context, likes.Item) (string, error)
	// Top and History are nil without the top lists.
	Top     func(context.Context, toplists.Query) (toplists.List, error)
	History func(ctx context.Context, key store.Key, days int) ([]toplists.DayCount, error)
}

func (s Stores) parseItem(ctx context.Context, text string) (likes.Item, error) {
	name, id, _ := strings.Cut(text, ":")
	types := s.Types()
	t, known := types.Type(name)
	if !known || id == "" {
		return likes.Item{}, likes.Errorf(likes.ErrInvalid, "%.100q is not an item: want TYPE:ID with one of the types %s", text, strings.Join(types.Names(), ", "))
	}
	keys, err := s.IDs.Parse(ctx, ids.Items, ids.Fresh, id)
	if err != nil {
		return likes.Item{}, err
	}
	return likes.Item{Type: t, ID: likes.ItemID(keys[0])}, nil
}

func (s Stores) parseUser(ctx context.Context, text string) (likes.UserID, error) {
	keys, err := s.IDs.Parse(ctx, ids.Users, ids.Fresh, text)
	if err != nil {
		return 0, err
	}
	return likes.UserID(keys[0]), nil
}
