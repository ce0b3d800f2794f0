package postgres_test

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
)

// TestSlotsAreThoseOfGo, at the ends of both types too.
func TestSlotsAreThoseOfGo(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	random := rand.New(rand.NewPCG(1, 2))
	items := []likes.Item{
		{Type: 1, ID: 1},
		{Type: math.MaxInt16, ID: math.MaxInt64},
		{Type: 1, ID: math.MaxInt64},
		{Type: math.MaxInt16, ID: 1},
		{Type: 1, ID: 1 << 32},
		{Type: 1, ID: 1<<32 - 1},
		{Type: 1, ID: 1 << 48},
		{Type: 2, ID: 1<<48 - 1},
		{Type: -1, ID: -1},
		{Type: math.MinInt16, ID: math.MinInt64},
	}
	for range 5000 {
		items = append(items, likes.Item{Type: likes.ItemType(random.IntN(1 << 15)), ID: likes.ItemID(random.Int64() >> random.IntN(63))})
	}
	types, ids, want := make([]int16, len(items)), make([]int64, len(items)), make([]int32, len(items))
	for i, item := range items {
		types[i], ids[i], want[i] = int16(item.Type), int64(item.ID), int32(shard.Slot(item)) //nolint:gosec // below 256
	}
	var got []int32
	require.NoError(t, r.conn.QueryRow(t.Context(),
		"select array_agg(likectl_slot(t, i) order by n) from unnest($1::smallint[], $2::bigint[]) with ordinality as x(t, i, n)", types, ids).Scan(&got))
	require.Equal(t, want, got)
}

// oneOf is the set of an item's slot.
func oneOf(items ...likes.Item) *shard.Set {
	var set shard.Set
	for _, item := range items {
		set[shard.Slot(item)] = true
	}
	return &set
}

// TestSlotRowsAreCopiedWhole: registers of unlikes too, events, and tallies whose oldest
// events nobody has any more.
func TestSlotRowsAreCopiedWhole(t *testing.T) {
	t.Parallel()
	server := containers.SharedPostgres(t)
	from, to := newRaw(t, server), newRaw(t, server)
	ctx := t.Context()
	mine, other := likes.Item{Type: 1, ID: 1}, likes.Item{Type: 1, ID: 2}
	require.NotEqual(t, shard.Slot(mine), shard.Slot(other))
	at := time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC)
	var ws []store.Write
	for _, item := range []likes.Item{mine, other} {
		for user := likes.UserID(1); user <= 50; user++ {
			at := at.Add(time.Duration(user) * time.Microsecond)
			ws = append(ws, store.Write{
				Edge:  likes.Edge{Counter: likes.Likes, Item: item, User: user},
				Liked: user%3 != 0, Clock: likes.ClockAt(at, 1), LikedAt: at,
			})
		}
	}
	require.NoError(t, from.Commit(ctx, store.Commit{Replay: true, Writes: ws}, make([]store.Written, len(ws))))
	var adds []store.Add
	for n := range byte(20) {
		adds = append(adds, store.Add{Key: store.Key{Counter: likes.Views, Item: mine}, Event: likes.EventID{n + 1}, At: at.Add(time.Duration(n) * time.Second)})
	}
	require.NoError(t, from.Add(ctx, adds, nil, make([]store.Added, len(adds))))
	_, err := from.Forget(ctx, at.Add(5*time.Second), 100)
	require.NoError(t, err)

	set := oneOf(mine)
	for range 2 { // once more changes nothing
		copyEdges(t, from, to, set, 7)
		for after, more := (store.Add{}), true; more; {
			page, err := from.SlotEvents(ctx, set, after, 3)
			require.NoError(t, err)
			require.True(t, slices.IsSortedFunc(page.Rows, func(a, b store.Add) int {
				return cmp.Or(bytes.Compare(a.Event[:], b.Event[:]), a.Key.Compare(b.Key))
			}))
			require.NoError(t, to.PutEvents(ctx, page.Rows))
			after, more = page.Next, page.More
		}
		var tallies []store.Counted
		for after, more := (store.Key{}), true; more; {
			page, err := from.SlotCounters(ctx, set, after, 1)
			require.NoError(t, err)
			for _, c := range page.Rows {
				if c.Counter == likes.Views {
					tallies = append(tallies, c)
				}
			}
			after, more = page.Next, page.More
		}
		require.Equal(t, []store.Counted{{Key: store.Key{Counter: likes.Views, Item: mine}, N: 20}}, tallies)
		require.NoError(t, to.PutTallies(ctx, tallies))
	}
	const rows = "select coalesce(string_agg(row::text, E'\\n' order by row), '') from (select (counter, item_type, item_id, user_id, clock, liked_at, liked) as row from edges where item_id = 1) x"
	var want, got string
	require.NoError(t, from.conn.QueryRow(ctx, rows).Scan(&want))
	require.NoError(t, to.conn.QueryRow(ctx, rows).Scan(&got))
	require.NotEmpty(t, want)
	require.Equal(t, want, got)
	for query, want := range map[string]int64{
		"select count(*) from edges": 50, "select count(*) from tally_events": 15, "select count(*) from counters": 2,
		"select count from counters where counter = 1": 34, "select count from counters where counter = 2": 20,
	} {
		n, err := to.Int(ctx, query)
		require.NoError(t, err)
		require.Equal(t, want, n, query)
	}
	require.NoError(t, to.Add(ctx, adds[10:11], nil, make([]store.Added, 1)))
	n, err := to.Int(ctx, "select count from counters where counter = 2")
	require.NoError(t, err)
	require.EqualValues(t, 20, n, "an event that was copied counts once")
	require.ErrorIs(t, to.PutTallies(ctx, []store.Counted{{Key: store.Key{Counter: likes.Likes, Item: mine}, N: 3}}), likes.ErrInvalid)

	sizes, bytes, err := from.SlotSizes(ctx)
	require.NoError(t, err)
	require.Equal(t, store.SlotSize{Counters: 2, Edges: 34}, sizes[shard.Slot(mine)])
	require.Equal(t, store.SlotSize{Counters: 1, Edges: 34}, sizes[shard.Slot(other)])
	require.Positive(t, bytes)
}

