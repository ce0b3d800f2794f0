package slots_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/testcontainers/support/bubbletest"
)

// Moves under real aggregators are tested in tiers/tier3 and tiers/tier4.

// copyOf is a database's copy of the map, in memory.
type copyOf struct {
	mu    sync.Mutex
	m     store.SlotMap
	epoch likes.Epoch
	err   error
	reads int
}

func (c *copyOf) SlotMap(context.Context) (store.SlotMap, likes.Epoch, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	return c.m, c.epoch, c.err
}

func (c *copyOf) PlaceSlots(_ context.Context, p store.Placing) (store.Placed, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Map.Version > c.m.Version {
		c.m = p.Map
	}
	return store.Placed{}, c.err
}

func (c *copyOf) set(change func(c *copyOf)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c)
}

func copies(n int) (all []*copyOf, ports []store.SlotMaps) {
	for range n {
		c := new(copyOf)
		all, ports = append(all, c), append(ports, c)
	}
	return all, ports
}

func TestTheFirstMapIsTheConfigurations(t *testing.T) {
	t.Parallel()
	all, ports := copies(2)
	even, err := shard.Even(2)
	require.NoError(t, err)
	f := slots.New(ports, store.SlotMap{Home: even})
	require.NoError(t, f.Begin(t.Context()))
	require.Equal(t, even, f.Map().Home)
	for i, c := range all {
		require.Equal(t, even, c.m.Home)
		require.Equal(t, i, c.m.Cluster)
	}
	// Another one comes, and the configuration would divide the slots anew.
	more := new(copyOf)
	three, err := shard.Even(3)
	require.NoError(t, err)
	f = slots.New(append(ports, more), store.SlotMap{Home: three})
	require.NoError(t, f.Begin(t.Context()))
	require.Equal(t, even, f.Map().Home)
	require.Equal(t, even, more.m.Home)
	require.Equal(t, 2, more.m.Cluster)
}

func TestDatabasesInAnotherOrderAreRefused(t *testing.T) {
	t.Parallel()
	_, ports := copies(2)
	even, err := shard.Even(2)
	require.NoError(t, err)
	require.NoError(t, slots.New(ports, store.SlotMap{Home: even}).Begin(t.Context()))
	_, _, err = slots.Newest(t.Context(), []store.SlotMaps{ports[1], ports[0]})
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "order")
	_, _, err = slots.Newest(t.Context(), ports[:1])
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "names 2 databases and 1 are configured")
}

// TestADatabaseThatSaysNothingIsNotSure: a database that does not respond is unconfirmed. A confirmed one has the
// newest map.
func TestADatabaseThatSaysNothingIsNotSure(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		all, ports := copies(2)
		for i, c := range all {
			c.m = store.SlotMap{Version: 1, Cluster: i}
		}
		f := slots.New(ports, store.SlotMap{Version: 1})
		require.ErrorIs(t, f.Sure(0), likes.ErrUnavailable, "before it has looked")
		var told atomic.Int64
		f.Tell(func(m *store.SlotMap, _ int, _ likes.Epoch) { told.Store(m.Version) })
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); f.Run(ctx, func(int, error) {}) }()
		time.Sleep(time.Second)
		require.NoError(t, f.Sure(0))
		require.NoError(t, f.Sure(1))
		all[1].set(func(c *copyOf) { c.m.Version, c.epoch = 2, 7 })
		require.True(t, f.Behind(1, 7))
		time.Sleep(time.Second)
		require.EqualValues(t, 2, f.Map().Version)
		require.EqualValues(t, 2, told.Load())
		require.False(t, f.Behind(1, 7))
		require.True(t, f.Behind(1, 8))
		all[0].set(func(c *copyOf) { c.err = errors.New("away") })
		time.Sleep(slots.Lease + time.Second)
		require.ErrorIs(t, f.Sure(0), likes.ErrUnavailable)
		require.ErrorContains(t, f.Sure(0), "away")
		require.NoError(t, f.Sure(1))
		all[0].set(func(c *copyOf) { c.err = nil })
		time.Sleep(time.Second)
		require.NoError(t, f.Sure(0))
		stop()
		<-done
		still := slots.Static(shard.Map{})
		require.NoError(t, still.Sure(0))
		require.False(t, still.Behind(0, 1))
	})
}

func TestAnOfferedMapSavesAPoll(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		all, ports := copies(1)
		db := all[0]
		db.m = store.SlotMap{Version: 1}
		f := slots.New(ports, db.m)
		ctx, stop := context.WithCancel(t.Context())
		var following sync.WaitGroup
		following.Go(func() { f.Run(ctx, func(int, error) {}) })
		defer following.Wait()
		defer stop()
		time.Sleep(100 * time.Millisecond)

		// pollsBeside offers a map twice a second, for longer than the lease.
		pollsBeside := func(m store.SlotMap) (polls int) {
			db.set(func(c *copyOf) { c.reads = 0 })
			for range 10 {
				f.Offer(0, time.Now(), m, 7)
				time.Sleep(500 * time.Millisecond)
			}
			db.set(func(c *copyOf) { polls = c.reads })
			return polls
		}
		require.Zero(t, pollsBeside(store.SlotMap{Version: 2}))
		require.NoError(t, f.Sure(0))
		require.EqualValues(t, 2, f.Map().Version)
		require.False(t, f.Behind(0, 7))

		require.Equal(t, 10, pollsBeside(store.SlotMap{Version: 3, Cluster: 1}), "the map of another database")
		require.EqualValues(t, 2, f.Map().Version)
	})
}

func TestPlans(t *testing.T) {
	t.Parallel()
	m := store.SlotMap{Version: 1}
	var err error
	m.Home, err = shard.Even(2)
	require.NoError(t, err)
	set, err := shard.ParseSet("100-140")
	require.NoError(t, err)
	moves, err := slots.Plan(&m, slots.Want{Slots: set, Target: 2}, 3)
	require.NoError(t, err)
	require.Len(t, moves, 2)
	require.Equal(t, "100-127", moves[0].Slots)
	require.Equal(t, 0, moves[0].Source)
	require.Equal(t, "128-140", moves[1].Slots)
	moves, err = slots.Plan(&m, slots.Want{Slots: set, Target: 1}, 3)
	require.NoError(t, err)
	require.Len(t, moves, 1)
	_, err = slots.Plan(&m, slots.Want{Slots: set, Target: 3}, 3)
	require.ErrorIs(t, err, likes.ErrInvalid)
}
