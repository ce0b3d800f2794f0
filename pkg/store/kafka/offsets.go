package kafka

import (
	"context"
	"fmt"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/listoffsets"

	"likectl/pkg/store"
)

// Ping checks that every partition's leader responds.
func (l *Log) Ping(ctx context.Context) error {
	_, err := l.offsets(ctx, driver.LastOffset)
	if err != nil && stale(err) {
		l.tryRefresh(ctx)
	}
	return err
}

// Bounds implements [store.Log].
func (l *Log) Bounds(ctx context.Context) ([]store.LogBounds, error) {
	return l.boundsOf(ctx, l.allPartitions())
}

func (l *Log) allPartitions() []int {
	all := make([]int, l.cfg.Partitions)
	for p := range all {
		all[p] = p
	}
	return all
}

func (l *Log) boundsOf(ctx context.Context, partitions []int) ([]store.LogBounds, error) {
	first, err := l.offsetsOf(ctx, partitions, driver.FirstOffset)
	if err != nil {
		return nil, err
	}
	end, err := l.offsetsOf(ctx, partitions, driver.LastOffset)
	if err != nil {
		return nil, err
	}
	bounds := make([]store.LogBounds, len(partitions))
	for i := range bounds {
		bounds[i] = store.LogBounds{First: first[i], End: end[i]}
	}
	return bounds, nil
}

// Since returns, for each partition, the offset of the first record with a timestamp at or after t. For a partition
// without such a record, it returns the end offset.
func (l *Log) Since(ctx context.Context, t time.Time) ([]int64, error) {
	end, err := l.offsets(ctx, driver.LastOffset) // read the ends first, so that concurrent appends are not skipped
	if err != nil {
		return nil, err
	}
	since, err := l.offsets(ctx, max(t.UnixMilli(), 0)) // negative timestamps have special meanings
	if err != nil {
		return nil, err
	}
	for p := range since {
		if since[p] < 0 {
			since[p] = end[p]
		}
	}
	return since, nil
}

// offsets returns, for each partition, the offset of the first record at or after the given time, or -1 if there is
// none. The time is in Unix milliseconds, or is one of the special values driver.FirstOffset and driver.LastOffset.
func (l *Log) offsets(ctx context.Context, at int64) ([]int64, error) {
	return l.offsetsOf(ctx, l.allPartitions(), at)
}

// offsetsOf is like offsets for some partitions, which must be in order.
func (l *Log) offsetsOf(ctx context.Context, partitions []int, at int64) ([]int64, error) {
	return l.offsetsIn(ctx, l.cfg.Topic, partitions, at)
}

func (l *Log) offsetsIn(ctx context.Context, topic string, partitions []int, at int64) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	answer, err := l.transport.RoundTrip(ctx, l.client.Addr, &offsetsRequest{topic, partitions, at})
	if err != nil {
		return nil, l.readErr("ask for offsets", err)
	}
	res, ok := answer.(*listoffsets.Response)
	if !ok || len(res.Topics) != 1 || len(res.Topics[0].Partitions) != len(partitions) {
		return nil, l.readErr("ask for offsets", errResponseMismatch)
	}
	all := make([]int64, len(partitions))
	for n, p := range res.Topics[0].Partitions { // the driver has sorted the partitions by number
		if int(p.Partition) != partitions[n] {
			return nil, l.readErr("ask for offsets", errResponseMismatch)
		}
		if p.ErrorCode != 0 {
			return nil, l.readErr(fmt.Sprintf("ask for offsets of partition %d", p.Partition), driver.Error(p.ErrorCode))
		}
		all[n] = p.Offset
	}
	return all, nil
}

// offsetsRequest is a ListOffsets request that is split by broker. The driver's own type uses a request and a
// connection for each partition, so even an idle process would send 640 requests a second.
type offsetsRequest struct {
	topic      string
	partitions []int
	at         int64
}

var _ protocol.Splitter = (*offsetsRequest)(nil)

// ApiKey implements [protocol.Message].
func (*offsetsRequest) ApiKey() protocol.ApiKey { return protocol.ListOffsets }

// Split implements [protocol.Splitter].
func (r *offsetsRequest) Split(cluster protocol.Cluster) ([]protocol.Message, protocol.Merger, error) {
	known := cluster.Topics[r.topic].Partitions
	byLeader := map[int32][]listoffsets.RequestPartition{}
	for _, partition := range r.partitions {
		p := int32(partition) //nolint:gosec // there are at most 4096 partitions
		leader := known[p].Leader
		byLeader[leader] = append(byLeader[leader], listoffsets.RequestPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: r.at})
	}
	all := make([]protocol.Message, 0, len(byLeader))
	for _, led := range byLeader {
		all = append(all, &listoffsets.Request{ReplicaID: -1, Topics: []listoffsets.RequestTopic{{Topic: r.topic, Partitions: led}}})
	}
	return all, new(listoffsets.Response), nil
}
