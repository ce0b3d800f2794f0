package regionsync

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

func TestTablesAreCopiedAndComparedInRanges(t *testing.T) {
	const items = tables.Page + 400
	ctx, home, own := t.Context(), onPostgres(t, "home"), onPostgres(t, "new")
	counts, events := tables.Batch{Table: tables.Counters}, tables.Batch{Table: tables.Events}
	edges, blocks := tables.Batch{Table: tables.Edges}, tables.Batch{Table: tables.Blocks}
	for i := range int64(items) {
		edges.Put = append(edges.Put, tables.Row{N: [9]int64{int64(likes.Likes), 1, 1, i + 1, 1, 1}}) // all of one item
		blocks.Put = append(blocks.Put, tables.Row{N: [9]int64{1, i + 2}})
		counts.Put = append(counts.Put, tables.Row{N: [9]int64{int64(likes.Views), 1, i + 1, 1, 1}})
		events.Put = append(events.Put, tables.Row{Bytes: fmt.Sprintf("%016d", i), N: [9]int64{0, int64(likes.Views), 1, i + 1, time.Now().UnixMicro()}})
	}
	require.NoError(t, home.Tables().Write(ctx, counts, events, edges, blocks))
	inQuarters := func(w ranges.Work) (sum ranges.Totals) {
		all, err := w.Divide(ctx, 4)
		require.NoError(t, err)
		for _, r := range all {
			var part ranges.Totals
			if w.Fence != nil {
				require.NoError(t, w.Fence(ctx, r))
			}
			for more := true; more; more = r.Cursor != nil {
				r.Cursor, err = w.Page(ctx, r, &part)
				require.NoError(t, err)
			}
			if w.Settle != nil {
				require.NoError(t, w.Settle(ctx, &part))
			}
			require.Less(t, part.Rows, int64(items*35/100))
			sum.Add(part)
		}
		require.EqualValues(t, items, sum.Rows)
		return sum
	}
	p := pair{Verification: Verification{EventRetention: time.Hour}, from: home, to: own}
	require.EqualValues(t, items, inQuarters(p.events()).Differences)
	inQuarters(ranges.Rows(databasesOf(home), tables.Edges, 100, func(context.Context, []tables.Row) error { return nil }))

	catalog := catalogCopier(own, home, tier5.Topology{})
	catalog.Tables = []*tables.Table{tables.Blocks}
	inQuarters(catalog.Copying())
	require.Zero(t, inQuarters(p.catalog(tables.Blocks)).Differences)

	stalled, first := seedingSlots(own, home), ranges.Equal(4)[0]
	require.NoError(t, stalled.Fence(ctx, first))
	inQuarters(seedingSlots(own, home))
	require.Zero(t, inQuarters(p.events()).Differences+inQuarters(p.tallies()).Differences)
	_, err := stalled.Page(ctx, first, new(ranges.Totals))
	require.ErrorIs(t, err, errRangeTaken)
}
