package toplists_test

import (
	"cmp"
	"context"
	"database/sql"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

var posts = toplists.Board{Counter: likes.Likes, Type: 1}

const day = 24 * time.Hour

var score = toplists.Weights{likes.Likes: 1, likes.Saves: -2}

func start(r feedtest.Rig) *toplists.Lists {
	r.Go(func(ctx context.Context) { r.Feed.Run(ctx, nil) })
	return listsOf(r)
}

func listsOf(r feedtest.Rig) *toplists.Lists {
	lists := toplists.New(r.Feed, func(context.Context) (toplists.Stores, error) { return toplists.Stores{}, nil })
	lists.Scores, lists.Owners = toplists.Scores{score.Counter(): score}, r.DB
	return lists
}

func register(r feedtest.Rig, items []store.CatalogRow) {
	for rows := range slices.Chunk(items, likes.MaxApply) {
		result, err := r.DB.WriteCatalog(r.T.Context(), store.CatalogBatch{Table: store.ItemsTable, Rows: rows})
		require.NoError(r.T, err)
		require.Len(r.T, rows, result.Changed)
	}
}

func ownerOf(id likes.ItemID) likes.UserID { return 1e9 + likes.UserID(id%7) }

// topicOf puts too many items into one topic for a request to rank them.
func topicOf(id likes.ItemID) string {
	if id%5 == 0 {
		return "small"
	}
	return "large"
}

func requireList(t *testing.T, lists *toplists.Lists, q toplists.Query, want []toplists.Item) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		got, err := lists.Read(t.Context(), q)
		require.NoError(c, err)
		require.Equal(c, want, append([]toplists.Item{}, got.Items[:min(100, len(got.Items))]...), "%+v", q)
	}, longtest.Pick(time.Minute, 5*time.Minute), 50*time.Millisecond)
}

// history generates events, and keeps the latest of each edge to count them by itself.
type history struct {
	feedtest.Rig
	random *rand.Rand
	users  int
	began  time.Time
	latest map[likes.Edge]likes.Mutation
	purged map[likes.UserID]bool
}

func (h *history) generate(n int) {
	for ; n > 0; n -= 500 {
		var ms []likes.Mutation
		var views []store.Add
		for range 500 {
			age := time.Duration(math.Pow(h.random.Float64(), 5)*float64(400*day)) - 5*time.Minute
			m := feedtest.Write(likes.Set, 1+h.random.IntN(h.users), int(math.Pow(float64(10*h.users), h.random.Float64())), h.began.Add(-age))
			if h.random.IntN(4) == 0 {
				m.Edge.Counter = likes.Saves
			}
			switch h.random.IntN(10) {
			case 0:
				m.Edge.Counter, m.Edge.User = likes.Views, likes.UserID(-len(h.latest))
				views = append(views, store.Add{Key: store.KeyOf(m.Edge), Event: likes.NewEventID(h.began), At: m.Fixed.Time()})
			case 1, 2:
				m.Op = likes.Clear
				fallthrough
			default:
				ms = append(ms, m)
			}
			if old := h.latest[m.Edge]; m.Fixed > old.Fixed || m.Fixed == old.Fixed && m.Op == likes.Clear {
				h.latest[m.Edge] = m
			}
		}
		h.Replay(ms...)
		slices.SortFunc(views, store.Add.Compare)
		require.NoError(h.T, h.DB.Add(h.T.Context(), views, nil, make([]store.Added, len(views))))
	}
}

func (h *history) purge(n int) {
	for range n {
		user := likes.UserID(len(h.purged) + 1)
		h.Erase(user, 0)
		h.purged[user] = true
	}
}

// weight returns the amount that an edge adds to a counter or to the score.
func (h *history) weight(m likes.Mutation, c likes.Counter) int64 {
	switch {
	case m.Op == likes.Clear || h.purged[m.Edge.User]:
		return 0
	case c == m.Edge.Counter:
		return 1
	case c == likes.Likes || c == likes.Views:
		return 0
	default:
		return score[m.Edge.Counter]
	}
}

func (h *history) days(key store.Key) map[time.Time]int64 {
	days := map[time.Time]int64{}
	for e, m := range h.latest {
		if e.Item == key.Item {
			days[dateOf(m.Fixed.Time())] += h.weight(m, key.Counter)
		}
	}
	return days
}

