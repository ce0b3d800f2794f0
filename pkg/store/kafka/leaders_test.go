package kafka_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// inProcess starts in-process brokers whose responses a test can alter.
func inProcess(t *testing.T, n int) *kfake.Cluster {
	t.Helper()
	brokers, err := kfake.NewCluster(kfake.NumBrokers(n))
	require.NoError(t, err)
	t.Cleanup(brokers.Close)
	return brokers
}

// TestLeadersMove among three brokers, as they do whenever one is restarted: an append
// fails, and soon finds the new ones; readers go on.
func TestLeadersMove(t *testing.T) {
	t.Parallel()
	brokers := inProcess(t, 3)
	c := config(t, brokers.ListenAddrs()[0])
	c.Addrs, c.Replication, c.MinISR, c.Timeout = brokers.ListenAddrs(), 3, 2, 5*time.Second
	l := open(t, c)
	all := readers(t, l)
	for round := range 4 {
		moved := time.Now()
		left := make([]store.Part, c.Partitions)
		for p := range left {
			left[p] = store.Part{Partition: p, Records: []store.Record{record("k", fmt.Sprint(round))}}
		}
		for len(left) > 0 {
			l.Append(t.Context(), left)
			var failed []store.Part
			for _, p := range left {
				if p.Err != nil {
					require.True(t, errors.Is(p.Err, likes.ErrUnavailable) || errors.Is(p.Err, likes.ErrUncertain), p.Err)
					failed = append(failed, p)
				}
			}
			left = failed
			require.Less(t, time.Since(moved), time.Minute)
		}
		t.Logf("appended %v after the leaders had moved", time.Since(moved))
		for p, r := range all {
			var rs []store.Record
			var err error
			for len(rs) == 0 {
				if rs, _, err = r.Next(t.Context()); err != nil {
					require.ErrorIs(t, err, likes.ErrUnavailable)
				}
				require.Less(t, time.Since(moved), time.Minute)
			}
			require.Len(t, rs, 1, "partition %d: what was refused is not there", p)
			require.Equal(t, int64(round), rs[0].Offset)
			require.Equal(t, fmt.Sprint(round), string(rs[0].Value))
		}
		for p := range c.Partitions {
			require.NoError(t, brokers.MoveTopicPartition(c.Topic, int32(p), int32((p+round)%3))) //nolint:gosec // a few
		}
	}
	require.Eventually(t, func() bool { return l.Ping(t.Context()) == nil }, time.Minute, 10*time.Millisecond)
}

// TestALateFirstAnswerIsNoFailure: the driver gives up on it long before the timeout.
func TestALateFirstAnswerIsNoFailure(t *testing.T) {
	t.Parallel()
	slow := func() kafka.Config {
		broker := inProcess(t, 1)
		broker.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			return nil, nil, true // once, and without an answer
		})
		return config(t, broker.ListenAddrs()[0])
	}
	open(t, slow())
	found, err := kafka.Inspect(t.Context(), slow())
	require.NoError(t, err)
	require.Equal(t, 1, found.Brokers)
}

// TestATopicThatAnotherHasJustMade: its leaders are named before they know it.
func TestATopicThatAnotherHasJustMade(t *testing.T) {
	t.Parallel()
	broker := inProcess(t, 1)
	c := config(t, broker.ListenAddrs()[0])
	c.Partitions = 1
	open(t, c)
	for range 3 { // each answers once
		broker.ControlKey(kmsg.ListOffsets.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			return &kmsg.ListOffsetsResponse{Version: r.GetVersion(), Topics: []kmsg.ListOffsetsResponseTopic{{
				Topic: c.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: int16(driver.NotLeaderForPartition)}},
			}}}, nil, true
		})
	}
	_, err := open(t, c).Bounds(t.Context())
	require.NoError(t, err)
}

func TestAHungLeaderStopsOnlyItsPartitions(t *testing.T) {
	t.Parallel()
	const hungBroker, followedByIt = 2, 1
	brokers := inProcess(t, 3)
	c := config(t, brokers.ListenAddrs()[0])
	c.Replication = 2
	open(t, c)
	parts := make([]store.Part, c.Partitions)
	for p := range parts {
		require.NoError(t, brokers.MoveTopicPartition(c.Topic, int32(p), int32(p%3))) //nolint:gosec // a few
		parts[p] = store.Part{Partition: p, Records: []store.Record{record("k", "v")}}
	}
	l := open(t, c)
	brokers.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		brokers.KeepControl()
		return nil, nil, brokers.CurrentNode() == hungBroker // handled, and never answered
	})
	probeUntil := func(nodesDown int) {
		t.Helper()
		found := func() bool { return l.ProbeNodes(t.Context()) == nil && len(l.NodesDown()) == nodesDown }
		require.Eventually(t, found, time.Minute, 10*time.Millisecond)
	}
	probeUntil(1)
	require.Contains(t, l.NodesDown(), "broker-2")

	l.Append(t.Context(), parts)
	want := make([]store.LogBounds, len(parts))
	for p := range parts {
		switch p % 3 {
		case hungBroker:
			require.ErrorIs(t, parts[p].Err, likes.ErrUnavailable)
			require.ErrorIs(t, parts[p].Err, breaker.ErrOneNode)
			want[p].End = store.UnknownEnd
		case followedByIt:
			require.ErrorIs(t, parts[p].Err, breaker.ErrOneNode)
		default:
			require.NoError(t, parts[p].Err)
			want[p].End = 1
		}
	}
	require.Eventually(t, func() bool { // on a busy machine another leader may be late too
		bounds, err := l.ReachableBounds(t.Context())
		return err == nil && slices.Equal(want, bounds)
	}, time.Minute, 10*time.Millisecond)

	for p := hungBroker; p < len(parts); p += 3 {
		require.NoError(t, brokers.MoveTopicPartition(c.Topic, int32(p), 0)) //nolint:gosec // a few
	}
	probeUntil(0)
}
