package kafka_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
)

// TestBrokersThatRefuseSomeSettings still get their topic. Some hosted services have such a policy.
func TestBrokersThatRefuseSomeSettings(t *testing.T) {
	t.Parallel()
	broker := inProcess(t, 1)
	var refused atomic.Bool
	broker.ControlKey(kmsg.CreateTopics.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		request, _ := r.(*kmsg.CreateTopicsRequest)
		topic := request.Topics[0]
		forbidden := func(c kmsg.CreateTopicsRequestTopicConfig) bool {
			return c.Name == "segment.ms" || c.Name == "unclean.leader.election.enable"
		}
		if !slices.ContainsFunc(topic.Configs, forbidden) {
			return nil, nil, false
		}
		refused.Store(true)
		refusal := kmsg.CreateTopicsResponseTopic{Topic: topic.Topic, ErrorCode: kerr.PolicyViolation.Code}
		return &kmsg.CreateTopicsResponse{Version: request.Version, Topics: []kmsg.CreateTopicsResponseTopic{refusal}}, nil, true
	})
	c := config(t, broker.ListenAddrs()[0])
	require.Equal(t, c.Partitions, open(t, c).Partitions())
	require.True(t, refused.Load())
}

func TestARecordFromAWrongClockIsRefusedForThatReason(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	ahead := record("k", "v")
	ahead.Time = time.Now().AddDate(1, 0, 0)

	parts := []store.Part{{Records: []store.Record{ahead}}}
	l.Append(t.Context(), parts)
	require.ErrorIs(t, parts[0].Err, likes.ErrUnavailable)
	require.ErrorContains(t, parts[0].Err, "clocks")
}

func TestARecordDatedAheadIsSeenInEveryTopic(t *testing.T) {
	t.Parallel()
	addr := inProcess(t, 1).ListenAddrs()[0]
	current, retired := config(t, addr), config(t, addr)
	open(t, current)
	ahead := record("k", "v")
	ahead.Time = time.Now().AddDate(1, 0, 0)
	parts := []store.Part{{Partition: 3, Records: []store.Record{ahead}}}
	open(t, retired).Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)

	_, err := kafka.Lifetime(t.Context(), current, current.Topic, "absent")
	require.NoError(t, err)
	_, err = kafka.Lifetime(t.Context(), current, current.Topic, retired.Topic)
	require.ErrorIs(t, err, kafka.ErrPostdated)
}
