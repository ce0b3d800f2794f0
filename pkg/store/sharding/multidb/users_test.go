package multidb_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

// lastCheck runs a function in place of a move's second check for erasures, which follows the freeze. It then interrupts the move.
type lastCheck struct {
	slots.Database
	run    func()
	checks int
}

func (c *lastCheck) Unfinished(context.Context, int) ([]likes.UserID, error) {
	c.checks++
	if c.checks == 1 {
		return nil, nil
	}
	c.run()
	return nil, context.Canceled
}

type onePartition struct{ store.Log }

func (onePartition) Partitions() int { return 1 }

func TestAnErasureWaitsForASlotSwitch(t *testing.T) {
	ctx, pg := t.Context(), newSpreading(t).pg
	s, err := multidb.Following(slots.New([]store.SlotMaps{pg[0], pg[1], pg[2]}, store.SlotMap{Home: spread(3)}), []multidb.Member{pg[0], pg[1], pg[2]})
	require.NoError(t, err)
	first := &lastCheck{Database: pg[0], run: func() {
		require.NoError(t, s.BeginErase(ctx, []likes.UserID{1}, 0))
		_, err := s.StepErase(ctx, 1, 10)
		require.ErrorIs(t, err, likes.ErrUnavailable)
	}}
	m := slots.Mover{Databases: []slots.Database{first, pg[1], pg[2]}, First: pg[0], Log: onePartition{}, Topic: "likes", Settle: time.Millisecond}
	_, err = m.Move(ctx, slots.Want{Slots: shard.Set{true}, Target: 1})
	require.ErrorIs(t, err, context.Canceled)

	e, err := s.StepErase(ctx, 1, 10)
	require.NoError(t, err)
	require.NotZero(t, e.Finished)
}

func TestAnErasureCountsAMovedLikeOnce(t *testing.T) {
	ctx, s := t.Context(), newSpreading(t)
	like := store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: s.items[0], User: 1}, Liked: true, Clock: likes.ClockAt(time.Now(), 1), LikedAt: time.Now()}
	for _, db := range s.pg {
		require.NoError(t, db.Commit(ctx, store.Commit{Replay: true, Writes: []store.Write{like}}, make([]store.Written, 1)))
	}
	all := s.instance()
	require.NoError(t, all.BeginErase(ctx, []likes.UserID{1}, 0))
	e, err := all.StepErase(ctx, 1, 10)
	require.NoError(t, err)
	require.NotZero(t, e.Finished)
	require.EqualValues(t, 1, e.Edges)
}
