package storetest

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// LedgerStore is a store under test that is a [store.Ledger] too.
type LedgerStore interface {
	Store
	store.Ledger
	store.EventLedger
}

// RunLedger tests a store against [store.Ledger]. open is as in [Run], but must enable dirty rows.
func RunLedger(t *testing.T, open func(testing.TB) LedgerStore) {
	tests := []struct {
		name string
		run  func(*testing.T, LedgerStore)
	}{
		{"AWindowMovesEdgesCountsAndOffsetTogether", testWindow},
		{"AWindowIsWhole", testWindowIsWhole},
		{"AWindowInDisorderIsRefused", testWindowOrder},
		{"WhoeverHasLostAPartitionIsFenced", testFenced},
		{"AnErasedUserIsNotApplied", testWindowErased},
		{"WhoIsToBeMergedIsAppliedUntilThen", testAnnouncedMerge},
		{"WhatIsUnpublishedGoesToTheNextHolder", testUnpublished},
		{"ARewindBeginsAnEpoch", testRewind},
		{"EventsAreKnownUntilTheyAreForgotten", testEventsAt},
		{"ASnapshotIsOneInstant", testLedgerSnapshot},
		{"EachRecordCountsOnceWhateverComesTwice", testLedgerProgram},
		{"ManyHoldersApplyOneLog", testManyHolders},
		{"LeasesAreFair", testFairLeases},
		{"ALeaseEndsWithoutItsMember", testLeaseEnds},
		{"NoTwoMembersShareALease", testLeaseEpochs},
		{"TopicsAreApart", testTopics},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { test.run(t, open(t)) })
	}
}

const (
	topic = "likes"
	// life is a lease TTL that outlasts every test.
	life = time.Minute
)

// lease acquires a member's partitions, and must succeed.
func lease(t testing.TB, s store.Ledger, member string, partitions int, life time.Duration) []store.PartitionLease {
	t.Helper()
	shares, err := s.Lease(t.Context(), store.LeaseAsk{Topic: topic, Partitions: partitions, Member: member, TTL: life})
	require.NoError(t, err)
	return shares
}

// window builds a window from unsorted writes. The last write of each edge wins.
func window(s store.PartitionLease, to int64, ws ...store.Write) store.Window {
	newest := make(map[likes.Edge]store.Write)
	for _, w := range ws {
		if old, ok := newest[w.Edge]; !ok || old.Clock <= w.Clock {
			newest[w.Edge] = w
		}
	}
	ws = ws[:0:0]
	for _, w := range newest {
		ws = append(ws, w)
	}
	return store.Window{
		Topic: topic, TTL: life, Writes: sorted(ws),
		Advances: []store.Advance{{Partition: s.Partition, Epoch: s.Epoch, From: s.Next, To: to}},
	}
}

// apply commits a window, which must succeed, and moves the share.
func apply(t testing.TB, s store.Ledger, share *store.PartitionLease, to int64, ws ...store.Write) store.Committed {
	t.Helper()
	done, err := s.CommitWindow(t.Context(), window(*share, to, ws...))
	require.NoError(t, err)
	share.Next = to
	return done
}

// edgeAt reads an edge of partition 0 in both ways, which must agree.
func edgeAt(t testing.TB, s store.Ledger, user, id int64) store.EdgeAt {
	t.Helper()
	e, c := []store.EdgeAt{{Erased: true, Count: store.CountRow{N: -1}}}, []store.CountRow{{N: -1}} // a store overwrites what was there
	require.NoError(t, s.EdgesAt(t.Context(), topic, []likes.Edge{edge(user, id)}, []int{0}, e))
	require.NoError(t, s.CountsAt(t.Context(), topic, []store.Key{likeCount(id)}, []int{0}, c))
	require.Equal(t, c[0], e[0].Count)
	return e[0]
}

func likeCount(id int64) store.Key { return store.Key{Counter: likes.Likes, Item: item(id)} }

