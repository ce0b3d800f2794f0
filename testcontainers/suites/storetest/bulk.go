package storetest

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// BulkStore is a store with all that [RunBulk] needs.
type BulkStore interface {
	store.CatalogWriter
	store.Catalog
	store.Users
}

// RunBulk checks [store.CatalogWriter] on an empty store, against single writes to an empty reference.
func RunBulk(t *testing.T, s BulkStore, reference store.Catalog) {
	t.Helper()
	t.Run("a batch equals its rows written one by one", func(t *testing.T) { bulkEqualsSingles(t, s, reference) })
	t.Run("erased users", func(t *testing.T) { bulkErased(t, s) })
	t.Run("a merged owner", func(t *testing.T) { bulkMergedOwner(t, s) })
	t.Run("concurrent batches keep each other's fields", func(t *testing.T) { bulkConcurrent(t, s) })
	t.Run("topics", func(t *testing.T) { bulkTopics(t, s) })
	t.Run("a batch that never widens", func(t *testing.T) { bulkNeverWidens(t, s) })
}

func bulkNeverWidens(t *testing.T, s BulkStore) {
	item := likes.Item{Type: 3, ID: 88088}
	open := store.CatalogRow{Level: visibility.Public, State: visibility.Live, HideCounts: new(false), Locked: new(false)}
	closed := store.CatalogRow{Level: visibility.Followers, State: visibility.Hidden, HideCounts: new(true), Locked: new(true)}
	for n, step := range []struct {
		rows       []store.CatalogRow
		neverWiden bool
		want       store.CatalogRow
		notWidened int
	}{
		{[]store.CatalogRow{open}, true, open, 0},
		{[]store.CatalogRow{closed, open}, true, closed, 0},
		{[]store.CatalogRow{open}, true, closed, 1},
		{[]store.CatalogRow{{HideCounts: new(false)}}, true, closed, 1},
		{[]store.CatalogRow{{Locked: new(false)}}, true, closed, 1},
		{[]store.CatalogRow{{User: 7, Topic: new("news")}}, true, closed, 0},
		{[]store.CatalogRow{{User: 8}}, true, closed, 1},
		{[]store.CatalogRow{{Level: visibility.Private, State: visibility.Live}}, true, store.CatalogRow{Level: visibility.Private, State: visibility.Hidden, HideCounts: new(true), Locked: new(true)}, 1},
		{[]store.CatalogRow{closed, open}, false, open, 0},
	} {
		for i := range step.rows {
			step.rows[i].Item = item
		}
		result, err := s.WriteCatalog(t.Context(), store.CatalogBatch{Table: store.ItemsTable, Rows: step.rows, NeverWiden: step.neverWiden})
		require.NoError(t, err)
		require.Equal(t, step.notWidened, result.NotWidened, "step %d", n)

		facts := bulkFacts(t, s, 0, item)[0]
		require.NotEqualValues(t, 8, facts.Owner)
		require.Equal(t, step.want, store.CatalogRow{Level: facts.Level, State: facts.State, HideCounts: &facts.HideCounts, Locked: &facts.Locked}, "step %d", n)
	}
}

