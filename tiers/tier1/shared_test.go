package tier1

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// numberedCounts is a store whose counts spell out their counter and item.
type numberedCounts struct {
	Store
	reads int
}

func (s *numberedCounts) Counts(_ context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	s.reads++
	for i, item := range items {
		out[i].N = 10*int64(c) + int64(item.ID)
	}
	return nil
}

func TestPagesWithDifferentCountersShareARead(t *testing.T) {
	db, items := &numberedCounts{}, []likes.Item{{Type: 1, ID: 7}, {Type: 1, ID: 8}}
	keys := slices.Concat(itemKeys([]likes.Counter{1, 138}, items), itemKeys([]likes.Counter{138}, items[:1]))
	rows := make([][]store.CountRow, len(keys))
	require.NoError(t, sharedCounts(db).Read(t.Context(), keys, rows))
	require.Equal(t, [][]store.CountRow{{{N: 17}, {N: 1387}}, {{N: 18}, {N: 1388}}, {{N: 1387}}}, rows)
	require.Equal(t, 2, db.reads, "one for each counter")
}
