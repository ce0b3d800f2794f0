package importer

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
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

func (c *slowCatalog) WriteCatalog(_ context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	if b.Rows[0].Item.ID == 5 {
		return store.CatalogResult{}, likes.ErrInvalid
	}
	c.written = append(c.written, b.Rows[0].Item.ID)
	return store.CatalogResult{Changed: 1}, nil
}

func TestItemsAreResolvedAheadButWrittenInOrderUntilOneFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		c, run, catalog, began := config(), DefaultConfig(), &slowCatalog{}, time.Now()
		c.Table, c.ItemType, c.Text.Items, run.Batch = store.ItemsTable, "post", true, 1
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

// timedCatalog takes as many seconds for a row as its owner's id says, and refuses item 5.
type timedCatalog struct {
	mu     sync.Mutex
	owners map[likes.ItemID]likes.UserID
}

func (c *timedCatalog) WriteCatalog(_ context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	r := b.Rows[0]
	if time.Sleep(time.Duration(r.User) * time.Second); r.Item.ID == 5 {
		return store.CatalogResult{}, likes.ErrInvalid
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owners[r.Item.ID] = r.User
	return store.CatalogResult{Changed: 1}, nil
}

func TestConcurrentItems(t *testing.T) {
	type owners = map[likes.ItemID]likes.UserID
	for name, want := range map[string]struct {
		rows             string
		stored           owners
		seconds, changed int64
		err              error
	}{
		"different items overlap":       {"1,1 2,9 3,8 4,7", owners{1: 1, 2: 9, 3: 8, 4: 7}, 1 + 9, 4, nil},
		"an item's last row wins":       {"1,1 2,9 3,1 2,2", owners{1: 1, 2: 2, 3: 1}, 1 + 9 + 2, 4, nil},
		"a refused start stores none":   {"5,9 2,1 3,1", owners{}, 9, 0, likes.ErrInvalid},
		"the summary ends at a failure": {"1,1 5,9 3,1", owners{1: 1, 3: 1}, 1 + 9, 1, likes.ErrInvalid},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				c, run, catalog, began := config(), DefaultConfig(), &timedCatalog{owners: owners{}}, time.Now()
				c.Table, c.ItemType, run.Batch, run.ConcurrentItems = store.ItemsTable, "post", 1, true
				text := "item_id,owner_id,visibility\n" + strings.ReplaceAll(want.rows+" ", " ", ",private\n")
				r, err := openReader(strings.NewReader(text), c, testFilterBits)
				require.NoError(t, err)
				work, err := NewImport(r, func(context.Context, []likes.Mutation) []likes.Result { return nil }, run)
				require.NoError(t, err)
				work.SetCatalogWith(catalog)
				sum, err := work.Run(t.Context())
				require.ErrorIs(t, err, want.err)
				require.Equal(t, want.stored, catalog.owners)
				require.Equal(t, [3]int64{want.seconds, want.changed, 1 + want.changed}, [3]int64{int64(time.Since(began).Seconds()), sum.Changed, sum.Through})
			})
		})
	}
}
