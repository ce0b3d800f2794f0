package kafka_test

import (
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
)

func TestInspectChangesNothing(t *testing.T) {
	t.Parallel()
	c := config(t, containers.SharedKafka(t).Addr())
	for range 2 {
		found, err := kafka.Inspect(t.Context(), c)
		require.NoError(t, err)
		require.Equal(t, &kafka.Inspection{Brokers: 1, Missing: true}, found)
	}
	c.Addrs, c.Timeout = []string{"127.0.0.1:1"}, 500*time.Millisecond
	_, err := kafka.Inspect(t.Context(), c)
	require.ErrorIs(t, err, likes.ErrUnavailable)
}

func TestInspectSaysWhatATopicIsSetTo(t *testing.T) {
	t.Parallel()
	addr := containers.SharedKafka(t).Addr()
	c := config(t, addr)
	open(t, c)
	found, err := kafka.Inspect(t.Context(), c)
	require.NoError(t, err)
	want := &kafka.Inspection{Brokers: 1, Partitions: 8, Replicas: 1, InSync: 1, MinISR: 1, Retention: 7 * 24 * time.Hour, RetentionBytes: -1, Segment: 24 * time.Hour, MaxMessage: 1048588}
	require.Equal(t, want, found, "what Open makes")

	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	client := &driver.Client{Addr: driver.TCP(addr), Transport: transport}
	var entries []driver.IncrementalAlterConfigsRequestConfig
	for name, value := range map[string]string{
		"unclean.leader.election.enable": "true", "retention.ms": "60000", "retention.bytes": "1000000", "cleanup.policy": "compact",
		"message.timestamp.type": "LogAppendTime", "max.message.bytes": "5000",
	} {
		entries = append(entries, driver.IncrementalAlterConfigsRequestConfig{Name: name, Value: value, ConfigOperation: driver.ConfigOperationSet})
	}
	r, err := client.IncrementalAlterConfigs(t.Context(), &driver.IncrementalAlterConfigsRequest{Resources: []driver.IncrementalAlterConfigsRequestResource{{
		ResourceType: driver.ResourceTypeTopic, ResourceName: c.Topic, Configs: entries,
	}}})
	require.NoError(t, err)
	require.NoError(t, r.Resources[0].Error)
	want.Unclean, want.Retention, want.RetentionBytes, want.Compacted, want.AppendTime, want.MaxMessage = true, time.Minute, 1_000_000, true, true, 5000
	require.Eventually(t, func() bool {
		found, err = kafka.Inspect(t.Context(), c)
		require.NoError(t, err)
		return found.Unclean
	}, time.Minute, 50*time.Millisecond)
	require.Equal(t, want, found)
}

func TestInspectAsksEveryBroker(t *testing.T) {
	t.Parallel()
	brokers := inProcess(t, 3)
	c := config(t, brokers.ListenAddrs()[0])
	c.Replication, c.MinISR, c.Retention = 3, 2, time.Hour
	open(t, c)
	found, err := kafka.Inspect(t.Context(), c)
	require.NoError(t, err)
	require.NoError(t, found.Hidden)
	require.Equal(t, []int{3, 8, 3, 2}, []int{found.Brokers, found.Partitions, found.Replicas, found.MinISR})
	require.Equal(t, time.Hour, found.Retention)
}
