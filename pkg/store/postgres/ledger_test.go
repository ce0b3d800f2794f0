package postgres_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// storetest covers the ledger's contract. These tests need several connections to one server.

const (
	topic = "likes"
	life  = time.Minute
)

// lease takes all partitions.
func lease(t testing.TB, s store.Ledger, partitions int) []store.PartitionLease {
	t.Helper()
	shares, err := s.Lease(t.Context(), store.LeaseAsk{Topic: topic, Partitions: partitions, Member: "a", TTL: life})
	require.NoError(t, err)
	return shares
}

// window moves one share over some writes, which are in order.
func window(s store.PartitionLease, to int64, ws ...store.Write) store.Window {
	return store.Window{
		Topic: topic, TTL: life, Writes: ws,
		Advances: []store.Advance{{Partition: s.Partition, Epoch: s.Epoch, From: s.Next, To: to}},
	}
}

// countAt reads the likes of post 1, in partition 0.
func countAt(t *testing.T, s store.Ledger) store.CountRow {
	t.Helper()
	var out [1]store.CountRow
	key := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}
	require.NoError(t, s.CountsAt(t.Context(), topic, []store.Key{key}, []int{0}, out[:]))
	return out[0]
}

// TestAWindowThatHasWaitedIsFenced: its statement had begun when another one took the
// partition.
func TestAWindowThatHasWaitedIsFenced(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	share := lease(t, r, 1)[0]
	tx, err := connect(t, r.dsn).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "update likectl_log set epoch = epoch + 1, member = 'b'")
	require.NoError(t, err)
	result := make(chan error, 1)
	go func() {
		_, err := r.CommitWindow(t.Context(), window(share, 2, like(1, 1)))
		result <- err
	}()
	awaitLocks(t, r, 1)
	require.NoError(t, tx.Commit(t.Context()))
	err = <-result
	require.ErrorIs(t, err, likes.ErrFenced)
	require.ErrorContains(t, err, "partition 0 is at offset 0 in lease 2, held by b, and not at 0 in lease 1")
	require.Zero(t, countAt(t, r).N)
}

// TestARewindIsSeenOnEveryConnection checks that all connections see a rewind at once, and that calls on older
// connections still succeed.
func TestARewindIsSeenOnEveryConnection(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	other := open(t, r.dsn)
	share := lease(t, r, 1)[0]
	_, err := r.CommitWindow(t.Context(), window(share, 5, like(1, 1)))
	require.NoError(t, err)
	before := countAt(t, other)
	require.EqualValues(t, 1<<32+1, before.Version.Epoch)
	require.NoError(t, r.Rewind(t.Context(), topic, 0, 2))
	after := store.CountRow{N: 1, Version: likes.CountVersion{Epoch: 2<<32 + 1, N: 2}}
	require.Equal(t, after, countAt(t, other))

	// A window waits for a row on a connection from before the rewind, and meanwhile
	// another connection finds the new epoch.
	share = lease(t, r, 1)[0]
	tx, err := connect(t, r.dsn).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from likectl_log for update")
	require.NoError(t, err)
	result := make(chan error, 1)
	var done store.Committed
	go func() {
		var err error
		done, err = r.CommitWindow(t.Context(), window(share, 6, like(2, 1)))
		result <- err
	}()
	awaitLocks(t, r, 1)
	postgres.SeeEpoch(r.Store, 2<<32+1)
	require.NoError(t, tx.Rollback(t.Context()))
	require.NoError(t, <-result)
	require.Equal(t, after.Version.Epoch, done.Epoch)
	require.Equal(t, int64(2), done.Changed[0].N)
}

// TestAWindowWaitsForARewind of another partition: its counts must not be of an epoch in
// which they would lose against older ones.
func TestAWindowWaitsForARewind(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	shares := lease(t, r, 2)
	_, err := r.CommitWindow(t.Context(), window(shares[1], 5))
	require.NoError(t, err)
	tx, err := connect(t, r.dsn).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select likectl_rewind('likes', 1::smallint, 3)")
	require.NoError(t, err)
	epoch := make(chan likes.Epoch, 1)
	go func() {
		done, err := r.CommitWindow(t.Context(), window(shares[0], 1, like(1, 1)))
		if err != nil {
			t.Error(err)
		}
		epoch <- done.Epoch
	}()
	awaitLocks(t, r, 1)
	require.NoError(t, tx.Commit(t.Context()))
	require.EqualValues(t, 2<<32+1, <-epoch)
}

// TestAPromotionThatLostARewind: the epoch that caches know is in force again before
// anything is counted.
func TestAPromotionThatLostARewind(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	postgres.SeeEpoch(r.Store, 5<<32) // of the timeline before
	postgres.CloseIdle(r.Store)
	require.EqualValues(t, 5<<32+1, countAt(t, r).Version.Epoch)
	require.NoError(t, commit(t.Context(), r, like(1, 1)))
	meta, err := r.Int(t.Context(), "select epoch from likectl_meta")
	require.NoError(t, err)
	require.EqualValues(t, 5, meta)
}

