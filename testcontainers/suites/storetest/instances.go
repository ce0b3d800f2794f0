package storetest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// testInstances checks that an id has one holder at a time, even under concurrent requests, and stays unassigned for a
// while afterwards.
func testInstances(t *testing.T, s Store) {
	const asking = 24
	ids, errs := make([]uint16, asking), make([]error, asking)
	var all sync.WaitGroup
	for i := range asking {
		all.Go(func() {
			ids[i], errs[i] = s.LeaseInstance(t.Context(), store.InstanceAsk{Holder: fmt.Sprint("at once ", i), TTL: time.Hour, Rest: time.Minute})
		})
	}
	all.Wait()
	seen := map[uint16]bool{}
	for i, id := range ids {
		require.NoError(t, errs[i])
		require.False(t, seen[id], "id %d has two holders", id)
		require.NotZero(t, id, "the id of imported rows is taken last")
		require.Less(t, id, uint16(store.InstanceIDs))
		seen[id] = true
	}
	lease := func(holder string, life, rest time.Duration) (uint16, error) {
		return s.LeaseInstance(t.Context(), store.InstanceAsk{Holder: holder, TTL: life, Rest: rest})
	}
	again, err := lease("at once 7", time.Hour, time.Minute)
	require.NoError(t, err)
	require.Equal(t, ids[7], again, "it is renewed")

	// Take all remaining ids. The next request must fail.
	for n := asking; n < store.InstanceIDs; n++ {
		id, err := lease(fmt.Sprint("the rest ", n), time.Hour, time.Minute)
		require.NoError(t, err)
		require.False(t, seen[id])
		seen[id] = true
	}
	_, err = lease("one too many", time.Hour, 0)
	require.ErrorIs(t, err, likes.ErrOverloaded)

	// A released id is reassigned only after its rest period.
	require.NoError(t, s.LeaveInstance(t.Context(), "at once 3"))
	require.NoError(t, s.LeaveInstance(t.Context(), "nobody"))
	_, err = lease("the next", time.Hour, time.Minute)
	require.ErrorIs(t, err, likes.ErrOverloaded)
	var next uint16
	require.Eventually(t, func() bool {
		next, err = lease("the next", time.Millisecond, 5*time.Millisecond)
		return err == nil
	}, time.Minute, time.Millisecond)
	require.Equal(t, ids[3], next)

	// So is an expired id. Until then, its holder can reclaim it.
	after := uint16(0)
	require.Eventually(t, func() bool {
		after, err = lease("after that", time.Hour, time.Millisecond)
		return err == nil
	}, time.Minute, time.Millisecond)
	require.Equal(t, next, after)
	_, err = lease("the next", time.Hour, time.Millisecond)
	require.ErrorIs(t, err, likes.ErrOverloaded, "it is another's")

	for _, bad := range []store.InstanceAsk{{TTL: time.Hour}, {Holder: "x"}, {Holder: "x", TTL: time.Hour, Rest: -1}} {
		_, err := s.LeaseInstance(t.Context(), bad)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}
