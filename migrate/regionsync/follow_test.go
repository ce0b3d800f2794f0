package regionsync

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// delayed is a store that calls a function before each write.
type delayed struct {
	tables.Store
	before func()
}

func (d delayed) Write(ctx context.Context, batches ...tables.Batch) error {
	d.before()
	return d.Store.Write(ctx, batches...)
}

func TestAnErasureOvertakesTheCopyOfItsTextID(t *testing.T) {
	ctx, own := t.Context(), onPostgres(t, "far")
	to, _ := catalogCopier(own, own, tier5.Topology{}).To.(replica)
	to.Store = delayed{to.Store, func() {
		require.NoError(t, own.All.BeginErase(ctx, []likes.UserID{5}, 0))
		_, err := own.All.StepErase(ctx, 5, 10)
		require.NoError(t, err)
	}}
	require.NoError(t, to.Write(ctx, tables.Batch{Table: tables.TextIDs, Put: []tables.Row{{N: [9]int64{5, 1}, Bytes: "ann"}}}))
	rows, err := own.Tables().Scan(ctx, tables.TextIDs, nil, 10)
	require.NoError(t, err)
	require.Equal(t, []tables.Row{{N: [9]int64{5, 1}}}, rows)
}