// TestLedgerPlans: reads and windows search their rows one by one, though the plans were
// made when the tables were small.
func TestLedgerPlans(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	_, err := r.conn.Exec(t.Context(), postgres.SessionSQL(config(r.dsn).StatementTimeout))
	require.NoError(t, err)
	const page = "'{1}', '{3}', '{7}', '{7}', 9, false, '{3}', '{1}', '{3}', '{1,4}', 'likes', '{0}'"
	const writes = "'{1,1}', '{1,1}', '{3,4}', '{7,8}', '{1,2}', array[now(), now()], '{t,t}', array[gen_random_uuid(), gen_random_uuid()]"
	for name, args := range map[string]string{
		"likectl_edges_at":        "'likes', '{1,1}', '{1,1}', '{3,4}', '{7,8}', '{0,1}', '{2,0}', array[gen_random_uuid(), gen_random_uuid()]",
		"likectl_user_set":        "'{7}', 0, 999, 100, '{}'",
		"likectl_counts_at":       "'likes', '{1,1}', '{1,1}', '{3,4}', '{0,1}'",
		"likectl_events_at":       "'likes', '{3,3}', '{1,1}', '{3,4}', array[gen_random_uuid(), gen_random_uuid()], '{0,1}'",
		"likectl_preload":         page,
		"likectl_preload_by_item": page,
		"likectl_first":           writes,
		"likectl_issue_one":       "1::smallint, 1::smallint, 3, 7, 1, now(), true, array[gen_random_uuid()], '{}', now(), 0",
		"likectl_window":          writes + ", '{1}', '{1}', '{5}', '{2}'",
	} {
		_, err := r.conn.Exec(t.Context(), fmt.Sprintf("prepare planned_%s as %s", name, postgres.StatementSQL(name)))
		require.NoError(t, err)
		rows, err := r.conn.Query(t.Context(), fmt.Sprintf("explain (costs off) execute planned_%s(%s)", name, args))
		require.NoError(t, err)
		var plan strings.Builder
		var line string
		for rows.Next() {
			require.NoError(t, rows.Scan(&line))
			plan.WriteString(line + "\n")
		}
		require.NoError(t, rows.Err())
		for _, table := range []string{"edges", "counters", "erasures", "likectl_log", "tally_events"} {
			require.NotContains(t, plan.String(), "Seq Scan on "+table)
		}
		for _, wide := range []string{"Hash Join", "Merge Join"} {
			require.NotContains(t, plan.String(), wide)
		}
	}
}

// TestLeasesFromAFasterClockHaveEnded: the server's clock was set back by minutes, or another server has taken its
// place, and the lease holder has died.
func TestLeasesFromAFasterClockHaveEnded(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	lease(t, r, 4)
	require.NoError(t, r.Exec(t.Context(), "update likectl_log set until = until + interval '5 minutes'"))
	require.NoError(t, r.Exec(t.Context(), "update likectl_members set until = until + interval '5 minutes'"))
	shares, err := r.Lease(t.Context(), store.LeaseAsk{Topic: topic, Partitions: 4, Member: "b", TTL: time.Second})
	require.NoError(t, err)
	require.Len(t, shares, 4)
	require.Equal(t, int64(2), shares[0].Epoch, "whoever lives after all is fenced")
}

// TestWhoIsBlindLeavesItToOthers checks that a member that cannot reach the log gives up its partitions, unless no
// member can reach it.
func TestWhoIsBlindLeavesItToOthers(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	held := func(member string, blind bool) int {
		t.Helper()
		shares, err := r.Lease(t.Context(), store.LeaseAsk{Topic: topic, Partitions: 4, Member: member, TTL: time.Minute, Blind: blind})
		require.NoError(t, err)
		return len(shares)
	}
	require.Equal(t, 4, held("a", true), "nobody sees more")
	held("b", false)
	require.Zero(t, held("a", true))
	require.Equal(t, 4, held("b", false))
	require.Equal(t, 2, held("b", true), "both are blind, and share")
	require.Equal(t, 2, held("a", true))
	require.Equal(t, 2, held("b", false), "the others come with the next call of a")
	require.Zero(t, held("a", true))
	require.Equal(t, 4, held("b", false))
	// Members of an earlier release are assumed to reach the log.
	var n int
	require.NoError(t, r.conn.QueryRow(t.Context(), "select count(*) from likectl_lease($1, 4, 'c', interval '1 minute')", topic).Scan(&n))
	require.Zero(t, n, "b has them still")
	require.Equal(t, 2, held("b", false))
}
