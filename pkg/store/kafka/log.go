package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

const (
	clientID = "likectl"
	// refreshEvery is the longest interval between the driver's metadata refreshes. The average interval is half as
	// long. After a leader moves, appends fail until the next refresh. A refresh costs a broker 5 KB and 0.1 ms.
	refreshEvery = 500 * time.Millisecond
	dialTimeout  = 2 * time.Second
	// createWait is how long brokers may take to learn of a new topic.
	createWait = 10 * time.Second
)

// Log implements [store.Log] on one Kafka topic.
type Log struct {
	budget    fetchBudget
	cfg       Config
	client    *driver.Client
	transport *driver.Transport
	// leaders holds the broker id of each partition's leader, or -1 if the partition has no leader.
	leaders atomic.Pointer[[]int]
	// inSync holds each partition's in-sync replicas.
	inSync     atomic.Pointer[[][]driver.Broker]
	refreshing sync.Mutex
	warned     bool      // the current outage was logged; guarded by refreshing
	requests   sync.Pool // holds *request values for reuse
	packed     protocol.Attributes
	polls      *polls
	health     breaker.Nodes
}

var _ store.Log = (*Log)(nil)

// Open opens the topic. It creates a missing topic if c.Create is set. It returns ErrInvalid if the number of
// partitions differs from c.Partitions, because items would map to the wrong partitions. It returns ErrUnavailable if
// Kafka is down.
func Open(ctx context.Context, c Config) (*Log, error) {
	l, err := newLog(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := l.open(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open %w", err), l.Close())
	}
	return l, nil
}

// newLog returns a log without contacting Kafka.
func newLog(ctx context.Context, c Config) (*Log, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	login, err := loginOf(&c)
	if err != nil {
		return nil, err
	}
	dial, err := c.dialer()
	if err != nil {
		return nil, err
	}
	l := &Log{cfg: c, transport: &driver.Transport{
		DialTimeout: dialTimeout, MetadataTTL: refreshEvery, MetadataTopics: []string{c.Topic}, ClientID: clientID,
		Dial: dial, SASL: login, Context: context.WithoutCancel(ctx),
	}}
	l.client = &driver.Client{Addr: driver.TCP(c.Addrs...), Transport: l.transport}
	l.polls = newPolls(ctx, l.fetch)
	l.requests.New = func() any { return new(request) }
	if c.Compression == LZ4 {
		l.packed = protocol.Lz4
	}
	return l, nil
}

func (l *Log) open(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout+createWait)
	defer cancel()
	if _, err := l.bootstrap(ctx); err != nil {
		return likes.Errorf(kindOf(err), "%s: %w", &l.cfg, trimDriverPrefix(err))
	}
	n, err := l.partitions(ctx)
	if errors.Is(err, driver.UnknownTopicOrPartition) {
		if !l.cfg.Create {
			return likes.Errorf(likes.ErrInvalid, "%s: there is no such topic, and this command does not create it", &l.cfg)
		}
		if err := l.create(ctx, false); err != nil {
			return err
		}
		n, err = l.await(ctx)
	} else if err == nil && n == l.cfg.Partitions && l.leaderNotReady(ctx) {
		n, err = l.await(ctx)
	}
	if err != nil {
		return likes.Errorf(kindOf(err), "%s: %w", &l.cfg, trimDriverPrefix(err))
	}
	if n != l.cfg.Partitions {
		return likes.Errorf(likes.ErrInvalid, "%s has %d partitions, want %d: %s", &l.cfg, n, l.cfg.Partitions, Remedy(n))
	}
	return l.refresh(ctx)
}

// bootstrap waits until the driver has loaded the cluster metadata, or the context ends. It retries on timeouts,
// because the driver gives up each attempt after refreshEvery and reports that error until a later attempt succeeds.
func (l *Log) bootstrap(ctx context.Context) (*driver.MetadataResponse, error) {
	for {
		m, err := l.client.Metadata(ctx, &driver.MetadataRequest{Topics: []string{l.cfg.Topic}})
		var late net.Error
		if !errors.As(err, &late) || !late.Timeout() || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return m, err
		}
	}
}

// Remedy returns advice for a topic whose partition count differs from the configuration.
func Remedy(partitions int) string {
	if shard.CheckTopic(partitions) != nil {
		return "likectl needs a power of two up to 256, or 4096 from tier 4 on: set kafka.topic to a new name, and the topic is created"
	}
	return fmt.Sprintf("set kafka.partitions to %d, or kafka.topic and kafka.dead_letter_topic to new names; a service with likes moves to them with `likectl migrate` "+
		"(docs/scaling.md#add-partitions)", partitions)
}

// create creates the topic. If onlyAsk is set, it only checks that the topic could be created. It succeeds if
// the topic already exists.
func (l *Log) create(ctx context.Context, onlyAsk bool) error {
	segment := driver.ConfigEntry{ConfigName: "segment.ms", ConfigValue: strconv.FormatInt(segmentFor(l.cfg.Retention).Milliseconds(), 10)}
	clean := driver.ConfigEntry{ConfigName: "unclean.leader.election.enable", ConfigValue: "false"} // Kafka's default
	// Some hosted services refuse these settings, whatever their value.
	var err error
	for _, optional := range [][]driver.ConfigEntry{{clean, segment}, {clean}, {segment}, nil} {
		err = l.createWith(ctx, onlyAsk, optional...)
		if !errors.Is(err, likes.ErrInvalid) {
			break
		}
	}
	return err
}