func testWindow(t *testing.T, s LedgerStore) {
	none := edgeAt(t, s, 1, 7)
	epoch := none.Count.Version.Epoch
	require.Positive(t, epoch)
	require.Equal(t, store.EdgeAt{Count: store.CountRow{Version: likes.CountVersion{Epoch: epoch}}}, none, "nothing is there")
	share := lease(t, s, "a", 1, life)[0]
	require.Equal(t, store.PartitionLease{Epoch: 1}, share)

	w := window(share, 3, set(1, 7, 10), set(2, 7, 11), clear(2, 7, 12))
	w.Adds = []store.Add{view(7, 1, 1), view(7, 2, 1)}
	done, err := s.CommitWindow(t.Context(), w)
	require.NoError(t, err)
	require.Equal(t, epoch, done.Epoch)
	require.Equal(t, 4, done.Applied)
	require.ElementsMatch(t, []store.Counted{{Key: likeCount(7), N: 1}, {Key: w.Adds[0].Key, N: 2}}, done.Changed)
	version := likes.CountVersion{Epoch: epoch, N: 3}
	require.Equal(t, store.EdgeAt{
		Register: likes.Register{Liked: true, Clock: clockAt(10), LikedAt: at(10)}, Count: store.CountRow{N: 1, Version: version},
	}, edgeAt(t, s, 1, 7))
	unliked := edgeAt(t, s, 2, 7)
	require.False(t, unliked.Liked)
	require.Equal(t, clockAt(12), unliked.Clock)
	rows, _, err := s.DirtyRows(t.Context(), 10)
	require.NoError(t, err)
	require.Zero(t, rows, "a window is told to the cache by who commits it")

	// Read several partitions, a duplicate and a missing edge.
	out := make([]store.EdgeAt, 4)
	edges := []likes.Edge{edge(9, 9), edge(1, 7), edge(1, 7), edge(1, 8)}
	require.NoError(t, s.EdgesAt(t.Context(), topic, edges, []int{5, 0, 0, 0}, out))
	require.Equal(t, []store.CountRow{
		{Version: likes.CountVersion{Epoch: epoch}}, {N: 1, Version: version}, {N: 1, Version: version}, {Version: version},
	}, []store.CountRow{out[0].Count, out[1].Count, out[2].Count, out[3].Count})
	require.Equal(t, []bool{false, true, true, false}, []bool{out[0].Liked, out[1].Liked, out[2].Liked, out[3].Liked})
	require.NoError(t, s.EdgesAt(t.Context(), topic, nil, nil, nil))
	require.NoError(t, s.CountsAt(t.Context(), topic, nil, nil, nil))

	// Records that changed nothing, and none at all, move the offset.
	share.Next = 3
	w = window(share, 5, set(1, 7, 10), set(1, 7, 9))
	w.Adds = []store.Add{view(7, 1, 1)}
	done, err = s.CommitWindow(t.Context(), w)
	require.NoError(t, err)
	require.Zero(t, done.Applied)
	require.Empty(t, done.Changed)
	share.Next = 5
	require.Zero(t, apply(t, s, &share, 6).Applied)
	require.Equal(t, likes.CountVersion{Epoch: epoch, N: 6}, edgeAt(t, s, 1, 7).Count.Version)
	all, err := s.Progress(t.Context(), topic)
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Equal(t, store.PartitionLease{Epoch: 1, Next: 6}, all[0].PartitionLease)
	require.Equal(t, "a", all[0].Member)
	now, err := s.Now(t.Context())
	require.NoError(t, err)
	require.WithinDuration(t, now.Add(life), all[0].Until, life/2)
	requireExact(t, s)
}

// testWindowIsWhole checks that a late failure rolls back the whole window.
func testWindowIsWhole(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	apply(t, s, &share, 1, set(9, 1, 1))
	before := edgeAt(t, s, 1, 1)
	require.NoError(t, s.Exec(t.Context(), "alter table tally_events rename to away"))
	w := window(share, 2, set(1, 1, 1))
	w.Adds = []store.Add{view(1, 1, 1)}
	w.Advances[0].Unpublished = []store.Key{likeCount(1)}
	_, err := s.CommitWindow(t.Context(), w)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.Equal(t, before, edgeAt(t, s, 1, 1))
	require.Equal(t, share, lease(t, s, "a", 1, life)[0])
	require.NoError(t, s.Exec(t.Context(), "alter table away rename to tally_events"))
	done, err := s.CommitWindow(t.Context(), w)
	require.NoError(t, err)
	require.Equal(t, 2, done.Applied, "the same again")
	requireExact(t, s)
}

