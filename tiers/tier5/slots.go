package tier5

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore"
)

// owners returns the current slot map.
func (s *Stores) owners() *shard.Map {
	if s.Follow == nil {
		return &s.Slots
	}
	return &s.Follow.Map().Home
}

// checkOwners fails if counts that were read from a database may be the leftovers of a slot move.
func (s *Stores) checkOwners(ctx context.Context, used *shard.Map, database int, epoch likes.Epoch) (err error) {
	if s.Follow != nil && s.Follow.Behind(database, epoch) {
		err = s.Follow.Look(ctx, database)
	}
	if err == nil && *s.owners() != *used {
		return likes.Errorf(likes.ErrUnavailable, "slots have just moved to another database")
	}
	return err
}

// HoldSlots keeps the region's slots, items and text ids in their databases until release is called. It fails if a move
// is unfinished, or if s.Slots is outdated.
func (s *Stores) HoldSlots(ctx context.Context) (release func(), err error) {
	first := sqlstore.AsShared(s.Databases[0])
	if first == nil || len(s.Databases) == 1 {
		return func() {}, nil
	}
	if release, err = first.LockMove(ctx); err != nil {
		return nil, err
	}
	if err = s.checkSettled(ctx, first); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

func (s *Stores) checkSettled(ctx context.Context, first store.SlotMover) error {
	pending, err := first.Move(ctx)
	if err != nil {
		return err
	}
	layout, _, err := slots.CatalogOf(s.Databases).Newest(ctx)
	if err == nil && s.Follow != nil {
		_, err = s.Follow.LookAll(ctx)
	}
	if err == nil && (pending != nil || layout.Move != 0 || *s.owners() != s.Slots) {
		return likes.Errorf(likes.ErrInvalid, "slots are being moved in region %s; nothing was changed; "+
			"repeat this when `likectl slots list --region %[1]s` shows no move", s.Region)
	}
	return err
}
