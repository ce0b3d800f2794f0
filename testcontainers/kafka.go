package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

const (
	kafkaImage = "apache/kafka:4.1.2"
	// Broker session timeouts. A broker that stalls for that long briefly loses its partitions.
	shortSession, sharedSession = 2 * time.Second, 10 * time.Second
)

// Kafka is one real Kafka broker (KRaft, broker and controller in one process).
type Kafka struct {
	*Container
	topics atomic.Int64
}

// StartKafka starts a broker for this test alone.
func StartKafka(tb testing.TB) *Kafka {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Kafka, error) { return openKafka(ctx, shortSession) })
}

// SharedKafka returns the package's broker.
func SharedKafka(tb testing.TB) *Kafka {
	tb.Helper()
	return share(tb, kind[*Kafka]{"kafka", func(ctx context.Context) (*Kafka, error) { return openKafka(ctx, sharedSession) }, adoptKafka})
}

// mostLeft is how many partitions are worth deleting. The broker deletes them one by one, long after
// they have left its metadata, and serves no new topic meanwhile; a new broker starts sooner.
const mostLeft = 100

func adoptKafka(ctx context.Context, c *Container) (*Kafka, error) {
	c.ready = func(ctx context.Context) error { return kafkaReady(ctx, c.addr) }
	k := &Kafka{Container: c}
	err := onKafka(c.addr, func(cl *kafka.Client) error {
		m, err := cl.Metadata(ctx, &kafka.MetadataRequest{Addr: cl.Addr})
		if err != nil {
			return err
		}
		var left []string
		partitions := 0
		for _, topic := range m.Topics {
			if !topic.Internal {
				left, partitions = append(left, topic.Name), partitions+len(topic.Partitions)
			}
		}
		if partitions > mostLeft {
			return fmt.Errorf("%d partitions are left", partitions)
		}
		if len(left) > 0 {
			_, err = cl.DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Addr: cl.Addr, Topics: left})
		}
		return err
	})
	if err == nil {
		_, err = k.createTopic(ctx, 1) // served only after the deletions
	}
	return k, err
}

func openKafka(ctx context.Context, session time.Duration) (*Kafka, error) {
	ports, err := porttest.Free(ctx, 3)
	if err != nil {
		return nil, err
	}
	addr := loopback(ports[0])
	env := kafkaEnv(addr, loopback(ports[1]), loopback(ports[2]), session)
	env["KAFKA_LOG_DIRS"] = "/var/lib/kafka/data"
	c, err := run(ctx, spec{
		image: kafkaImage, hostPorts: ports, onHost: true, data: env["KAFKA_LOG_DIRS"],
		options: []testcontainers.ContainerCustomizer{testcontainers.WithEnv(env)},
		ready:   func(ctx context.Context) error { return kafkaReady(ctx, addr) },
	})
	if err != nil {
		return nil, err
	}
	return &Kafka{Container: c}, nil
}

// kafkaEnv configures a broker that clients reach at addr. The other addresses are those of its internal listeners.
func kafkaEnv(addr, broker, controller string, session time.Duration) map[string]string {
	return map[string]string{
		"KAFKA_NODE_ID":                                  "1",
		"KAFKA_PROCESS_ROLES":                            "broker,controller",
		"KAFKA_LISTENERS":                                "PLAINTEXT://" + addr + ",BROKER://" + broker + ",CONTROLLER://" + controller,
		"KAFKA_ADVERTISED_LISTENERS":                     "PLAINTEXT://" + addr + ",BROKER://" + broker,
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP":           "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BROKER:PLAINTEXT",
		"KAFKA_INTER_BROKER_LISTENER_NAME":               "BROKER",
		"KAFKA_CONTROLLER_LISTENER_NAMES":                "CONTROLLER",
		"KAFKA_CONTROLLER_QUORUM_VOTERS":                 "1@" + controller,
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR":         "1",
		"KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS":             "1",
		"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
		"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR":            "1",
		"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS":         "0",
		"KAFKA_AUTO_CREATE_TOPICS_ENABLE":                "false",
		// A killed broker may register again only when its old session has ended.
		"KAFKA_BROKER_SESSION_TIMEOUT_MS":    strconv.FormatInt(session.Milliseconds(), 10),
		"KAFKA_BROKER_HEARTBEAT_INTERVAL_MS": "500",
	}
}

// kafkaReady asks for a group's offsets, which needs the broker, its controller and the group coordinator. The first
// question also makes the broker create the offsets topic, which would otherwise cost the first group reader 5 s.
func kafkaReady(ctx context.Context, addr string) error {
	return onKafka(addr, func(cl *kafka.Client) error {
		found, err := cl.FindCoordinator(ctx, &kafka.FindCoordinatorRequest{Addr: cl.Addr, Key: "ready", KeyType: kafka.CoordinatorKeyTypeConsumer})
		if err != nil {
			return err
		}
		if found.Error != nil {
			return found.Error
		}
		offsets, err := cl.OffsetFetch(ctx, &kafka.OffsetFetchRequest{Addr: cl.Addr, GroupID: "ready", Topics: map[string][]int{"none": {0}}})
		if err != nil {
			return err
		}
		return offsets.Error
	})
}

// onKafka calls f with a temporary client.
func onKafka(addr string, f func(*kafka.Client) error) error {
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	return f(&kafka.Client{Addr: kafka.TCP(addr), Transport: transport})
}

// Topic creates a topic for this test and returns its name.
func (k *Kafka) Topic(tb testing.TB, partitions int) (name string) {
	tb.Helper()
	call(tb, "create topic", func(ctx context.Context) (err error) {
		name, err = k.createTopic(ctx, partitions)
		return err
	})
	return name
}

func (k *Kafka) createTopic(ctx context.Context, partitions int) (string, error) {
	name := fmt.Sprintf("test-%d-%d", os.Getpid(), k.topics.Add(1))
	return name, onKafka(k.Addr(), func(cl *kafka.Client) error {
		if err := poll(ctx, func(ctx context.Context) error { // a timed-out request may still have created the topic
			r, err := cl.CreateTopics(ctx, &kafka.CreateTopicsRequest{
				Addr: cl.Addr, Topics: []kafka.TopicConfig{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}},
			})
			if err == nil {
				err = r.Errors[name]
			}
			if errors.Is(err, kafka.TopicAlreadyExists) {
				return nil
			}
			return err
		}); err != nil {
			return err
		}
		return poll(ctx, func(ctx context.Context) error { // wait until the topic is served
			m, err := cl.Metadata(ctx, &kafka.MetadataRequest{Addr: cl.Addr, Topics: []string{name}})
			if err == nil {
				err = m.Topics[0].Error
			}
			return err
		})
	})
}