func testWindowOrder(t *testing.T, s LedgerStore) {
	shares := lease(t, s, "a", 2, life)
	for name, spoil := range map[string]func(*store.Window){
		"no partition":    func(w *store.Window) { w.Advances = nil },
		"no life":         func(w *store.Window) { w.TTL = 0 },
		"partition twice": func(w *store.Window) { w.Advances = append(w.Advances, w.Advances[0]) },
		"partitions mixed": func(w *store.Window) {
			w.Advances[0].Partition = 1
			w.Advances = append(w.Advances, store.Advance{Epoch: 1})
		},
		"partition below 0":  func(w *store.Window) { w.Advances[0].Partition = -1 },
		"partition too high": func(w *store.Window) { w.Advances[0].Partition = 1 << 15 },
		"backwards":          func(w *store.Window) { w.Advances[0].To = -1 },
		"edges mixed":        func(w *store.Window) { w.Writes[0], w.Writes[1] = w.Writes[1], w.Writes[0] },
		"events mixed":       func(w *store.Window) { w.Adds[0], w.Adds[1] = w.Adds[1], w.Adds[0] },
	} {
		w := window(shares[0], 1, set(1, 1, 1), set(1, 2, 1))
		w.Adds = []store.Add{view(1, 1, 1), view(1, 2, 1)}
		spoil(&w)
		_, err := s.CommitWindow(t.Context(), w)
		require.ErrorIs(t, err, likes.ErrInvalid, name)
	}
	for name, ask := range map[string]store.LeaseAsk{
		"no partitions": {Topic: topic, Member: "a", TTL: life}, "no member": {Topic: topic, Partitions: 1, TTL: life},
		"no topic": {Member: "a", Partitions: 1, TTL: life}, "no life": {Topic: topic, Member: "a", Partitions: 1},
	} {
		_, err := s.Lease(t.Context(), ask)
		require.ErrorIs(t, err, likes.ErrInvalid, name)
	}
	require.ErrorIs(t, s.Rewind(t.Context(), topic, 0, -1), likes.ErrInvalid)
	require.Equal(t, shares, lease(t, s, "a", 2, life), "nothing was applied")
	require.Zero(t, edgeAt(t, s, 1, 1).Count.N)
}

func testFenced(t *testing.T, s LedgerStore) {
	shares := lease(t, s, "a", 3, life)
	apply(t, s, &shares[0], 4, set(1, 1, 1))
	epoch := edgeAt(t, s, 1, 1).Count.Version
	spoilt := func(spoil func(*store.Window)) store.Window {
		w := window(shares[0], 5, set(1, 1, 2), clear(1, 1, 3))
		spoil(&w)
		return w
	}
	for name, w := range map[string]store.Window{
		"an offset from before": spoilt(func(w *store.Window) { w.Advances[0].From = 3 }),
		"an offset to come":     spoilt(func(w *store.Window) { w.Advances[0].From = 5 }),
		"a lease from before":   spoilt(func(w *store.Window) { w.Advances[0].Epoch-- }),
		"a lease to come":       spoilt(func(w *store.Window) { w.Advances[0].Epoch++ }),
		"another topic":         spoilt(func(w *store.Window) { w.Topic = "other" }),
		"no such partition":     spoilt(func(w *store.Window) { w.Advances[0].Partition = 7 }),
		"the second of two":     spoilt(func(w *store.Window) { w.Advances = append(w.Advances, store.Advance{Partition: 2, Epoch: 9, To: 3}) }),
	} {
		_, err := s.CommitWindow(t.Context(), w)
		require.ErrorIs(t, err, likes.ErrFenced, name)
		require.NotErrorIs(t, err, likes.ErrUnavailable, name)
		require.ErrorContains(t, err, "partition ", name)
		got := edgeAt(t, s, 1, 1)
		require.True(t, got.Liked, name)
		require.Equal(t, store.CountRow{N: 1, Version: epoch}, got.Count, name)
	}

	// Release the lease, let another member take it, and reacquire it.
	require.NoError(t, s.Leave(t.Context(), topic, "a"))
	_, err := s.CommitWindow(t.Context(), window(shares[0], 5, clear(1, 1, 3)))
	require.ErrorIs(t, err, likes.ErrFenced, "nobody holds it")
	require.Equal(t, int64(2), lease(t, s, "b", 3, life)[0].Epoch)
	_, err = s.CommitWindow(t.Context(), window(shares[0], 5, clear(1, 1, 3)))
	require.ErrorIs(t, err, likes.ErrFenced, "another one holds it")
	require.NoError(t, s.Leave(t.Context(), topic, "b"))
	again := lease(t, s, "a", 3, life)
	_, err = s.CommitWindow(t.Context(), window(shares[0], 5, clear(1, 1, 3)))
	require.ErrorIs(t, err, likes.ErrFenced, "it is the same member's, by another lease")
	require.True(t, edgeAt(t, s, 1, 1).Liked)
	require.Equal(t, store.PartitionLease{Epoch: 3, Next: 4}, again[0])
	apply(t, s, &again[0], 5, clear(1, 1, 3))
	require.Zero(t, edgeAt(t, s, 1, 1).Count.N)
}

