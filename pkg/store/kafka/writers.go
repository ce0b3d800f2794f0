package kafka

import (
	"context"
	"errors"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"

	"likectl/pkg/store"
)

// storeHeader names the store that has appended a batch. Only the batch's first record has it, since a header costs
// every reader several allocations. Readers do not return it.
const storeHeader = "likectl-store"

// [Log.Writers] reads this many records at the end of this many partitions.
const sampledRecords, sampledPartitions = 200, 16

// batchHeaders returns the headers for the first record of a batch.
func (l *Log) batchHeaders() []protocol.Header {
	if l.cfg.Identity == nil || l.cfg.Identity() == "" {
		return nil
	}
	return []protocol.Header{{Key: storeHeader, Value: []byte(l.cfg.Identity())}}
}

// WrittenTopic is the part of a [Log] that tells whose it is.
type WrittenTopic interface {
	Writers(ctx context.Context) (map[string]time.Time, error)
	String() string
}

// Writers returns the identities of the stores that have appended the newest records, each with the time of its latest
// one. It takes a sample, skips the records of other regions, and finds nothing if the user may not read the topic.
func (l *Log) Writers(ctx context.Context) (map[string]time.Time, error) {
	bounds, err := l.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	writers := map[string]time.Time{}
	sampled := 0
	for partition, b := range bounds {
		if b.First == b.End || sampled == sampledPartitions {
			continue
		}
		sampled++
		r := reader{log: l, partition: partition, next: max(b.First, b.End-sampledRecords), writers: writers}
		f := l.fetch(ctx, []position{{partition, r.next}}, idle)[0]
		if f.err != nil && !errors.Is(f.err, driver.TopicAuthorizationFailed) {
			return nil, l.readErr("read the newest records", f.err)
		}
		_ = r.decodeFetched(f) // aggregators report a damaged batch
	}
	return writers, nil
}

// addWriter adds a record's store to r.writers.
func (r *reader) addWriter(record *protocol.Record) {
	var identity string
	for _, h := range record.Headers {
		switch h.Key {
		case store.Mirrored:
			return
		case storeHeader:
			identity = string(h.Value)
		}
	}
	if identity != "" && record.Time.After(r.writers[identity]) {
		r.writers[identity] = record.Time
	}
}

// openAdmitted is [Open], followed by [Config.Admit].
func openAdmitted(ctx context.Context, c Config) (*Log, error) {
	l, err := Open(ctx, c)
	if err != nil {
		return nil, err
	}
	err = l.refuseUnsafe(ctx)
	if err == nil && c.Admit != nil {
		err = c.Admit(ctx, l)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
