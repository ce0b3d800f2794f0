package regionsync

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

func TestATotalIsNotCopiedIntoAMovingSlot(t *testing.T) {
	ctx, item, p := t.Context(), likes.Item{Type: 1, ID: 1}, pair{from: onSQLite(t, "from"), to: onSQLite(t, "to")}
	_, err := p.from.All.SetStartingTotals(ctx, []store.StartingTotal{{Key: store.Key{Counter: likes.Views, Item: item}, N: 500}})
	require.NoError(t, err)
	var moving store.SlotMap
	moving.States[shard.Slot(item)] = store.SlotFrozen
	settled := p.to.Databases[0]
	p.to.All, err = multidb.Following(slots.New(nil, moving), []multidb.Member{settled})
	require.NoError(t, err)
	require.ErrorContains(t, p.copyEvents(ctx, rowsOf(t, p.from, tables.Events)), "is being moved")
	require.Empty(t, rowsOf(t, p.to, tables.Counters))
	p.to.All = settled
	require.NoError(t, p.copyEvents(ctx, rowsOf(t, p.from, tables.Events)))
	require.Len(t, rowsOf(t, p.to, tables.Counters), 1)
}
