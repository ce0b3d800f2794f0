package keycollect

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
)

func TestTheFirstPassTellsHowManyThereAre(t *testing.T) {
	require.EqualValues(t, 1, passes(ids.FirstItem+5, false))
	require.EqualValues(t, 3, passes(ids.FirstItem+ids.FirstItem/5*2, true))
}

func TestTheEstimateIsWhatARunReads(t *testing.T) {
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	names, views := tables.Batch{Table: tables.TextIDs}, tables.Batch{Table: tables.Counters}
	for n := range int64(30) {
		key := ids.FirstItem + 1 + n
		names.Put = append(names.Put, tables.Row{N: [9]int64{key, n}, Bytes: string(rune('A' + n))})
		views.Put = append(views.Put, tables.Row{N: [9]int64{2, 1, key, n, 1}})
	}
	require.NoError(t, db.Tables().Write(t.Context(), names, views))
	for _, dryRun := range []bool{true, false} {
		var read, expected int64
		c := Collector{
			Options: Options{DryRun: dryRun, MaxViews: 5, Read: func(n int) { read += int64(n) }, Expect: func(n int64) { expected = n }},
			Names:   db.Tables(), Databases: []Database{db}, Stopped: context.Cause,
			Dictionary: ids.Config{Secret: func() [16]byte { return [16]byte{1} }},
		}
		_, err := c.Run(t.Context())
		require.NoError(t, err)
		require.Positive(t, read)
		require.Equal(t, read, expected)
	}
}
