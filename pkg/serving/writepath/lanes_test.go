package writepath

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func like(item likes.ItemID, user likes.UserID) likes.Mutation {
	return likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: item}, User: user}}
}

func likesOf(item likes.ItemID, n int) (ms []likes.Mutation) {
	for user := range n {
		ms = append(ms, like(item, likes.UserID(user+1)))
	}
	return ms
}

func TestItemThatFillsItsLaneGoesToAllLanes(t *testing.T) {
	t.Parallel()
	const n, hot, largest = 3, 7, 16
	l := newLanes(n, batch.FixedWidth(n), largest, true)
	home := shard.Lane(likes.Item{Type: 1, ID: hot}, n)
	used := func() map[int]bool {
		wide, all := l.snapshot(nil), make(map[int]bool)
		for _, m := range likesOf(hot, 1000) {
			all[l.of(&m.Edge, wide)] = true
		}
		return all
	}
	require.Equal(t, map[int]bool{home: true}, used())
	l.wrote(home, likesOf(hot, largest/2-1))
	require.Len(t, used(), 1, "the batch was not large enough")
	l.wrote(home, append(likesOf(hot, largest/2), likesOf(1_000_000, largest/2)...))
	require.Len(t, used(), 1, "half of the batch was another item's")
	before := l.snapshot(nil)
	l.wrote(home, likesOf(hot, largest/2))
	require.Len(t, used(), n)
	for item := range likes.ItemID(1000) {
		if m := like(item+1, 1); item+1 != hot {
			require.Equal(t, shard.Lane(m.Edge.Item, n), l.of(&m.Edge, l.snapshot(nil)), "all others stay where they are")
		}
	}
	for _, m := range likesOf(hot, 100) {
		require.Equal(t, home, l.of(&m.Edge, before), "a call goes by one look")
	}
	l.wrote(home, likesOf(hot, largest/8))
	require.Len(t, used(), n)
	l.wrote(home, likesOf(hot, largest/8-1))
	require.Len(t, used(), 1, "hardly anybody likes it any more")

	l = newLanes(n, batch.FixedWidth(n), largest, false)
	l.wrote(home, likesOf(hot, largest))
	require.Len(t, used(), 1, "the store runs one transaction at a time")
}

// held is a store whose commits wait to be let through.
type held struct {
	Store
	entered, through chan struct{}
}

func (h *held) Commit(_ context.Context, c store.Commit, out []store.Written) error {
	h.entered <- struct{}{}
	<-h.through
	for i := range c.Writes {
		out[i].Applied = true
	}
	return nil
}

// Likes of one item are committed beside each other once they fill their lane.
func TestLikesOfOneItemCommitBesideEachOther(t *testing.T) {
	t.Parallel()
	const largest = 8
	b := batch.Config{Lanes: 2, MaxBatch: largest, MaxQueue: 1000, FlushTimeout: time.Minute}
	h := &held{entered: make(chan struct{}), through: make(chan struct{})}
	p, err := Start(h, clock.New(1), Config{Issue: b, Replay: b, Tally: b, Retention: time.Hour, Spread: true}, Hooks{})
	require.NoError(t, err)
	var callers sync.WaitGroup
	apply := func(ms []likes.Mutation) {
		for _, m := range ms {
			callers.Go(func() {
				if r := p.Apply(t.Context(), []likes.Mutation{m}); r[0].Err != nil {
					t.Error(r[0].Err)
				}
			})
		}
	}
	queued := func(n int) {
		require.Eventually(t, func() bool { return p.Queued() == n }, time.Minute, time.Millisecond)
	}
	enters := func(why string) {
		select {
		case <-h.entered:
		case <-time.After(10 * time.Second):
			close(h.through) // or its callers would wait for ever
			require.Fail(t, "no commit begins", why)
		}
	}
	apply(likesOf(7, 1))
	enters("the first")
	apply(likesOf(7, largest))
	queued(largest)
	h.through <- struct{}{}
	enters("of all that had gathered behind it: the lane is full")
	apply(likesOf(7, 4*largest))
	enters("beside the one that is still there")
	h.through <- struct{}{}
	h.through <- struct{}{}
	done := make(chan struct{})
	go func() { callers.Wait(); close(done) }()
	for {
		select {
		case <-h.entered:
			h.through <- struct{}{}
			continue
		case <-done:
		}
		break
	}
	require.NoError(t, p.Close(t.Context()))
}
