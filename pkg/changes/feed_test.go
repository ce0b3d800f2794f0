package changes_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

func like(user, item int) likes.Mutation { return feedtest.Write(likes.Set, user, item, time.Now()) }

func unlike(user int) likes.Mutation {
	return feedtest.Write(likes.Clear, user, 1, time.Now())
}

func read(r feedtest.Rig, cursor string, limit int) changes.Page {
	require.NoError(r.T, r.Feed.Settle(r.T.Context()))
	page, err := r.Feed.Read(r.T.Context(), cursor, limit)
	require.NoError(r.T, err)
	return page
}

func lines(all []changes.Change) []string {
	return tables.Map(all, func(c changes.Change) string {
		user := "nobody"
		if c.UserID != nil {
			user = *c.UserID
		}
		return fmt.Sprint(user, " ", c.Action, " ", c.ItemID, " ", c.Cause)
	})
}

// stored returns the data of all derived tables.
func stored(r feedtest.Rig) (data string) {
	for _, table := range tables.Derived() {
		require.NoError(r.T, outbox.Walk(r.T.Context(), r.DB, outbox.All(table), func(row outbox.Row) error { data += string(row.Data); return nil }))
	}
	return data
}

func TestOnlyRealChangesWithTheirCauses(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		r.Replay(like(1, 1))
		require.Empty(t, stored(r), "it is off")
		require.NoError(t, r.Feed.Record(t.Context()))
		imported := like(3, 1)
		imported.Cause = likes.ByImport
		r.Replay(like(1, 1), like(2, 1), imported, unlike(4))
		r.Replay(imported)
		r.Replay(unlike(1))
		first := read(r, "", 1)
		require.Equal(t, []string{"2 like 1 request"}, lines(first.Changes))
		require.True(t, first.More)
		require.EqualValues(t, 2, *first.Changes[0].Count)

		_, _, err := r.DB.PutItem(t.Context(), store.ItemChange{Item: imported.Edge.Item, Owner: new(likes.UserID(9)), HideCounts: new(true)})
		require.NoError(t, err)
		rest := read(r, first.NextCursor, 10)
		require.Equal(t, []string{"3 like 1 import", "1 unlike 1 request"}, lines(rest.Changes))
		require.Equal(t, "9", *rest.Changes[0].OwnerID)
		require.Nil(t, rest.Changes[0].Count)
		require.Equal(t, changes.Page{Changes: []changes.Change{}, NextCursor: rest.NextCursor}, read(r, "now", 10))
	})
}

func TestErasedAndMergedUsersLeaveTheFeed(t *testing.T) {
	const erased, merged = 0x1122334455667701, 0x1122334455667702
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		require.NoError(t, r.Feed.Record(t.Context()))
		r.Replay(like(erased, 1), like(merged, 2))
		before := read(r, "", 10)
		common := string(binary.BigEndian.AppendUint64(nil, erased)[:7])
		require.Contains(t, stored(r), common)
		r.Erase(erased, 0)
		r.Erase(merged, 5)
		unscrubbed, err := r.Feed.Read(t.Context(), "", 10)
		require.NoError(t, err)
		require.Equal(t, []string{"nobody like 1 request", "nobody like 2 request"}, lines(unscrubbed.Changes))
		require.ErrorIs(t, changes.Eraser{Feed: r.Feed, Runs: true}.Erase(t.Context(), erased), likes.ErrNotYet)
		require.ErrorIs(t, changes.Eraser{Feed: r.Feed}.Search(t.Context(), erased), likes.ErrNotYet)
		require.NoError(t, changes.Eraser{Feed: r.Feed}.Erase(t.Context(), erased))
		require.NotContains(t, stored(r), common)

		all := read(r, "", 10).Changes
		require.ElementsMatch(t, []string{"nobody unlike 1 erasure", "nobody unlike 2 merge", "5 like 2 merge"}, lines(all[2:]))
		require.Equal(t, before.Changes[0].ID, all[0].ID)
		require.Equal(t, before.Changes[0].EdgeID, all[2].EdgeID)
		require.NotContains(t, stored(r), common)
	})
}

func TestACursorNeverSkipsChanges(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		errorOf := func(cursor string) error { _, err := r.Feed.Read(t.Context(), cursor, 10); return err }
		require.NoError(t, r.Feed.Record(t.Context()))
		start := read(r, "", 10).NextCursor
		require.ErrorIs(t, errorOf(start[1:]), likes.ErrInvalid)

		// A failover loses a page, and its position is used again.
		jobs, err := r.DB.ReadRows(t.Context(), outbox.All(tables.ChangeJobs), 10)
		require.NoError(t, err)
		r.Replay(like(1, 1))
		lost := read(r, start, 10).NextCursor
		_, err = r.DB.EditRows(t.Context(), outbox.Edit{Delete: []outbox.Range{outbox.All(tables.ChangePages)}, Put: jobs})
		require.NoError(t, err)
		r.Replay(like(2, 1), like(3, 1))
		fresh := read(r, "", 10).NextCursor
		require.ErrorIs(t, errorOf(lost), changes.ErrExpired)
		require.ErrorIs(t, errorOf(start), changes.ErrExpired, "webhooks and top lists have rolled back to this cursor")
		start = fresh
		r.Replay(like(6, 1))
		end := read(r, start, 10).NextCursor

		r.Feed.Retention = time.Microsecond
		stop := r.Go(func(ctx context.Context) { r.Feed.Run(ctx, nil) })
		require.Eventually(t, func() bool { return errors.Is(errorOf(start), changes.ErrExpired) }, time.Minute, 10*time.Millisecond)
		stop()
		r.Replay(like(4, 1))
		require.Len(t, read(r, end, 10).Changes, 1, "a consumer that had everything continues")
		require.ErrorIs(t, errorOf(start), changes.ErrExpired)

		require.NoError(t, r.Feed.Remove(t.Context()))
		r.Replay(like(5, 1))
		require.Empty(t, stored(r))
		require.NoError(t, r.Feed.Record(t.Context()))
		require.ErrorIs(t, errorOf(start), changes.ErrExpired)
	})
}

