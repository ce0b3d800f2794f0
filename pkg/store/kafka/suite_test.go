package kafka_test

import (
	"context"
	"fmt"
	"testing"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
)

func TestLog(t *testing.T) {
	t.Parallel()
	broker := containers.SharedKafka(t)
	storetest.Log(t, func(tb testing.TB, partitions int) store.Log {
		c := config(t, broker.Addr())
		c.Partitions = partitions
		l, err := kafka.Open(tb.Context(), c)
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, l.Close()) })
		return expiring{l, broker.Addr(), c.Topic}
	})
}

// expiring deletes records as the retention does, by a request that the driver does not
// know of.
type expiring struct {
	*kafka.Log
	addr, topic string
}

func (e expiring) Expire(ctx context.Context, partition int, before int64) error {
	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	answer, err := transport.RoundTrip(ctx, driver.TCP(e.addr), &deleteRecords{
		Topics:    []deleteTopic{{e.topic, []deleteBefore{{int32(partition), before}}}}, //nolint:gosec // a few
		TimeoutMS: 30_000,
	})
	if err != nil {
		return err
	}
	for _, topic := range answer.(*deletedRecords).Topics { //nolint:forcetypeassert // as registered
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 || p.LowWatermark != before {
				return fmt.Errorf("records before %d were to go, and the first is %d: %w", before, p.LowWatermark, driver.Error(p.ErrorCode))
			}
		}
	}
	return nil
}

func init() { protocol.Register(&deleteRecords{}, &deletedRecords{}) }

type deleteRecords struct {
	Topics    []deleteTopic `kafka:"min=v0,max=v0"`
	TimeoutMS int32         `kafka:"min=v0,max=v0"`
}

type deleteTopic struct {
	Name       string         `kafka:"min=v0,max=v0"`
	Partitions []deleteBefore `kafka:"min=v0,max=v0"`
}

type deleteBefore struct {
	Index  int32 `kafka:"min=v0,max=v0"`
	Offset int64 `kafka:"min=v0,max=v0"`
}

type deletedRecords struct {
	ThrottleMS int32          `kafka:"min=v0,max=v0"`
	Topics     []deletedTopic `kafka:"min=v0,max=v0"`
}

type deletedTopic struct {
	Name       string          `kafka:"min=v0,max=v0"`
	Partitions []deletedBefore `kafka:"min=v0,max=v0"`
}

type deletedBefore struct {
	Index        int32 `kafka:"min=v0,max=v0"`
	LowWatermark int64 `kafka:"min=v0,max=v0"`
	ErrorCode    int16 `kafka:"min=v0,max=v0"`
}

// ApiKey implements [protocol.Message].
func (*deleteRecords) ApiKey() protocol.ApiKey { return protocol.DeleteRecords }

// Broker implements [protocol.BrokerMessage]: the tests have one.
func (*deleteRecords) Broker(cluster protocol.Cluster) (protocol.Broker, error) {
	return cluster.Brokers[cluster.Controller], nil
}

// ApiKey implements [protocol.Message].
func (*deletedRecords) ApiKey() protocol.ApiKey { return protocol.DeleteRecords }
