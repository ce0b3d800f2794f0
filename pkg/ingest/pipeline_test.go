package ingest

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
)

// slowCatalog takes n seconds to resolve the id "n", and refuses to write item 5.
type slowCatalog struct {
	ids.Resolver
	written []likes.ItemID
}

func (c *slowCatalog) Keys(_ context.Context, names []ids.Name, _ ids.Mode) ([]int64, error) {
	n, err := strconv.ParseInt(names[0].Text, 10, 64)
	time.Sleep(time.Duration(n) * time.Second)
	return []int64{n}, err
}

func (c *slowCatalog) WriteCatalog(_ context.Context, b bulk.Batch) (bulk.Result, error) {
	if b.Rows[0].Item.ID == 5 {
		return bulk.Result{}, likes.ErrInvalid
	}
	c.written = append(c.written, b.Rows[0].Item.ID)
	return bulk.Result{Changed: 1}, nil
}

func TestItemsAreResolvedAheadButWrittenInOrderUntilOneFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		c, run, catalog, began := config(), DefaultConfig(), &slowCatalog{}, time.Now()
		c.Table, c.ItemType, c.Text.Items, run.Batch = bulk.Items, "post", true, 1
		text := "item_id,visibility\n" + strings.ReplaceAll("9 8 7 6 5 4 3 2 1 ", " ", ",private\n")
		r, err := openReader(strings.NewReader(text), c, testFilterBits)
		require.NoError(t, err)
		work, err := NewImport(r, func(context.Context, []likes.Mutation) []likes.Result { return nil }, run)
		require.NoError(t, err)
		work.SetCatalogWith(catalog)
		work.SetKeysWith(catalog)
		sum, err := work.Run(t.Context())
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.Equal(t, []likes.ItemID{9, 8, 7, 6}, catalog.written)
		require.Equal(t, [2]int64{4, 5}, [2]int64{sum.Changed, sum.Through})
		require.Equal(t, (9+5)*time.Second, time.Since(began))
	})
}