func (l *Log) createWith(ctx context.Context, onlyAsk bool, optional ...driver.ConfigEntry) error {
	r, err := l.client.CreateTopics(ctx, &driver.CreateTopicsRequest{ValidateOnly: onlyAsk, Topics: []driver.TopicConfig{{
		Topic: l.cfg.Topic, NumPartitions: l.cfg.Partitions, ReplicationFactor: l.cfg.Replication,
		ConfigEntries: append([]driver.ConfigEntry{
			{ConfigName: "min.insync.replicas", ConfigValue: strconv.Itoa(l.cfg.MinISR)},
			{ConfigName: "retention.ms", ConfigValue: strconv.FormatInt(l.cfg.Retention.Milliseconds(), 10)},
			{ConfigName: "cleanup.policy", ConfigValue: "delete"},
			{ConfigName: "message.timestamp.type", ConfigValue: "CreateTime"},
		}, optional...),
	}}})
	if err == nil {
		err = r.Errors[l.cfg.Topic]
	}
	if errors.Is(err, driver.InvalidReplicationFactor) {
		return likes.Errorf(likes.ErrUnavailable, "%s cannot be created with %d replicas of each partition, because there are fewer brokers; start the others, or set kafka.replication and kafka.min_isr: %w",
			&l.cfg, l.cfg.Replication, err)
	}
	if errors.Is(kindOf(err), likes.ErrInvalid) {
		return likes.Errorf(likes.ErrInvalid, "%s does not exist, and the brokers refuse to create it; grant this user Create, or have it created with "+
			"%d partitions, cleanup.policy=delete and unclean.leader.election.enable=false: %w", &l.cfg, l.cfg.Partitions, trimDriverPrefix(err))
	}
	if err != nil && !errors.Is(err, driver.TopicAlreadyExists) {
		return likes.Errorf(likes.ErrUnavailable, "%s cannot be created with %d partitions and %d replicas: %w", &l.cfg, l.cfg.Partitions, l.cfg.Replication, trimDriverPrefix(err))
	}
	return nil
}

// leaderNotReady reports whether a partition's leader is not ready yet, as in a newly
// created topic.
func (l *Log) leaderNotReady(ctx context.Context) bool {
	_, err := l.offsets(ctx, driver.LastOffset)
	return errors.Is(err, driver.NotLeaderForPartition) || errors.Is(err, driver.UnknownTopicOrPartition)
}

// await returns once all partitions of a new topic have leaders.
func (l *Log) await(ctx context.Context) (n int, err error) {
	for {
		n, err = l.partitions(ctx)
		if err == nil && n != l.cfg.Partitions {
			return n, nil
		}
		if err == nil {
			if err = errors.Join(l.refresh(ctx), l.Ping(ctx)); err == nil { // metadata can name a leader before it is ready
				return n, nil
			}
		}
		if e := retry.Sleep(ctx, 20*time.Millisecond); e != nil {
			return 0, errors.Join(err, e)
		}
	}
}

// partitions asks how many partitions the topic has.
func (l *Log) partitions(ctx context.Context) (int, error) {
	t, err := l.metadata(ctx)
	return len(t.Partitions), err
}

func (l *Log) metadata(ctx context.Context) (driver.Topic, error) {
	m, err := l.client.Metadata(ctx, &driver.MetadataRequest{Topics: []string{l.cfg.Topic}})
	if err != nil {
		return driver.Topic{}, err
	}
	i := slices.IndexFunc(m.Topics, func(t driver.Topic) bool { return t.Name == l.cfg.Topic })
	if i < 0 {
		return driver.Topic{}, driver.UnknownTopicOrPartition
	}
	return m.Topics[i], m.Topics[i].Error
}

// refresh finds out which broker leads each partition.
func (l *Log) refresh(ctx context.Context) error {
	t, err := l.metadata(ctx)
	if err != nil {
		return l.readErr("find the leaders", err)
	}
	leaders := make([]int, l.cfg.Partitions)
	for i := range leaders {
		leaders[i] = -1
	}
	inSync := make([][]driver.Broker, len(leaders))
	for _, p := range t.Partitions {
		if p.Error == nil && p.ID < len(leaders) {
			leaders[p.ID] = p.Leader.ID
			inSync[p.ID] = p.Isr
		}
	}
	l.inSync.Store(&inSync)
	l.leaders.Store(&leaders)
	if p := slices.Index(leaders, -1); p >= 0 {
		return l.readErr("find the leaders", fmt.Errorf("partition %d has none", p))
	}
	return nil
}

// tryRefresh refreshes the leaders, unless another caller is already doing so.
func (l *Log) tryRefresh(ctx context.Context) {
	if l.refreshing.TryLock() {
		defer l.refreshing.Unlock()
		err := l.refresh(ctx)
		if err != nil && !l.warned {
			l.cfg.Logger.WarnContext(ctx, "leaders of kafka's partitions are not known", "error", err)
		}
		l.warned = err != nil
	}
}

// Close closes the connections. All reads and appends must have ended.
func (l *Log) Close() error {
	l.polls.close()
	l.transport.CloseIdleConnections()
	return nil
}

// String names the topic and the brokers, without user and password.
func (l *Log) String() string { return l.cfg.String() }

// Partitions implements [store.Log].
func (l *Log) Partitions() int { return l.cfg.Partitions }