func (h *history) recount(q toplists.Query, now time.Time) []toplists.Item {
	length := map[toplists.Window]time.Duration{toplists.Hour: time.Hour, toplists.Day: 24 * time.Hour, toplists.Week: 7 * 24 * time.Hour}[q.Window]
	counts, scores := map[likes.ItemID]int64{}, map[likes.ItemID]float64{}
	days := map[toplists.Window]time.Duration{toplists.Month: 30, toplists.Year: 365}[q.Window]
	for e, m := range h.latest {
		if q.Owner != 0 && q.Owner != ownerOf(e.Item.ID) || q.Topic != "" && q.Topic != topicOf(e.Item.ID) || h.weight(m, q.Counter) == 0 {
			continue
		}
		age := now.Truncate(time.Minute).Sub(m.Fixed.Time().Truncate(time.Minute))
		n, daysAgo := h.weight(m, q.Counter), dateOf(now).Sub(dateOf(m.Fixed.Time()))/day
		if length > 0 && (age > length || age < -time.Minute) || days > 0 && (daysAgo >= days || daysAgo < 0) {
			continue
		}
		if counts[e.Item.ID] += n; q.Trending {
			scores[e.Item.ID] += float64(n) * math.Pow(0.5, float64(age)/float64(length/4))
		} else {
			scores[e.Item.ID] += float64(n)
		}
	}
	list := []toplists.Item{}
	for id, n := range counts {
		if scores[id] = math.Round(scores[id] * 1e6); n > 0 && scores[id] > 0 {
			list = append(list, toplists.Item{ID: id, Count: n})
		}
	}
	slices.SortFunc(list, func(a, b toplists.Item) int {
		return cmp.Or(cmp.Compare(scores[b.ID], scores[a.ID]), cmp.Compare(b.ID, a.ID))
	})
	return list[:min(100, len(list))]
}

func TestListsEqualARecount(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		events := longtest.Pick(8000, 1_000_000)
		h := &history{r, rand.New(rand.NewPCG(longtest.Seed(), 0)), events / 100, time.Now(), map[likes.Edge]likes.Mutation{}, map[likes.UserID]bool{}}
		h.generate(events / 2) // before the lists are enabled
		var items []store.CatalogRow
		for id := likes.ItemID(10 * h.users); id > 0; id-- {
			items = append(items, store.CatalogRow{Item: likes.Item{Type: 1, ID: id}, User: ownerOf(id), Topic: new(topicOf(id))})
		}
		register(r, items)

		var passed, scans atomic.Int64
		lists, pause := start(r), make(chan struct{})
		lists.Now = func() time.Time { return h.began.Add(time.Duration(passed.Load())) }
		lists.Stores = func(context.Context) (toplists.Stores, error) {
			if scans.Add(1) <= 2 {
				pause <- struct{}{}
				<-pause
			}
			return toplists.Stores{}, nil
		}
		stop := r.Go(lists.Run)
		for range 2 { // while the fill runs: before and after it reads the edges
			<-pause
			h.generate(events / 16)
			h.purge(2)
			pause <- struct{}{}
		}
		check := func(later time.Duration) {
			passed.Add(int64(later))
			reader := listsOf(r) // another instance, which has cached nothing
			reader.Now = lists.Now
			filters := []toplists.Query{{Owner: ownerOf(1)}, {Topic: "small"}, {Topic: "large"}, {Owner: ownerOf(2), Topic: "large"}}
			for _, counter := range []likes.Counter{likes.Likes, likes.Views, score.Counter()} {
				for n := range 9 {
					for _, q := range []toplists.Query{{}, filters[h.random.IntN(len(filters))]} {
						q.Board, q.Window, q.Trending = toplists.Board{Counter: counter, Type: 1}, toplists.Window(n%6), n >= 6
						requireList(t, reader, q, h.recount(q, lists.Now()))
					}
				}
				key := store.Key{Counter: counter, Item: likes.Item{Type: 1, ID: 1}}
				requireHistory(t, reader, key, h.days(key))
			}
		}
		h.generate(events / 4)
		h.purge(longtest.Pick(5, 100))
		check(0)
		check(time.Minute)
		check(10 * time.Minute)
		stop()
		h.generate(events / 8)
		r.Go(lists.Run)
		check(0)
		check(8 * day)
	})
}

// countingReads counts the rows that are read.
type countingReads struct {
	changes.Database
	rows int
}

func (c *countingReads) ReadRows(ctx context.Context, r outbox.Range, limit int) ([]outbox.Row, error) {
	rows, err := c.Database.ReadRows(ctx, r, limit)
	c.rows += len(rows)
	return rows, err
}

func TestAListIsTwoRowsAndSurvivesAPurgeOfAllItsItems(t *testing.T) {
	t.Parallel()
	r := feedtest.SQLite(t)
	r.Replay(feedtest.Write(likes.Set, 2, 1, time.Now()))
	lists, q := start(r), toplists.Query{Board: posts, Window: toplists.AllTime}
	r.Go(lists.Run)
	for _, items := range []int{300, 3000} {
		var ms []likes.Mutation
		var want []toplists.Item
		for item := items; item > 1; item-- {
			ms, want = append(ms, feedtest.Write(likes.Set, 1, item, time.Now())), append(want, toplists.Item{ID: likes.ItemID(item), Count: 1})
		}
		r.Replay(ms...)
		requireList(t, lists, q, want[:100])
		db := &countingReads{Database: r.DB}
		_, err := toplists.New(&changes.Feed{Databases: []changes.Database{db}}, nil).Read(t.Context(), q)
		require.NoError(t, err)
		require.Equal(t, 2, db.rows)
	}
	r.Erase(1, 0)
	requireList(t, lists, q, []toplists.Item{{ID: 1, Count: 1}})
}

