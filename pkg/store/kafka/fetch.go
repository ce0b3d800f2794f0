package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/fetch"

	"likectl/pkg/base/retry"
)

const (
	// idle is how long a broker may hold a fetch while it waits for records. The sum of idle and linger is the half
	// second for which a [store.LogReader] may block.
	idle = 500*time.Millisecond - linger
	// maxBatch is the number of bytes by which a response may exceed the requested size. A broker always sends the
	// first batch whole, however large it is. The value is Kafka's default for socket.request.max.bytes.
	maxBatch = 100 << 20
)

// position is where a partition is read from.
type position struct {
	partition int
	offset    int64
}

// fetched is one partition's part of a fetch response.
type fetched struct {
	batches []byte // undecoded record batches
	high    int64  // the high watermark
	err     error
}

// fetch reads several partitions from one broker. MaxFetch limits the whole response, so the result for a partition may
// be empty even though it has unread records.
func (l *Log) fetch(ctx context.Context, from []position, wait time.Duration) []fetched {
	return l.fetchUpTo(ctx, from, l.cfg.MaxFetch, wait)
}

func (l *Log) fetchUpTo(ctx context.Context, from []position, size int, wait time.Duration) []fetched {
	res, err := l.fetchWithinQuota(ctx, from, size, wait)
	out := make([]fetched, len(from))
	for i, at := range from {
		if out[i].err = err; err == nil {
			out[i] = res.of(at.partition)
		}
	}
	return out
}

// fetchWithinQuota waits for as long as a throttling broker asks, and repeats the fetch if the response was empty.
func (l *Log) fetchWithinQuota(ctx context.Context, from []position, size int, wait time.Duration) (*fetchResponse, error) {
	for {
		res, err := l.fetchOnce(ctx, from, size, wait)
		var throttled throttledError
		if !errors.As(err, &throttled) {
			return res, err
		}
		// The minimum limits how often readers reconnect.
		if retry.Sleep(ctx, max(time.Duration(throttled.response.ThrottleTimeMs)*time.Millisecond, idle)) != nil {
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		}
		if len(throttled.response.Topics) > 0 {
			return throttled.response, nil
		}
	}
}

// throttledError is a response to a fetch that exceeded a quota. The broker then ignores the connection for the throttle
// time. The error makes the driver close that connection, so that no append waits on it.
type throttledError struct{ response *fetchResponse }

func (e throttledError) Error() string {
	return fmt.Sprintf("a quota on the broker delays fetches by %d ms", e.response.ThrottleTimeMs)
}

func (l *Log) fetchOnce(ctx context.Context, from []position, size int, wait time.Duration) (*fetchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout+idle)
	defer cancel()
	most := int32(min(size, math.MaxInt32))  //nolint:gosec // min keeps the value within 32 bits
	waitMillis := int32(wait.Milliseconds()) //nolint:gosec // it is at most idle
	asked := make([]fetch.RequestPartition, len(from))
	for i, at := range from {
		asked[i] = fetch.RequestPartition{
			Partition:   int32(at.partition), //nolint:gosec // there are at most 4096 partitions
			FetchOffset: at.offset, PartitionMaxBytes: most, CurrentLeaderEpoch: -1, LogStartOffset: -1,
		}
	}
	answer, err := l.transport.RoundTrip(ctx, l.client.Addr, &fetchRequest{Request: fetch.Request{
		ReplicaID: -1, SessionEpoch: -1, MaxWaitTime: waitMillis, MinBytes: 1, MaxBytes: most,
		Topics: []fetch.RequestTopic{{Topic: l.cfg.Topic, Partitions: asked}},
	}})
	res, _ := answer.(*fetchResponse) // nil after an error
	return res, err
}

// fetchRequest is a fetch that leaves record batches undecoded. The driver's own fetch decodes all batches at once, and
// allocates 64 KiB for each. If every batch held a single record, a 1 MB response would take 200 MB of memory for each
// lagging partition.
type fetchRequest struct {
	fetch.Request
	version int16
}

var _ protocol.RawExchanger = (*fetchRequest)(nil)

// Prepare implements [protocol.PreparedMessage].
func (r *fetchRequest) Prepare(version int16) { r.version = version }

// Required implements [protocol.RawExchanger].
func (*fetchRequest) Required(map[protocol.ApiKey]int16) bool { return true }

// RawExchange implements [protocol.RawExchanger]. A connection has one request at a time and is closed after an error,
// so one correlation id is enough.
func (r *fetchRequest) RawExchange(conn io.ReadWriter) (protocol.Message, error) {
	const correlation = 0
	if err := protocol.WriteRequest(conn, r.version, correlation, clientID, &r.Request); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if int64(size) > int64(r.MaxBytes)+maxBatch {
		return nil, fmt.Errorf("%w: it has %d bytes", errResponseMismatch, size)
	}
	frame, res := make([]byte, size), new(fetchResponse)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil, err
	}
	if err := protocol.Unmarshal(frame, r.version, res); err != nil {
		return nil, err
	}
	if res.Correlation != correlation {
		return nil, errResponseMismatch
	}
	if res.ThrottleTimeMs > 0 {
		return nil, throttledError{res}
	}
	return res, nil
}

// fetchResponse is the body of a [fetch.Response], in the protocol versions that the driver uses.
type fetchResponse struct {
	Correlation    int32 `kafka:"min=v0,max=v11"`
	ThrottleTimeMs int32 `kafka:"min=v1,max=v11"`
	ErrorCode      int16 `kafka:"min=v7,max=v11"`
	SessionID      int32 `kafka:"min=v7,max=v11"`
	Topics         []struct {
		Topic      string           `kafka:"min=v0,max=v11"`
		Partitions []fetchPartition `kafka:"min=v0,max=v11"`
	} `kafka:"min=v0,max=v11"`
}

type fetchPartition struct {
	Partition            int32                       `kafka:"min=v0,max=v11"`
	ErrorCode            int16                       `kafka:"min=v0,max=v11"`
	HighWatermark        int64                       `kafka:"min=v0,max=v11"`
	LastStableOffset     int64                       `kafka:"min=v4,max=v11"`
	LogStartOffset       int64                       `kafka:"min=v5,max=v11"`
	AbortedTransactions  []fetch.ResponseTransaction `kafka:"min=v4,max=v11"`
	PreferredReadReplica int32                       `kafka:"min=v11,max=v11"`
	Batches              []byte                      `kafka:"min=v0,max=v11,nullable"`
}

// ApiKey implements [protocol.Message].
func (*fetchResponse) ApiKey() protocol.ApiKey { return protocol.Fetch }

// errLeftOut means that other partitions have filled the response. Kafka itself then sends an empty part.
var errLeftOut = errors.New("the response has left the partition out")

// of extracts one partition from the response.
func (r *fetchResponse) of(partition int) fetched {
	if r.ErrorCode != 0 {
		return fetched{err: driver.Error(r.ErrorCode)}
	}
	if len(r.Topics) != 1 {
		return fetched{err: errResponseMismatch}
	}
	all := r.Topics[0].Partitions
	switch i := slices.IndexFunc(all, func(p fetchPartition) bool { return int(p.Partition) == partition }); {
	case i < 0 && len(all) > 0:
		return fetched{err: errLeftOut}
	case i < 0:
		return fetched{err: errResponseMismatch}
	case all[i].ErrorCode != 0:
		return fetched{err: driver.Error(all[i].ErrorCode)}
	default:
		return fetched{batches: all[i].Batches, high: all[i].HighWatermark}
	}
}