func copyEdges(t *testing.T, from, to store.SlotRows, set *shard.Set, step int) {
	t.Helper()
	into, ok := to.(store.Edges)
	require.True(t, ok)
	for after, more := (likes.Edge{}), true; more; {
		page, err := from.SlotEdges(t.Context(), set, after, step)
		require.NoError(t, err)
		var ws []store.Write
		for _, e := range page.Rows {
			ws = append(ws, e.Write())
		}
		require.NoError(t, into.Commit(t.Context(), store.Commit{Replay: true, Writes: ws}, make([]store.Written, len(ws))))
		after, more = page.Next, page.More
	}
}

// TestOnlyOthersSlotsAreDropped, and nothing of a database that has no map.
func TestOnlyOthersSlotsAreDropped(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	ctx := t.Context()
	mine, other := likes.Item{Type: 1, ID: 1}, likes.Item{Type: 1, ID: 2}
	for _, item := range []likes.Item{mine, other} {
		var ws []store.Write
		for user := likes.UserID(1); user <= 10; user++ {
			ws = append(ws, store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: item, User: user}, Liked: true, Clock: likes.ClockAt(time.Now(), 1), LikedAt: time.Now()})
		}
		require.NoError(t, r.Commit(ctx, store.Commit{Replay: true, Writes: ws}, make([]store.Written, len(ws))))
		add := store.Add{Key: store.Key{Counter: likes.Views, Item: item}, Event: likes.EventID{byte(item.ID)}, At: time.Now()} //nolint:gosec // 1 or 2
		require.NoError(t, r.Add(ctx, []store.Add{add}, nil, make([]store.Added, 1)))
	}
	_, _, err := r.DropSlots(ctx, oneOf(other), store.SlotCursor{}, 100)
	require.Error(t, err, "whose they are is not known")
	m := store.SlotMap{Version: 1}
	m.Home = m.Home.With(*oneOf(other), 1)
	_, err = r.PlaceSlots(ctx, store.Placing{Map: m})
	require.NoError(t, err)
	_, _, err = r.DropSlots(ctx, oneOf(mine, other), store.SlotCursor{}, 100)
	require.ErrorIs(t, err, likes.ErrInvalid)
	total := 0
	for at := (store.SlotCursor{}); at.Table != store.SlotEnd; {
		var n int
		at, n, err = r.DropSlots(ctx, oneOf(other), at, 3)
		require.NoError(t, err)
		total += n
	}
	require.Equal(t, 10+2+1, total)
	for _, table := range []string{"edges", "counters", "tally_events"} {
		n, err := r.Int(ctx, "select count(*) from "+table+" where item_id = 2")
		require.NoError(t, err)
		require.Zero(t, n, table)
		n, err = r.Int(ctx, "select count(*) from "+table+" where item_id = 1")
		require.NoError(t, err)
		require.Positive(t, n, table)
	}
}

