package tier4

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// If a failover loses an erasure, the user can get new edges. The erasure's deletions remain in the edge store, and hide
// those with an older clock, as from an import or a merge, from the table by user. The repeated erasure therefore looks
// the user up in every item. They also hide a new like of an erased item from the table by item, but not from its count
// and its latest likers.

// ofLostErasure reports whether a row is left by an erasure that its database has lost. The database has then applied
// the erasure's log records again, as ordinary unlikes with the highest clock.
func ofLostErasure(r store.SlotEdge) bool { return !r.Liked && r.Clock == likes.MaxClock }

// dropHidden removes the likes that the deletions of a lost erasure hide among the rows, and recounts their items.
func (s *Store) dropHidden(ctx context.Context, rows []store.SlotEdge) error {
	var keys []store.Key
	for _, r := range rows {
		if !ofLostErasure(r) {
			continue
		}
		err := s.ledgers[0].ask(ctx, func(ctx context.Context, registers store.Registers) error {
			found, err := registers.DropHidden(ctx, r.Edge)
			if found {
				keys = append(keys, store.KeyOf(r.Edge))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return s.recountAll(ctx, keys)
}

// search is the progress of a search for a user's edges in the table by item.
type search struct {
	begun, ended bool
	after        store.Key
}

func (s *search) running() bool { return s.begun && !s.ended }

// searchNext appends the deletions of the user's edges in the next page of items.
func (s *Store) searchNext(ctx context.Context, e *erasure, into likes.UserID) error {
	var stripes []store.Key
	err := s.ledgers[0].ask(ctx, func(ctx context.Context, r store.Registers) (err error) {
		stripes, err = r.ScanItems(ctx, e.search.after, likes.MaxPage)
		return err
	})
	if err != nil {
		return err
	}
	if len(stripes) == 0 {
		e.search.ended = true
		return nil
	}

	// Read the user's edge of each item. A store without stripes lists every item under stripe 0.
	var edges set[likes.Edge]
	for _, k := range stripes {
		whole, stripe := k.Whole()
		if stripe == 0 || stripe == shard.Stripe(e.user, s.cfg.Layout.Stripes) {
			edges.add(likes.Edge{Counter: whole.Counter, Item: whole.Item, User: e.user})
		}
	}
	registers, err := s.ledgers[0].get(ctx, edges.list)
	if err != nil {
		return err
	}

	var found []store.SlotEdge
	for i, r := range registers {
		if r.Clock != 0 {
			found = append(found, store.SlotEdge{Edge: edges.list[i], Register: r})
		}
	}
	if len(found) > 0 {
		if err := s.send(ctx, e, found, into); err != nil {
			return err
		}
	}
	e.search.after = stripes[len(stripes)-1]
	return nil
}
