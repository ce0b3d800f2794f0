package tablecopy_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/migrate/tablecopy"
	"likectl/pkg/store/sqlstore/tables"
)

// flooded is a region whose second database gets two changes for each one that is copied. It is also the target.
type flooded struct {
	tables.Store
	acknowledged, newest int64
	largestWrite         int
}

func (f *flooded) ChangePages(_ context.Context, _ string, limit int) ([][]tables.Change, error) {
	if f.acknowledged > 200_000 {
		return nil, errors.New("the drain does not end")
	}
	page := make([]tables.Change, limit)
	for i := range page {
		id := f.acknowledged + 1 + int64(i)
		page[i] = tables.Change{ID: id, Table: tables.Blocks, Key: tables.Row{N: [9]int64{1, id}}}
	}
	return [][]tables.Change{nil, page}, nil
}

func (f *flooded) NewestChanges(context.Context, string) ([]int64, error) {
	return []int64{0, f.newest}, nil
}

func (f *flooded) Get(_ context.Context, _ *tables.Table, keys []tables.Row) ([]tables.Row, error) {
	return keys, nil
}

func (f *flooded) Write(_ context.Context, batches ...tables.Batch) error {
	f.largestWrite = max(f.largestWrite, len(batches[0].Put))
	return nil
}

func (f *flooded) Acknowledge(_ context.Context, _ string, ids []int64) error {
	f.acknowledged += int64(len(ids))
	f.newest += 2 * int64(len(ids))
	return nil
}

func TestDrainingARegionEndsThoughChangesComeFaster(t *testing.T) {
	const waiting = 40_001
	f := &flooded{newest: waiting}
	copied, err := (&tablecopy.Copier{From: f, To: f}).Drain(t.Context())
	require.NoError(t, err)
	require.GreaterOrEqual(t, copied, waiting)
	require.EqualValues(t, f.acknowledged, copied)
	require.Equal(t, tables.Page, f.largestWrite)
}