// TestAPlacingFences aggregators that use the previous map, and is idempotent.
func TestAPlacingFences(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	ctx := t.Context()
	m, before, err := r.SlotMap(ctx)
	require.NoError(t, err)
	require.Zero(t, m.Version)
	shares := lease(t, r, 3)
	_, err = r.CommitWindow(ctx, window(shares[0], 9, like(1, 1)))
	require.NoError(t, err)
	shares[0].Next = 9

	m = store.SlotMap{Version: 3, Cluster: 2, Epochs: []likes.Epoch{0, 7}}
	m.Home = m.Home.With(*oneOf(likes.Item{Type: 1, ID: 1}), 2)
	m.States[17] = store.SlotFrozen
	placing := store.Placing{Map: m, Topic: topic, Partitions: 3, Fence: []store.SlotOffset{{Partition: 0, To: -1}}}
	placed, err := r.PlaceSlots(ctx, placing)
	require.NoError(t, err)
	require.Equal(t, []int64{9, 0, 0}, placed.Next)
	require.Equal(t, before, placed.Epoch, "nothing went back")
	_, err = r.CommitWindow(ctx, window(shares[0], 10, like(2, 1)))
	require.ErrorIs(t, err, likes.ErrFenced)
	_, err = r.CommitWindow(ctx, window(shares[1], 1))
	require.NoError(t, err, "of another partition")
	got, epoch, err := r.SlotMap(ctx)
	require.NoError(t, err)
	require.Less(t, got.Age, time.Minute)
	got.Age = 0
	require.Equal(t, m, got)
	require.Equal(t, before, epoch)

	shares = lease(t, r, 3)
	_, err = r.CommitWindow(ctx, window(shares[0], 12, like(2, 1)))
	require.NoError(t, err)
	shares[0].Next = 12
	again, err := r.PlaceSlots(ctx, placing)
	require.NoError(t, err)
	require.Equal(t, placed, again, "what was found then")
	_, err = r.CommitWindow(ctx, window(shares[0], 13, like(3, 1)))
	require.NoError(t, err, "and nobody is fenced")

	older := placing
	older.Map.Version = 2
	_, err = r.PlaceSlots(ctx, older)
	require.ErrorIs(t, err, likes.ErrFenced)
	placing.Map.Version, placing.Map.Cluster = 4, 1
	_, err = r.PlaceSlots(ctx, placing)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "postgres.clusters")

	// Back, and ahead where nothing else is.
	placing.Map.Cluster = 2
	placing.Fence = []store.SlotOffset{{Partition: 0, To: 11}, {Partition: 1, To: 40}, {Partition: 2, To: 40, Ahead: true}}
	placed, err = r.PlaceSlots(ctx, placing)
	require.NoError(t, err)
	require.Equal(t, []int64{11, 1, 40}, placed.Next)
	require.Equal(t, before+1<<32, placed.Epoch)
	placing.Map.Version, placing.Fence, placing.LeastEpoch = 5, nil, 100<<32+5
	placed, err = r.PlaceSlots(ctx, placing)
	require.NoError(t, err)
	require.Greater(t, placed.Epoch, placing.LeastEpoch+1<<32)
	placing.Map.Version, placing.LeastEpoch, placing.NewEpoch = 6, 0, true
	last := placed.Epoch
	placed, err = r.PlaceSlots(ctx, placing)
	require.NoError(t, err)
	require.Equal(t, last+1<<32, placed.Epoch)
	require.Equal(t, placed.Epoch, countAt(t, r).Version.Epoch)
}

// TestOneMovesSlotsAtATime until it gives that up, or its connection ends.
func TestOneMovesSlotsAtATime(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	other := open(t, r.dsn)
	ctx := t.Context()
	release, err := r.LockMove(ctx)
	require.NoError(t, err)
	_, err = other.LockMove(ctx)
	require.ErrorIs(t, err, likes.ErrOverloaded)
	release()
	poll(t, "it is free", func() bool {
		again, err := other.LockMove(ctx)
		if err == nil {
			again()
		}
		return err == nil
	})
	record, err := r.Move(ctx)
	require.NoError(t, err)
	require.Nil(t, record)
	require.NoError(t, r.PutMove(ctx, []byte(`{"a": 1}`)))
	require.NoError(t, r.PutMove(ctx, []byte(`{"a": 2}`)))
	record, err = other.Move(ctx)
	require.NoError(t, err)
	require.JSONEq(t, `{"a": 2}`, string(record))
	require.NoError(t, r.PutMove(ctx, nil))
	record, err = r.Move(ctx)
	require.NoError(t, err)
	require.Nil(t, record)
}
