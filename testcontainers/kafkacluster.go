package containers

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// defaultSession is Kafka's own time until a dead broker's partitions get new leaders.
const defaultSession = 9 * time.Second

// StartKafkaCluster starts brokers with the ids 1 to n for this test alone. The first is also the only controller, so
// faults belong on the others.
func StartKafkaCluster(tb testing.TB, n int) []*Kafka {
	tb.Helper()
	ports, err := porttest.Free(tb.Context(), 1)
	require.NoError(tb, err)
	brokers := make([]*Kafka, n)
	for i := range brokers {
		brokers[i] = start(tb, func(ctx context.Context) (*Kafka, error) { return openBroker(ctx, i+1, loopback(ports[0])) })
	}
	return brokers
}

func openBroker(ctx context.Context, id int, controller string) (*Kafka, error) {
	ports, err := porttest.Free(ctx, 2)
	if err != nil {
		return nil, err
	}
	addr := loopback(ports[0])
	env := kafkaEnv(addr, loopback(ports[1]), controller, defaultSession)
	env["KAFKA_LOG_DIRS"] = "/var/lib/kafka/data"
	env["KAFKA_NODE_ID"] = strconv.Itoa(id)
	if id > 1 {
		env["KAFKA_PROCESS_ROLES"] = "broker"
		env["KAFKA_LISTENERS"] = strings.TrimSuffix(env["KAFKA_LISTENERS"], ",CONTROLLER://"+controller)
	}
	c, err := run(ctx, spec{
		image: kafkaImage, hostPorts: ports, onHost: true, data: env["KAFKA_LOG_DIRS"],
		options: []testcontainers.ContainerCustomizer{testcontainers.WithEnv(env)},
		ready:   func(ctx context.Context) error { return brokersJoined(ctx, addr, id) },
	})
	if err != nil {
		return nil, err
	}
	return &Kafka{Container: c}, nil
}

func brokersJoined(ctx context.Context, addr string, n int) error {
	return onKafka(addr, func(cl *kafka.Client) error {
		m, err := cl.Metadata(ctx, &kafka.MetadataRequest{Addr: cl.Addr})
		if err == nil && len(m.Brokers) < n {
			return fmt.Errorf("%d of %d brokers have joined", len(m.Brokers), n)
		}
		return err
	})
}

// Holds returns the partitions of a topic that have a replica on this broker.
func (k *Kafka) Holds(tb testing.TB, topic string) (partitions []int) {
	tb.Helper()
	call(tb, "find the replicas", func(ctx context.Context) error {
		return onKafka(k.Addr(), func(cl *kafka.Client) error {
			m, err := cl.Metadata(ctx, &kafka.MetadataRequest{Addr: cl.Addr, Topics: []string{topic}})
			if err != nil {
				return err
			}
			for _, p := range m.Topics[0].Partitions {
				for _, replica := range p.Replicas {
					if loopback(replica.Port) == k.Addr() {
						partitions = append(partitions, p.ID)
					}
				}
			}
			return m.Topics[0].Error
		})
	})
	return partitions
}
