package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// textStore records the calls of an import with text ids.
type textStore struct {
	ids.Resolver
	// before, if set, runs before each call that writes, and may fail it.
	before func() error

	mu      sync.Mutex
	created []int64
	texts   map[int64]string
	batches [][]store.CatalogRow
	edges   []likes.Edge
}

func keyOfText(format string, n int) int64 { return ids.Handle(fmt.Sprintf(format, n)) / 4 }

func (s *textStore) write(apply func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.before != nil {
		if err := s.before(); err != nil {
			return err
		}
	}
	apply()
	return nil
}

func (s *textStore) Keys(_ context.Context, names []ids.Name, mode ids.Mode) ([]int64, error) {
	keys := make([]int64, len(names))
	for n, name := range names {
		keys[n] = ids.Handle(name.Text) / 4
		if mode == ids.Likely {
			keys[n]++ // as after a collision, so no row may use it
		}
	}
	if mode == ids.Likely {
		return keys, nil
	}
	return keys, s.write(func() {
		s.created = append(s.created, keys...)
		for n, key := range keys {
			s.texts[key] = names[n].Text
		}
	})
}

func (s *textStore) WriteCatalog(_ context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	return store.CatalogResult{Changed: len(b.Rows)}, s.write(func() { s.batches = append(s.batches, b.Rows) })
}

func (s *textStore) apply(_ context.Context, ms []likes.Mutation) []likes.Result {
	err := s.write(func() {
		for _, m := range ms {
			s.edges = append(s.edges, m.Edge)
		}
	})
	return slices.Repeat([]likes.Result{{Outcome: likes.Changed, Err: err}}, len(ms))
}

// pair is an item with its owner or with a user who likes it.
type pair struct{ item, user int64 }

// written returns all rows in the order in which they were stored.
func (s *textStore) written() (all []pair) {
	for _, r := range slices.Concat(s.batches...) {
		all = append(all, pair{int64(r.Item.ID), int64(r.User)})
	}
	for _, e := range s.edges {
		all = append(all, pair{int64(e.Item.ID), int64(e.User)})
	}
	return all
}

const (
	textBatch = 16
	// pageShift divides the keys into 32 pages.
	pageShift = 54
)

// newImport returns an import of random likes or items, and their keys in input order.
func (s *textStore) newImport(t *testing.T, table store.CatalogTable, rows, items, lanes int) (*Import, []pair) {
	text, rest := "item_id,user_id\n", ""
	if table == store.ItemsTable {
		text, rest = "item_id,owner_id,visibility\n", ",private"
	}
	random := rand.New(rand.NewPCG(1, 2))
	want := make([]pair, rows)
	for n := range want {
		item, user := n%items, random.IntN(500)
		text += fmt.Sprintf("i%d,u%d%s\n", item, user, rest)
		want[n] = pair{keyOfText("i%d", item), keyOfText("u%d", user)}
	}
	reading := config()
	reading.Table, reading.ItemType, reading.Text = table, "post", ids.Text{Users: true, Items: true}
	r, err := openReader(strings.NewReader(text), reading, testFilterBits)
	require.NoError(t, err)
	c := DefaultConfig()
	c.Batch, c.Lanes, c.Run, c.ConcurrentItems = textBatch, lanes, MaxRun, true
	work, err := NewImport(r, s.apply, c)
	require.NoError(t, err)
	s.texts = map[int64]string{}
	work.SetCatalogWith(s)
	work.SetKeysWith(s)
	return work, want
}

func TestARunStoresEachTextIDOnceAndNearItsNeighbors(t *testing.T) {
	s := &textStore{}
	work, want := s.newImport(t, "", 2000, 2000, 1)
	_, err := work.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, usersByItem(want), usersByItem(s.written()))
	require.Len(t, s.created, len(s.texts))

	// In input order, a call would touch 20 of the 32 pages by key.
	byText := slices.Sorted(maps.Values(s.texts))
	calls, touched := 0, 0
	for call := range slices.Chunk(s.created, work.namesPerCall()) {
		keyPages, textPages := map[int64]bool{}, map[int]bool{}
		for _, key := range call {
			rank, _ := slices.BinarySearch(byText, s.texts[key])
			keyPages[key>>pageShift] = true
			textPages[32*rank/len(byText)] = true
		}
		calls++
		touched += len(keyPages) + len(textPages)
	}
	require.Less(t, touched, 12*calls)
}

func TestABatchOfItemsCoversFewOwnersAndFewItems(t *testing.T) {
	const rows = 101 * textBatch
	s := &textStore{}
	work, _ := s.newImport(t, store.ItemsTable, rows, rows, 1)
	_, err := work.Run(t.Context())
	require.NoError(t, err)
	// In input order, a batch would touch 13 pages of each index.
	touched := 0
	for _, batch := range s.batches {
		pages := map[pair]bool{}
		for _, r := range batch {
			pages[pair{item: int64(r.Item.ID) >> pageShift}] = true
			pages[pair{user: int64(r.User) >> pageShift}] = true
		}
		touched += len(pages)
	}
	require.Less(t, touched, 10*len(s.batches))
}

func usersByItem(rows []pair) map[int64][]int64 {
	owners := map[int64][]int64{}
	for _, r := range rows {
		owners[r.item] = append(owners[r.item], r.user)
	}
	return owners
}

func TestRunsKeepTheOrderOfAnItemsRows(t *testing.T) {
	s := &textStore{}
	work, want := s.newImport(t, store.ItemsTable, 1000, 30, 4)
	work.runBytes = 60_000
	_, err := work.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, usersByItem(want), usersByItem(s.written()))
	others := slices.DeleteFunc(slices.Clone(s.created), func(key int64) bool { return key == want[0].item })
	require.Greater(t, len(s.created)-len(others), 2, "the limit of memory makes several runs")
}

func TestAnUnfinishedRunWithTextIDsNamesALineThatIsStored(t *testing.T) {
	for _, table := range []store.CatalogTable{"", store.ItemsTable} {
		for _, cause := range []error{likes.ErrFenced, context.Canceled} {
			for failAt := 1; failAt <= 20; failAt++ {
				ctx, cancel := context.WithCancel(t.Context())
				calls := 0
				s := &textStore{before: func() error {
					calls++
					if calls != failAt {
						return nil
					}
					if errors.Is(cause, context.Canceled) {
						cancel()
						return nil
					}
					return cause
				}}
				work, want := s.newImport(t, table, 400, 400, 2)
				work.config.Run = 100
				sum, err := work.Run(ctx)
				cancel()
				require.ErrorIs(t, err, cause)
				require.Subset(t, s.written(), want[:sum.Through-1], "%s, %v at call %d", table, cause, failAt)
			}
		}
	}
}