func TestStartingTotalsRankButDoNotTrend(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		earlier := likes.ConfiguredCounter(10, true)
		r.Feed.StartingTotals = map[likes.Counter]likes.Counter{likes.Likes: earlier}
		r.Replay(feedtest.Write(likes.Set, 1, 1, time.Now()))
		lists := start(r)
		r.Go(lists.Run)
		for _, n := range []int64{50, 70} {
			requireList(t, lists, toplists.Query{Board: posts, Trending: true}, []toplists.Item{{ID: 1, Count: 1}})
			_, err := r.DB.SetStartingTotals(t.Context(), []store.StartingTotal{{Key: store.Key{Counter: earlier, Item: likes.Item{Type: 1, ID: 2}}, N: n}})
			require.NoError(t, err)
			requireList(t, lists, toplists.Query{Board: posts, Window: toplists.AllTime}, []toplists.Item{{ID: 2, Count: n}, {ID: 1, Count: 1}})
		}
	})
}

func TestARepairedCountIsRanked(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		like := feedtest.Write(likes.Set, 1, 1, time.Now())
		r.Replay(like)
		key := store.KeyOf(like.Edge)
		require.NoError(t, r.DB.Tables().Write(t.Context(), tables.Batch{Table: tables.Counters, Delete: []tables.Row{tables.CountRow(store.Counted{Key: key})}}))
		lists, q := start(r), toplists.Query{Board: posts, Window: toplists.AllTime}
		r.Go(lists.Run)
		requireList(t, lists, q, []toplists.Item{})
		_, err := r.DB.Repair(t.Context(), key)
		require.NoError(t, err)
		requireList(t, lists, q, []toplists.Item{{ID: 1, Count: 1}})
	})
}

func TestWindowsDropEdgesThatAreDeletedBySQL(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "likes.db")
	r := feedtest.SQLiteAt(t, path)
	lists := start(r)
	r.Go(lists.Run)
	requireWindows := func(want ...toplists.Item) {
		for _, w := range []toplists.Window{toplists.Hour, toplists.Week, toplists.Year} {
			requireList(t, lists, toplists.Query{Board: posts, Window: w}, want)
		}
	}
	for user := 1; user <= 4; user++ {
		r.Replay(feedtest.Write(likes.Set, user, 1, time.Now()))
	}
	requireWindows(toplists.Item{ID: 1, Count: 4})

	db, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(60000)")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.ExecContext(t.Context(), "delete from edges where user_id = 1")
	require.NoError(t, err)
	requireWindows(toplists.Item{ID: 1, Count: 3})

	r.Erase(2, 0) // likectl's own deletion counts once
	r.Replay(feedtest.Write(likes.Set, 1, 2, time.Now()))
	requireWindows(toplists.Item{ID: 1, Count: 2}, toplists.Item{ID: 2, Count: 1})
}

func TestDeletedItemsDoNotCrowdOutTheOthers(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch().AddDate(1, 0, 0)))
		r := feedtest.SQLite(t)
		r.Feed.Alone = true
		var ms []likes.Mutation
		stories := tables.Batch{Table: tables.Items}
		for item := 2; item < 2*toplists.Depth+100; item++ {
			ms = append(ms, feedtest.Write(likes.Set, 1, item, time.Now()))
			stories.Put = append(stories.Put, tables.Row{N: [9]int64{1, int64(item), 0, int64(visibility.Public), int64(visibility.Deleted)}})
		}
		r.Replay(append(ms, feedtest.Write(likes.Set, 1, 1, time.Now()))...)
		lists := start(r)
		stop := r.Go(lists.Run)
		time.Sleep(3 * time.Second)
		require.NoError(t, r.DB.Tables().Write(t.Context(), stories))
		requireLists := func(want ...toplists.Item) {
			for _, window := range []toplists.Window{toplists.Hour, toplists.AllTime, toplists.Month} {
				requireList(t, lists, toplists.Query{Board: posts, Window: window}, want)
			}
		}
		requireLists(toplists.Item{ID: 1, Count: 1})
		revive := func(id likes.ItemID) {
			_, _, err := r.DB.PutItem(t.Context(), store.ItemChange{Item: likes.Item{Type: 1, ID: id}, State: visibility.Live})
			require.NoError(t, err)
		}
		revive(2)
		requireLists(toplists.Item{ID: 2, Count: 1}, toplists.Item{ID: 1, Count: 1})
		stop()
		revive(3)
		r.Go(lists.Run)
		requireLists(toplists.Item{ID: 3, Count: 1}, toplists.Item{ID: 2, Count: 1}, toplists.Item{ID: 1, Count: 1})
	})
}
