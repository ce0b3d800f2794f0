package kafka

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	driver "github.com/segmentio/kafka-go"

	"likectl/pkg/base/clock"
)

const (
	// DefaultSegment is Kafka's default for segment.ms.
	DefaultSegment = 7 * 24 * time.Hour
	// Forever is the lifetime of records that never expire.
	Forever = time.Duration(math.MaxInt64)

	// deletionDelay covers the brokers' interval between retention checks, and their delay before a file is removed.
	deletionDelay = time.Hour
)

// segmentFor returns segment.ms for a new topic. Hosted services refuse very short segments.
func segmentFor(retention time.Duration) time.Duration {
	return min(max(retention/7, 4*time.Hour), 24*time.Hour)
}

// Lifetime returns how long a record can stay in the topic. Kafka deletes a segment only when its newest record has expired.
func (i *Inspection) Lifetime() time.Duration {
	segment := cmp.Or(i.Segment, DefaultSegment)
	if i.Compacted || i.Retention < 0 || max(i.Retention, segment) > Forever/4 {
		return Forever
	}
	return i.Retention + segment + deletionDelay
}

// ErrPostdated means that a topic has a record from a clock that was ahead. Kafka deletes no later record of that partition
// before this one has expired.
var ErrPostdated = errors.New("a record is dated in the future")

// postdated lists the partitions that have a record from more than the [clock.MaxGap] ahead.
func (l *Log) postdated(ctx context.Context, topic string) (partitions []int, _ error) {
	m, err := l.client.Metadata(ctx, &driver.MetadataRequest{Topics: []string{topic}})
	if err != nil || len(m.Topics) != 1 {
		return nil, err
	}
	all := make([]int, len(m.Topics[0].Partitions))
	for p := range all {
		all[p] = p
	}

	offsets, err := l.offsetsIn(ctx, topic, all, time.Now().Add(clock.MaxGap).UnixMilli())
	for p, offset := range offsets {
		if offset >= 0 {
			partitions = append(partitions, p)
		}
	}
	return partitions, err
}

// Lifetime returns the longest [Inspection.Lifetime] of those topics that exist. With [ErrPostdated], records can
// stay longer than that.
func Lifetime(ctx context.Context, c Config, topics ...string) (longest time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	for _, topic := range topics {
		c.Topic = topic
		lifetime, failed := topicLifetime(ctx, c)
		longest = max(longest, lifetime)
		err = errors.Join(err, failed)
	}
	return longest, err
}

// topicLifetime returns the lifetime of the configured topic, or 0 if that does not exist. It connects anew, because a
// connection knows the partitions of only one topic.
func topicLifetime(ctx context.Context, c Config) (_ time.Duration, err error) {
	l, err := newLog(ctx, c)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if _, err := l.bootstrap(ctx); err != nil {
		return 0, err
	}

	found := Inspection{Retention: c.Retention}
	err = readSettings(&found, ctx, l, driver.ResourceTypeTopic, c.Topic, "retention.ms", "segment.ms", "cleanup.policy")
	if errors.Is(err, driver.UnknownTopicOrPartition) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	stuck, err := l.postdated(ctx, c.Topic)
	if len(stuck) > 0 {
		err = ErrPostdated
	}
	return found.Lifetime(), err
}
