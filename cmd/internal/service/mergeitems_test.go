package service

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

func TestMergeIsRefusedWhileASlotMoves(t *testing.T) {
	r := itemmerge.Request{From: likes.Item{Type: 1, ID: 1}, Into: likes.Item{Type: 1, ID: 2}}
	for _, item := range []likes.Item{r.From, r.Into} {
		var m store.SlotMap
		m.States[shard.Slot(item)] = store.SlotMoving
		var tier Assembly // has no databases: the refusal must come before any use of them
		tier.Stores.Follow = slots.New(nil, m)
		_, err := tier.MergeItems(t.Context(), r)
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.ErrorContains(t, err, "being moved")
	}
}
