package kafka

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/metadata"

	"likectl/pkg/likes"
)

// Inspection describes a topic's health and settings. If the Kafka user may not read the settings, they are zero and
// Hidden holds the error.
type Inspection struct {
	// Brokers is the number of live brokers. Old means that they predate Kafka 4.
	Brokers int
	Old     bool

	// Missing means that the topic does not exist, so the fields below are zero.
	Missing    bool
	Partitions int
	// Replicas and InSync are the lowest numbers of replicas and of in-sync replicas in any partition. Leaderless is
	// the number of offline partitions.
	Replicas, InSync, Leaderless int
	// OutOfSync names the brokers that are down or lagging, such as "broker-1, broker-3".
	OutOfSync string
	// MinISR is min.insync.replicas: how many replicas have a record before it is
	// acknowledged.
	MinISR int
	// Unclean is unclean.leader.election.enable. If it is set, a lagging replica may become the leader, and the
	// records that it lacks are lost.
	Unclean bool
	// Retention is retention.ms, and RetentionBytes is retention.bytes per partition. Kafka deletes records that exceed
	// either limit, even if they are unread. A negative value means no limit.
	Retention      time.Duration
	RetentionBytes int64
	// Segment is segment.ms, the longest time that one file of a partition spans.
	Segment time.Duration
	// Compacted means that cleanup.policy keeps only the last record of each key. Records are keyed by item, so only
	// the last operation on each item would survive.
	Compacted bool
	// AppendTime means that message.timestamp.type makes the broker overwrite record timestamps.
	AppendTime bool
	// MaxMessage is max.message.bytes, which limits one append to one partition.
	MaxMessage int
	// Hidden is the error from reading the topic's settings, or nil.
	Hidden error
	// Refused is the reason why a missing topic cannot be created, or nil if it can be.
	Refused error
	// NoRead and NoWrite mean that the user lacks permission to read or write the topic.
	NoRead, NoWrite bool
	// Postdated is the number of partitions that have a record from a clock that was ahead; see [ErrPostdated].
	Postdated int
}

// Inspect reads the settings of the topic and brokers. It does not create a
// missing topic. It returns ErrUnavailable if Kafka is down.
func Inspect(ctx context.Context, c Config) (*Inspection, error) {
	l, err := newLog(ctx, c)
	if err != nil {
		return nil, err
	}
	found, err := l.inspect(ctx)
	return found, errors.Join(err, l.Close())
}

func (l *Log) inspect(ctx context.Context) (*Inspection, error) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	m, err := l.bootstrap(ctx)
	if err != nil {
		return nil, likes.Errorf(kindOf(err), "inspect %s: %w", &l.cfg, trimDriverPrefix(err))
	}
	i := &Inspection{Brokers: len(m.Brokers)}

	versions, err := l.client.ApiVersions(ctx, &driver.ApiVersionsRequest{})
	if err != nil {
		return nil, likes.Errorf(kindOf(err), "inspect %s: %w", &l.cfg, trimDriverPrefix(err))
	}
	for _, v := range versions.ApiKeys {
		if v.ApiKey == int(protocol.Fetch) {
			i.Old = v.MinVersion < 4 // Kafka 4 dropped the older versions (KIP-896)
		}
	}

	for _, t := range m.Topics {
		if t.Name == l.cfg.Topic && !errors.Is(t.Error, driver.UnknownTopicOrPartition) {
			if t.Error != nil {
				return nil, likes.Errorf(kindOf(t.Error), "inspect %s: %w", &l.cfg, t.Error)
			}
			countReplicas(i, t)
		}
	}
	i.Missing = i.Partitions == 0
	if i.InSync < i.Replicas {
		i.OutOfSync = l.outOfSync(ctx)
	}

	if i.Missing {
		if l.cfg.Create {
			i.Refused = l.create(ctx, true)
		}
		return i, nil
	}
	i.Hidden = readSettings(i, ctx, l, driver.ResourceTypeTopic, l.cfg.Topic, "min.insync.replicas", "unclean.leader.election.enable",
		"retention.ms", "segment.ms", "retention.bytes", "cleanup.policy", "message.timestamp.type", "max.message.bytes")
	i.checkPermissions(ctx, l)
	stuck, _ := l.postdated(ctx, l.cfg.Topic) // the other fields show why offsets cannot be read
	i.Postdated = len(stuck)
	return i, nil
}