func TestOnlyOneOfTwoWorkersSaves(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		for range 2 { // without and with a row
			a, err := changes.LoadJob[int](t.Context(), r.Feed, changes.TopJob)
			require.NoError(t, err)
			b, err := changes.LoadJob[int](t.Context(), r.Feed, changes.TopJob)
			require.NoError(t, err)
			require.NoError(t, a.Save(t.Context(), outbox.Edit{}))
			require.Error(t, b.Save(t.Context(), outbox.Edit{Put: []outbox.Row{{Table: tables.TopLists, Data: []byte("late")}}}))
			require.NotContains(t, stored(r), "late")
		}
	})
}

func TestAFeedIsRemovedOnceNobodyUsesIt(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch())) // a bubble starts in 2000
		r := feedtest.SQLite(t)
		r.Go(r.Feed.RemoveIfUnused)
		time.Sleep(time.Minute)
		require.NoError(t, r.Feed.Record(t.Context()))
		for user := range 4 {
			time.Sleep(7 * time.Minute)
			r.Replay(like(user+1, 1))
			require.Len(t, read(r, "", 10).Changes, user+1)
		}
		time.Sleep(21 * time.Minute)
		r.Replay(like(9, 1))
		require.Empty(t, stored(r))
	})
}

func TestHandoverReleasesWhatTheOldTierMissed(t *testing.T) {
	const no, yes = outbox.NotLiked, outbox.State(1)
	write := func(k outbox.Kind, user int, clock likes.Clock, before, after outbox.State) []byte {
		return k.Row(outbox.Entry{Edge: like(user, 1).Edge, Clock: clock, Before: before, After: after}.Append(nil))
	}
	rows := [][]byte{
		write(outbox.Registers, 9, 1, no, yes), // the backfill
		outbox.HoldOld.Row(nil),
		write(outbox.SQL, 1, 1, no, yes),
		outbox.HoldBoth.Row(nil),
		write(outbox.Registers, 1, 1, no, yes), // both apply it, in either order
		write(outbox.Registers, 2, 1, no, yes),
		write(outbox.SQL, 2, 1, no, yes),
		write(outbox.SQL, 3, 1, no, yes),
		write(outbox.Registers, 3, 2, no, no), // the like and a later unlike in one window
		write(outbox.Registers, 4, 1, no, yes),
		outbox.UseRegisters.Row(nil),
		outbox.UseRegisters.Row(nil),
		write(outbox.Registers, 4, 2, yes, no),
	}
	for _, step := range []int{1, 4, len(rows)} {
		r := feedtest.SQLite(t)
		require.NoError(t, r.Feed.Record(t.Context()))
		for i, data := range rows {
			_, err := r.DB.EditRows(t.Context(), outbox.Edit{Put: []outbox.Row{{Table: tables.Outbox, ID: int64(i), Data: data}}})
			if require.NoError(t, err); i%step == 0 {
				read(r, "", 10)
			}
		}
		require.Equal(t, []string{"1 like 1 request", "2 like 1 request", "3 like 1 request", "3 unlike 1 request", "4 like 1 request", "4 unlike 1 request"},
			lines(read(r, "", 10).Changes))
		held, err := r.DB.ReadRows(t.Context(), outbox.All(tables.HeldChanges), 1)
		require.NoError(t, err)
		require.Empty(t, held)
	}
}

func TestAStartingTotalReachesTheFeed(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		earlier := likes.ConfiguredCounter(10, true)
		r.Feed.StartingTotals = map[likes.Counter]likes.Counter{likes.Likes: earlier}
		r.Replay(like(1, 1))
		require.NoError(t, r.Feed.Record(t.Context()))
		merged := store.StartingTotal{Key: store.Key{Counter: earlier, Item: likes.Item{Type: 1, ID: 1}}, N: 500, From: likes.Item{Type: 1, ID: 2}}
		for range 2 {
			_, err := r.DB.SetStartingTotals(t.Context(), []store.StartingTotal{merged})
			require.NoError(t, err)
		}
		all := read(r, "", 10).Changes
		require.Equal(t, []string{"nobody like 1 merge", "nobody unlike 1 merge"}, lines(all))
		require.Equal(t, all[0].EdgeID, all[1].EdgeID)
		require.Equal(t, "likes", all[1].Counter)
		require.EqualValues(t, 501, *all[1].Count)
	})
}