func bulkTopics(t *testing.T, s BulkStore) {
	news, other, none := new("news"), new(`"é\`), new("")
	for n, step := range []struct {
		table   store.CatalogTable
		topics  []*string
		changed int
	}{
		{store.ItemsTable, []*string{other, news, nil}, 1},
		{store.ItemsTable, []*string{nil}, 0},
		{store.Topics, []*string{news}, 0},
		{store.Topics, []*string{other}, 1},
		{store.ItemsTable, []*string{other}, 0},
		{store.ItemsTable, []*string{none}, 1},
		{store.Topics, []*string{none}, 0},
	} {
		b := store.CatalogBatch{Table: step.table}
		for _, topic := range step.topics {
			b.Rows = append(b.Rows, store.CatalogRow{Item: likes.Item{Type: 3, ID: 77077}, Topic: topic})
		}
		result, err := s.WriteCatalog(t.Context(), b)
		require.NoError(t, err)
		require.Equal(t, step.changed, result.Changed, "step %d", n)
		b.Rows[0].Topic = new("a\tb")
		_, err = s.WriteCatalog(t.Context(), b)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}

func bulkFacts(t *testing.T, s store.Catalog, viewer likes.UserID, items ...likes.Item) []visibility.Facts {
	t.Helper()
	facts := make([]visibility.Facts, len(items))
	require.NoError(t, s.Facts(t.Context(), viewer, items, facts))
	return facts
}

func bulkEqualsSingles(t *testing.T, s BulkStore, reference store.Catalog) {
	const base = 1 << 62 // beyond the integers that a float holds
	ctx, random, hide, show := t.Context(), rand.New(rand.NewPCG(1, 2)), true, false
	items := []likes.Item{{Type: 1, ID: base + 1}, {Type: 2, ID: base + 1}, {Type: 1, ID: base + 2}, {Type: 1, ID: 3}}
	users := []likes.UserID{0, 1, base + 1, base + 2}
	for round := range 90 {
		b := store.CatalogBatch{Table: []store.CatalogTable{store.ItemsTable, store.BlocksTable, store.FollowsTable}[round%3]}
		for len(b.Rows) < 6 {
			r := store.CatalogRow{User: users[random.IntN(4)], Target: users[random.IntN(4)], Remove: random.IntN(3) > 0}
			var err error
			switch item := items[random.IntN(4)]; b.Table {
			case store.ItemsTable, store.Topics:
				r = store.CatalogRow{Item: item, User: r.User, Level: visibility.Level(random.IntN(4)), State: visibility.State(random.IntN(4))}
				r.HideCounts = []*bool{nil, &hide, &show}[random.IntN(3)]
				r.Locked = []*bool{nil, new(true), new(false)}[random.IntN(3)]
				_, _, err = reference.PutItem(ctx, r.ItemChange())
			case store.BlocksTable:
				if r.User == 0 {
					r.Item = item
				}
				_, err = reference.PutBlock(ctx, r.Block(), !r.Remove)
			case store.FollowsTable:
				_, err = reference.PutFollow(ctx, r.Follow(), !r.Remove)
			}
			if b.Rows = append(b.Rows, r); err != nil {
				_, err = s.WriteCatalog(ctx, b)
				require.ErrorIs(t, err, likes.ErrInvalid)
				b.Rows = b.Rows[:len(b.Rows)-1]
			}
		}
		_, err := s.WriteCatalog(ctx, b)
		require.NoError(t, err)
		for _, viewer := range users {
			require.Equal(t, bulkFacts(t, reference, viewer, items...), bulkFacts(t, s, viewer, items...), "round %d", round)
		}
		again, err := s.WriteCatalog(ctx, b)
		require.NoError(t, err)
		require.Zero(t, again.Changed)
	}
}

func bulkErased(t *testing.T, s BulkStore) {
	const gone = 99
	item := likes.Item{Type: 1, ID: 50}
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{gone}, 0))
	for table, rows := range map[store.CatalogTable][]store.CatalogRow{
		store.ItemsTable:   {{Item: item, User: gone, Level: visibility.Private}, {Item: item, User: gone}},
		store.BlocksTable:  {{Item: item, Target: gone}, {User: gone, Target: 7}, {User: 7, Target: 8}},
		store.FollowsTable: {{User: 7, Target: gone}, {User: gone, Target: 7}, {User: 7, Target: 8}, {User: gone, Target: 8, Remove: true}},
	} {
		result, err := s.WriteCatalog(t.Context(), store.CatalogBatch{Table: table, Rows: rows})
		require.NoError(t, err)
		require.Equal(t, store.CatalogResult{Changed: 1, Erased: []int{0, 1}}, result, table)
	}
	require.Equal(t, visibility.Facts{Known: true, Level: visibility.Private, State: visibility.Live}, bulkFacts(t, s, gone, item)[0])
}

func bulkMergedOwner(t *testing.T, s BulkStore) {
	const from, into = 70, 71
	ctx, item := t.Context(), likes.Item{Type: 1, ID: 60}
	b := store.CatalogBatch{Table: store.ItemsTable, Rows: []store.CatalogRow{{Item: item, User: from}}}
	_, err := s.WriteCatalog(ctx, b)
	require.NoError(t, err)
	require.NoError(t, s.BeginErase(ctx, []likes.UserID{from}, into))
	for _, b.Rows[0].Level = range []visibility.Level{visibility.Followers, visibility.Private} { // during the merge, and after it
		result, err := s.WriteCatalog(ctx, b)
		require.NoError(t, err)
		require.Equal(t, store.CatalogResult{Changed: 1, Erased: []int{0}}, result)
		_, err = s.StepErase(ctx, from, store.MaxErase)
		require.NoError(t, err)
		require.Equal(t, visibility.Facts{Known: true, Owner: into, Level: b.Rows[0].Level, State: visibility.Live}, bulkFacts(t, s, 0, item)[0])
	}
}

func bulkConcurrent(t *testing.T, s BulkStore) {
	items := make([]likes.Item, likes.MaxApply)
	for i := range items {
		items[i] = likes.Item{Type: 3, ID: likes.ItemID(i + 1)}
	}
	var writers errgroup.Group
	for _, row := range []store.CatalogRow{{User: 7}, {Level: visibility.Private}, {State: visibility.Hidden}} {
		b := store.CatalogBatch{Table: store.ItemsTable}
		for _, i := range rand.Perm(len(items)) {
			row.Item = items[i]
			b.Rows = append(b.Rows, row)
		}
		writers.Go(func() error { _, err := s.WriteCatalog(t.Context(), b); return err })
	}
	require.NoError(t, writers.Wait())
	for _, facts := range bulkFacts(t, s, 0, items[:likes.MaxRead]...) {
		require.Equal(t, visibility.Facts{Known: true, Owner: 7, Level: visibility.Private, State: visibility.Hidden}, facts)
	}
}