// countReplicas adds the number and state of a topic's partitions and replicas to i.
func countReplicas(i *Inspection, t driver.Topic) {
	i.Partitions = len(t.Partitions)
	for n, p := range t.Partitions {
		if n == 0 {
			i.Replicas = len(p.Replicas)
			i.InSync = len(p.Isr)
		}
		i.Replicas = min(i.Replicas, len(p.Replicas))
		i.InSync = min(i.InSync, len(p.Isr))
		if p.Error != nil || p.Leader.ID < 0 {
			i.Leaderless++
		}
	}
}

// outOfSync reads the raw metadata, because the driver's client drops the ids of dead brokers. It returns "" on an error.
func (l *Log) outOfSync(ctx context.Context) string {
	answer, err := l.transport.RoundTrip(ctx, l.client.Addr, &metadata.Request{TopicNames: []string{l.cfg.Topic}})
	m, ok := answer.(*metadata.Response)
	if err != nil || !ok || len(m.Topics) == 0 {
		return ""
	}
	var names []string
	for _, p := range m.Topics[0].Partitions {
		for _, id := range p.ReplicaNodes {
			if !slices.Contains(p.IsrNodes, id) {
				names = append(names, brokerName(int(id)))
			}
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// checkPermissions checks whether the user may read and write the topic. To test writing without adding a record, it sends an
// empty produce request. A broker checks permissions before it rejects such a request as invalid.
func (i *Inspection) checkPermissions(ctx context.Context, l *Log) {
	const none = "\x00\x00\x00\x00" // a record set of length 0
	if r, err := l.client.RawProduce(ctx, &driver.RawProduceRequest{
		Topic: l.cfg.Topic, RequiredAcks: driver.RequireOne, RawRecords: protocol.RawRecordSet{Reader: bytes.NewReader([]byte(none))},
	}); err == nil {
		i.NoWrite = errors.Is(r.Error, driver.TopicAuthorizationFailed)
	}
	if r, err := l.client.Fetch(ctx, &driver.FetchRequest{Topic: l.cfg.Topic, Offset: math.MaxInt64, MaxBytes: 1, MaxWait: time.Second}); err == nil {
		i.NoRead = errors.Is(r.Error, driver.TopicAuthorizationFailed)
	}
}

// readSettings reads the configuration of a topic or broker.
func readSettings(i *Inspection, ctx context.Context, l *Log, kind driver.ResourceType, name string, keys ...string) error {
	r, err := l.client.DescribeConfigs(ctx, &driver.DescribeConfigsRequest{
		Resources: []driver.DescribeConfigRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: keys}},
	})
	if err != nil {
		return err
	}
	var all error
	for _, of := range r.Resources {
		all = errors.Join(all, of.Error)
		for _, entry := range of.ConfigEntries {
			i.set(entry.ConfigName, entry.ConfigValue)
		}
	}
	return all
}

func (i *Inspection) set(name, value string) {
	n, _ := strconv.ParseInt(value, 10, 64) // n is 0, meaning unknown, if the value is not a number
	switch name {
	case "min.insync.replicas":
		i.MinISR = int(n)
	case "unclean.leader.election.enable":
		i.Unclean = value == "true"
	case "retention.ms":
		i.Retention = time.Duration(n) * time.Millisecond
		if n > maxMilliseconds {
			i.Retention = -1
		}
	case "segment.ms":
		i.Segment = time.Duration(min(n, maxMilliseconds)) * time.Millisecond
	case "retention.bytes":
		i.RetentionBytes = n
	case "cleanup.policy":
		i.Compacted = value != "delete" && value != ""
	case "message.timestamp.type":
		i.AppendTime = value == "LogAppendTime"
	case "max.message.bytes":
		i.MaxMessage = int(n)
	}
}

// maxMilliseconds is the longest time.Duration, about 292 years.
const maxMilliseconds = int64(1<<63-1) / int64(time.Millisecond)