func testWindowErased(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	apply(t, s, &share, 1, set(1, 1, 1), set(3, 1, 1))
	begin(t, s, 0, 1)
	require.True(t, edgeAt(t, s, 1, 1).Erased, "from the beginning of the erasure on")
	erase(t, s, 1, 10)
	done := apply(t, s, &share, 2, set(1, 1, 2), set(1, 2, 2), set(2, 1, 2))
	require.Equal(t, 1, done.Applied)
	require.Equal(t, []store.Counted{{Key: likeCount(1), N: 2}}, done.Changed)
	gone := edgeAt(t, s, 1, 1)
	require.True(t, gone.Erased)
	require.Zero(t, gone.Register)
	require.Equal(t, int64(2), gone.Count.N)
	require.False(t, edgeAt(t, s, 2, 1).Erased)
	requireExact(t, s)
}

func testAnnouncedMerge(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	apply(t, s, &share, 1, set(1, 1, 1), set(2, 1, 1))
	for range 2 {
		require.NoError(t, s.AnnounceMerge(t.Context(), 1, 2))
	}
	require.ErrorIs(t, s.AnnounceMerge(t.Context(), 1, 3), likes.ErrInvalid)
	require.ErrorIs(t, s.AnnounceMerge(t.Context(), 2, 3), likes.ErrInvalid, "it receives")
	require.ErrorIs(t, s.AnnounceMerge(t.Context(), 3, 1), likes.ErrInvalid, "it is going to be erased")
	require.True(t, edgeAt(t, s, 1, 1).Erased, "instances take nothing more")
	_, err := s.PutFollow(t.Context(), store.Follow{Follower: 1, Followee: 3}, true)
	require.ErrorIs(t, err, likes.ErrErased)
	e, there, err := s.Erasure(t.Context(), 1)
	require.NoError(t, err)
	require.True(t, there)
	require.Equal(t, store.Erasure{User: s.HashUser(1), Merged: true, Into: 2}, e)
	users, err := s.Unfinished(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{1}, users)
	_, err = s.StepErase(t.Context(), 1, 10)
	require.ErrorIs(t, err, likes.ErrInvalid)

	done := apply(t, s, &share, 2, set(1, 2, 2), clear(2, 1, 2))
	require.Equal(t, 2, done.Applied, "what was taken before is applied")
	begin(t, s, 2, 1)
	require.NoError(t, s.AnnounceMerge(t.Context(), 1, 2))
	require.Zero(t, apply(t, s, &share, 3, set(1, 3, 3)).Applied, "it has begun")
	e = erase(t, s, 1, 10)
	require.False(t, e.Begun.IsZero())
	require.Equal(t, int64(2), e.Edges)
	requireGone(t, s, 1)
	require.True(t, edgeAt(t, s, 2, 1).Liked)
	require.True(t, edgeAt(t, s, 2, 2).Liked)
	require.NoError(t, s.AnnounceMerge(t.Context(), 1, 2))
	again, _, err := s.Erasure(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, e, again)
	requireExact(t, s)
}

func testUnpublished(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	var many []store.Key
	for n := range int64(3000) {
		many = append(many, store.Key{Counter: likes.Counter(1 + n%4), Item: likes.Item{Type: likes.ItemType(32767 - n), ID: likes.ItemID(1<<63 - 1 - n)}})
	}
	for _, keys := range [][]store.Key{many[:2], many, nil, many[5:6]} {
		w := window(share, share.Next+1)
		w.Advances[0].Unpublished = keys
		_, err := s.CommitWindow(t.Context(), w)
		require.NoError(t, err)
		share.Next++
		require.Equal(t, keys, lease(t, s, "a", 1, life)[0].Unpublished)
		_, err = s.CommitWindow(t.Context(), w)
		require.ErrorIs(t, err, likes.ErrFenced)
		require.NoError(t, s.Leave(t.Context(), topic, "a"))
		share = lease(t, s, "b", 1, life)[0]
		require.Equal(t, keys, share.Unpublished)
		require.NoError(t, s.Rewind(t.Context(), topic, 0, share.Next-1))
		require.NoError(t, s.Leave(t.Context(), topic, "b"))
		share = lease(t, s, "a", 1, life)[0]
		require.Equal(t, keys, share.Unpublished, "a rewind publishes nothing")
	}
}

