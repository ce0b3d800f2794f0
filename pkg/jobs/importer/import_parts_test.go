package importer

import (
	"context"
	"slices"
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
	"likectl/testcontainers/support/memory"
)

// slowStore needs 40 ms for each row, and cancels a call after 3 s.
type slowStore struct {
	*memory.Service
	mu       sync.Mutex
	timeouts int
	items    []likes.ItemID // in the order of their writes
}

func (s *slowStore) work(rows int) error {
	const timeout = 3 * time.Second
	needed := time.Duration(rows) * 40 * time.Millisecond
	time.Sleep(min(needed, timeout))
	if needed < timeout {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timeouts++
	return likes.Errorf(likes.ErrUnavailable, "statement timeout")
}

func (s *slowStore) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	if err := s.work(len(ms)); err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}
	return s.Service.Apply(ctx, ms)
}

func (s *slowStore) setTotals(_ context.Context, totals []store.StartingTotal) ([]bool, error) {
	if err := s.work(len(totals)); err != nil {
		return nil, err
	}
	for _, total := range totals {
		s.items = append(s.items, total.Item.ID)
	}
	return slices.Repeat([]bool{true}, len(totals)), nil
}

func (s *slowStore) WriteCatalog(_ context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	if err := s.work(len(b.Rows)); err != nil {
		return store.CatalogResult{}, err
	}
	for _, row := range b.Rows {
		s.items = append(s.items, row.Item.ID)
	}
	return store.CatalogResult{Changed: len(b.Rows)}, nil
}

// slowKeys gives each text id the number that it spells.
type slowKeys struct {
	ids.Resolver
	store *slowStore
}

func (k slowKeys) Keys(_ context.Context, names []ids.Name, _ ids.Mode) ([]int64, error) {
	var keys []int64
	for _, name := range names {
		key, _ := strconv.ParseInt(name.Text, 10, 64)
		keys = append(keys, key)
	}
	return keys, k.store.work(len(names))
}

// firstMissingLine returns the first line of [file] that the service lacks.
func firstMissingLine(t *testing.T, s likes.Service) int64 {
	t.Helper()
	for user := int64(1); ; user++ {
		item := likes.Item{Type: 1, ID: likes.ItemID((user-1)%10 + 1)}
		if !s.Has(t.Context(), likes.Likes, likes.UserID(user), []likes.Item{item}, nil)[0].Liked {
			return user + 1
		}
	}
}

func TestASlowStoreGetsSmallerBatches(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := &slowStore{Service: memory.New()}
		sum, err := importText(t.Context(), t, file(20_000), s.Apply, func(c *Config) { c.Batch, c.Lanes, c.Run = 1000, 4, MaxRun })
		require.NoError(t, err)
		require.Equal(t, Summary{Lines: 20_000, Changed: 20_000, Through: 20_001}, sum)
		require.EqualValues(t, 20_000, total(t, s))
		require.LessOrEqual(t, s.timeouts, 32, "each lane fails for four halvings, and then once a minute")
	})
}

func TestASlowStoreGetsSmallerBatchesOfItemsTotalsAndTextIDs(t *testing.T) {
	for name, input := range map[string]struct {
		table       store.CatalogTable
		header, end string
	}{
		"items":  {store.ItemsTable, "item_id,visibility\n", ",private\n"},
		"totals": {"", "item_id,counter,count\n", ",views,5\n"},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				text, want := input.header, []likes.ItemID{}
				for id := 1; id <= 1500; id++ {
					text += strconv.Itoa(id) + input.end
					want = append(want, likes.ItemID(id))
				}
				c := config()
				c.Table, c.ItemType, c.Text.Items, c.Totals = input.table, "post", true, true
				r, err := openReader(strings.NewReader(text), c, testFilterBits)
				require.NoError(t, err)
				s := &slowStore{Service: memory.New()}
				work, err := NewImport(r, s.Apply, DefaultConfig())
				require.NoError(t, err)
				work.SetCatalogWith(s)
				work.SetTotalsWith(s.setTotals)
				work.SetKeysWith(slowKeys{store: s})
				sum, err := work.Run(t.Context())
				require.NoError(t, err)
				require.EqualValues(t, 1500, sum.Changed)
				require.Equal(t, want, s.items)
			})
		})
	}
}

func TestBatchesGrowBackAfterAnOutage(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := memory.New()
		var sizes []int
		apply := func(ctx context.Context, ms []likes.Mutation) []likes.Result {
			sizes = append(sizes, len(ms))
			if len(sizes) <= 20 {
				return slices.Repeat([]likes.Result{{Err: likes.ErrUnavailable}}, len(ms))
			}
			return s.Apply(ctx, ms)
		}
		_, err := importText(t.Context(), t, file(3000), apply, func(c *Config) { c.Batch, c.Lanes = 1000, 1 })
		require.NoError(t, err)
		require.LessOrEqual(t, len(sizes), 20+maxHalvings+3)
		require.Equal(t, 1000, sizes[len(sizes)-1])
		require.EqualValues(t, 3000, total(t, s))
	})
}

func TestGivingUpInASortedRunNamesTheFirstMissingLine(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := memory.New()
		apply := func(ctx context.Context, ms []likes.Mutation) []likes.Result {
			if total(t, s) >= 3790 {
				return slices.Repeat([]likes.Result{{Err: likes.ErrUnavailable}}, len(ms))
			}
			return s.Apply(ctx, ms)
		}
		sum, err := importText(t.Context(), t, file(10_000), apply, inRuns(MaxRun))
		require.ErrorContains(t, err, "gave up")
		require.Equal(t, firstMissingLine(t, s)-1, sum.Through)
		require.Greater(t, sum.Through, int64(3000))
	})
}
