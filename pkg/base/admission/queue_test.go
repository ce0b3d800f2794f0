package admission_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

const maxWait, stallAfter, stalledWait = 20 * time.Second, 5 * time.Second, time.Second

// fullQueue returns a queue whose places are all taken, and that has room for 100 bytes.
func fullQueue(t *testing.T, places int) *admission.Queue {
	q := admission.NewQueue(admission.QueueConfig{
		Places: func() int { return places }, MaxWait: maxWait, MaxBytes: 100, StallAfter: stallAfter, StalledWait: stalledWait,
	})
	for range places {
		require.True(t, q.TryEnter())
	}
	require.False(t, q.TryEnter())
	return q
}

// outcome is how a write's wait has ended.
type outcome struct {
	turn   *admission.Turn
	err    error
	waited time.Duration
}

// enter returns once a write waits, or has stopped waiting.
func enter(t *testing.T, q *admission.Queue, w admission.Write) chan outcome {
	ended := make(chan outcome, 1)
	go func() {
		began := time.Now()
		w.Arrived = began
		turn, err := q.Enter(t.Context(), w)
		ended <- outcome{turn, err, time.Since(began)}
	}()
	synctest.Wait()
	return ended
}

func TestWritesRunInOrderUntilTheLimitOfTheirWait(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const each = 3 * time.Second
		q := fullQueue(t, 1)
		var writes []chan outcome
		for range 7 {
			writes = append(writes, enter(t, q, admission.Write{}))
		}

		var running *admission.Turn
		for i, write := range writes[:6] {
			time.Sleep(each)
			q.Leave(running, true)
			got := <-write
			require.NoError(t, got.err)
			require.Equal(t, time.Duration(i+1)*each, got.waited)
			running = got.turn
		}

		last := <-writes[6]
		require.ErrorIs(t, last.err, likes.ErrOverloaded)
		require.Equal(t, maxWait, last.waited)
		require.Zero(t, q.Waiting())
	})
}

func TestTwoClicksOnOneButtonRunOneAfterTheOther(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		q := fullQueue(t, 3)
		like := enter(t, q, admission.Write{Subject: "ann"})
		unlike := enter(t, q, admission.Write{Subject: "ann"})
		other := enter(t, q, admission.Write{Subject: "bob"})
		for range 3 {
			q.Leave(nil, true)
		}

		require.NoError(t, (<-other).err)
		require.Equal(t, 1, q.Waiting())
		require.False(t, q.TryEnter(), "a third click would pass the second")

		q.Leave((<-like).turn, true)
		require.NoError(t, (<-unlike).err)
	})
}

func TestAnOutageIsNoBurst(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		q := fullQueue(t, 1)
		first := <-enter(t, q, admission.Write{})
		require.ErrorIs(t, first.err, likes.ErrUnavailable)
		require.Equal(t, stallAfter, first.waited)

		q.Leave(nil, false)
		require.True(t, q.TryEnter(), "a free place is still used")
	})
}

func TestFailingWritesDoNotKeepOthersWaiting(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		q := fullQueue(t, 2)
		time.Sleep(stallAfter)
		q.Leave(nil, false)
		require.True(t, q.TryEnter())

		later := <-enter(t, q, admission.Write{})
		require.ErrorIs(t, later.err, likes.ErrUnavailable)
		require.Equal(t, stalledWait, later.waited)
	})
}

func TestTheWaitingWritesHaveALimitOnTheirMemory(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		q := fullQueue(t, 1)
		large := enter(t, q, admission.Write{Bytes: 60})
		refused := <-enter(t, q, admission.Write{Bytes: 60})
		require.ErrorIs(t, refused.err, likes.ErrOverloaded)
		require.Zero(t, refused.waited)

		q.Leave(nil, true)
		require.NoError(t, (<-large).err)
		enter(t, q, admission.Write{Bytes: 60})
		enter(t, q, admission.Write{Bytes: 40})
		require.Equal(t, 2, q.Waiting())
	})
}

type client struct{ atomic.Bool }

func (c *client) Gone() bool { return c.Load() }

func TestAWriteWhoseClientHasGoneLeavesTheQueue(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		q := fullQueue(t, 1)
		var early, late client
		first := enter(t, q, admission.Write{Client: &early})
		second := enter(t, q, admission.Write{Client: &late})
		third := enter(t, q, admission.Write{})

		early.Store(true)
		require.ErrorIs(t, (<-first).err, admission.ErrAbandoned)

		synctest.Wait()
		late.Store(true)
		q.Leave(nil, true)
		require.ErrorIs(t, (<-second).err, admission.ErrAbandoned)
		require.NoError(t, (<-third).err, "it gets the place that the second was given")
	})
}
