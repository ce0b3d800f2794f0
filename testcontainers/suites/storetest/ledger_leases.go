package storetest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

// testFairLeases: members come and go; each gets its part once the others have given
// it back, and nothing moves without a reason.
func testFairLeases(t *testing.T, s LedgerStore) {
	const partitions = 8
	owner := map[int]string{}
	held := func(member string) int {
		t.Helper()
		for p, m := range owner {
			if m == member {
				delete(owner, p)
			}
		}
		shares := lease(t, s, member, partitions, life)
		for _, share := range shares {
			require.NotContains(t, owner, share.Partition, "two hold it")
			owner[share.Partition] = member
		}
		return len(shares)
	}
	require.Equal(t, 8, held("a"))
	require.Equal(t, 0, held("b"), "all are taken")
	require.Equal(t, 4, held("a"))
	require.Equal(t, 4, held("b"))
	require.Equal(t, 0, held("c"))
	require.Equal(t, 3, held("a"))
	require.Equal(t, 3, held("b"))
	require.Equal(t, 2, held("c"))
	before, err := s.Progress(t.Context(), topic)
	require.NoError(t, err)
	for range 3 {
		for member, n := range map[string]int{"a": 3, "b": 3, "c": 2} {
			require.Equal(t, n, held(member))
		}
	}
	after, err := s.Progress(t.Context(), topic)
	require.NoError(t, err)
	for i := range before {
		require.Equal(t, before[i].PartitionLease, after[i].PartitionLease, "nothing moves without a reason")
		require.Equal(t, before[i].Member, after[i].Member)
		require.False(t, after[i].Until.Before(before[i].Until), "leases are renewed")
	}
	require.NoError(t, s.Leave(t.Context(), topic, "a"))
	for p, m := range owner {
		if m == "a" {
			delete(owner, p)
		}
	}
	require.Equal(t, 4, held("b"))
	require.Equal(t, 4, held("c"))
	require.Len(t, owner, partitions)
	require.NoError(t, s.Leave(t.Context(), topic, "a"), "it has nothing left")

	// More partitions: the new ones are shared too.
	require.Len(t, lease(t, s, "b", 2*partitions, life), 8)
	require.Len(t, lease(t, s, "c", 2*partitions, life), 8)
	// More members than partitions.
	for n := range 20 {
		require.LessOrEqual(t, len(lease(t, s, fmt.Sprint("d", n), 2*partitions, life)), 8)
	}
	require.Len(t, lease(t, s, "b", 2*partitions, life), 1)
}

// testLeaseEnds checks that a silent member loses its leases, and that a commit counts as a heartbeat.
func testLeaseEnds(t *testing.T, s LedgerStore) {
	const short = 50 * time.Millisecond
	lease(t, s, "a", 2, short)
	require.Eventually(t, func() bool { return len(lease(t, s, "b", 2, life)) == 2 }, time.Minute, time.Millisecond)
	require.Empty(t, lease(t, s, "a", 2, life), "it has to wait now")
	require.Len(t, lease(t, s, "b", 2, life), 1)
	mine := lease(t, s, "a", 2, time.Microsecond)
	require.Len(t, mine, 1)
	share := mine[0]
	require.Equal(t, int64(3), share.Epoch)
	// An expired lease stays usable until another member takes it.
	apply(t, s, &share, 1)
	require.Len(t, lease(t, s, "b", 2, life), 1, "the window has renewed it")
	require.Equal(t, share, lease(t, s, "a", 2, life)[0])
}

// testLeaseEpochs checks that no two members ever hold a partition with the same lease epoch.
func testLeaseEpochs(t *testing.T, s LedgerStore) {
	const partitions, members, rounds = 6, 5, 40
	var mu sync.Mutex
	holder := map[[2]int64]string{}
	parallel(t, members, func(ctx context.Context, n int) error {
		for i := range rounds {
			member := fmt.Sprintf("%d.%d", n, i/10)
			shares, err := s.Lease(ctx, store.LeaseAsk{Topic: topic, Partitions: partitions, Member: member, TTL: 5 * time.Millisecond})
			if err != nil {
				return err
			}
			mu.Lock()
			for _, share := range shares {
				k := [2]int64{int64(share.Partition), share.Epoch}
				if other, ok := holder[k]; ok && other != member {
					mu.Unlock()
					return fmt.Errorf("partition %d is held by %s and %s by lease %d", share.Partition, other, member, share.Epoch)
				}
				holder[k] = member
			}
			mu.Unlock()
			if i%10 == 9 && n%2 == 0 {
				if err := s.Leave(ctx, topic, member); err != nil {
					return err
				}
			}
		}
		return nil
	})
	require.Greater(t, len(holder), partitions, "partitions changed hands")
}