func testRewind(t *testing.T, s LedgerStore) {
	shares := lease(t, s, "a", 2, life)
	apply(t, s, &shares[0], 5, set(1, 1, 1))
	other := shares[1]
	before := edgeAt(t, s, 1, 1).Count
	for _, to := range []int64{5, 6} {
		require.NoError(t, s.Rewind(t.Context(), topic, 0, to))
		require.Equal(t, before, edgeAt(t, s, 1, 1).Count, "that is not back")
	}
	require.NoError(t, s.Rewind(t.Context(), topic, 9, 0))
	require.NoError(t, s.Rewind(t.Context(), "other", 0, 0))
	require.Equal(t, before, edgeAt(t, s, 1, 1).Count, "nothing is there to rewind")

	require.NoError(t, s.Rewind(t.Context(), topic, 0, 2))
	after := edgeAt(t, s, 1, 1).Count
	require.Greater(t, after.Version.Epoch, before.Version.Epoch, "or what was read before would win")
	require.Equal(t, store.CountRow{N: 1, Version: likes.CountVersion{Epoch: after.Version.Epoch, N: 2}}, after)
	_, err := s.CommitWindow(t.Context(), window(shares[0], 6))
	require.ErrorIs(t, err, likes.ErrFenced)
	require.Equal(t, after.Version.Epoch, apply(t, s, &other, 1).Epoch, "the other partition's holder goes on, in the new epoch")
	shares = lease(t, s, "a", 2, life)
	require.Equal(t, store.PartitionLease{Epoch: 3, Next: 2}, shares[0], "a holder finds by the lease that its offset is another one")
	done := apply(t, s, &shares[0], 6, set(1, 1, 1), set(2, 1, 1))
	require.Equal(t, []store.Counted{{Key: likeCount(1), N: 2}}, done.Changed)
	require.Equal(t, after.Version.Epoch, done.Epoch)
}

// testEventsAt looks up more events than fit in one statement, unsorted and with duplicates.
func testEventsAt(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	w := window(share, 7)
	w.Adds = []store.Add{view(7, 1, 1), view(7, 2, 5)}
	_, err := s.CommitWindow(t.Context(), w)
	require.NoError(t, err)
	share1 := view(7, 1, 1)
	share1.Counter = likes.Shares
	asked := []store.Add{view(7, 2, 9), view(7, 3, 1), view(8, 1, 1), share1, view(7, 1, 1), view(7, 2, 9)}
	for n := range byte(200) {
		asked = append(asked, view(9, n, 1))
	}
	at := make([]int, len(asked))
	at[1] = 5 // nobody has applied that one
	known := func() (is []bool) {
		t.Helper()
		out := make([]store.EventAt, len(asked))
		for i := range out {
			out[i] = store.EventAt{Known: true, Next: -1} // a store overwrites what was there
		}
		require.NoError(t, s.EventsAt(t.Context(), topic, asked, at, out))
		for i, e := range out {
			is = append(is, e.Known)
			want := int64(7)
			if at[i] != 0 {
				want = 0
			}
			require.Equal(t, want, e.Next)
		}
		return is
	}
	none := make([]bool, 200)
	require.Equal(t, append([]bool{true, false, false, false, true, true}, none...), known())
	_, err = s.Forget(t.Context(), view(0, 0, 3).At, 10)
	require.NoError(t, err)
	require.Equal(t, append([]bool{true, false, false, false, false, true}, none...), known())
	require.NoError(t, s.EventsAt(t.Context(), topic, nil, nil, nil))
}

func testTopics(t *testing.T, s LedgerStore) {
	share := lease(t, s, "a", 1, life)[0]
	apply(t, s, &share, 5)
	ask := store.LeaseAsk{Topic: "other", Partitions: 2, Member: "a", TTL: life}
	shares, err := s.Lease(t.Context(), ask)
	require.NoError(t, err)
	require.Equal(t, []store.PartitionLease{{Epoch: 1}, {Partition: 1, Epoch: 1}}, shares)
	require.NoError(t, s.Leave(t.Context(), "other", "a"))
	apply(t, s, &share, 6)
	all, err := s.Progress(t.Context(), "other")
	require.NoError(t, err)
	require.Len(t, all, 2)
	require.Empty(t, all[0].Member)
	require.Zero(t, all[0].Until)
	none, err := s.Progress(t.Context(), "none")
	require.NoError(t, err)
	require.Empty(t, none)
}

// reread has a reader ask for something again and again until the test stops it.
func reread(ctx context.Context, read func() error) error {
	for ctx.Err() == nil {
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}
