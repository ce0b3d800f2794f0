package multidb_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
)

func TestWritesThatBypassTheLogAreRefusedWhileTheirSlotMoves(t *testing.T) {
	ctx, item, m := t.Context(), likes.Item{Type: 1, ID: 1}, store.SlotMap{Home: spread(2)}
	m.States[shard.Slot(item)] = store.SlotMoving
	s, err := multidb.Following(slots.New(nil, m), tables.Map(servers(t, 2, false), member))
	require.NoError(t, err)

	like := store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: item, User: 1}, Liked: true}
	require.ErrorContains(t, s.Commit(ctx, store.Commit{Writes: []store.Write{like}}, make([]store.Written, 1)), "being moved")
	totals := []store.StartingTotal{{Key: store.Key{Counter: likes.Views, Item: item}, N: 5}}
	_, err = s.SetStartingTotals(ctx, totals)
	require.ErrorContains(t, err, "being moved")

	totals[0].Item.ID++
	changed, err := s.SetStartingTotals(ctx, totals)
	require.NoError(t, err, "other slots take writes")
	require.Equal(t, []bool{true}, changed)
}
