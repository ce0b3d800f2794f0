package kafka

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/produce"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// request is a reusable produce request for one broker.
type request struct {
	leader int
	at     []int // indexes of the parts that go to this broker
	lost   bool  // true if no response arrived
	msg    produce.Request
	topics [1]produce.RequestTopic
	reads  []records
}

// records is the iterator through which the driver reads the records for one partition. Each record is valid until the
// next is read.
type records struct {
	rs         []store.Record
	first      []protocol.Header // further headers of the first record
	next       int
	now        protocol.Record
	key, value text
}

// text adapts a record's key or value to [protocol.Bytes].
type text struct{ bytes.Reader }

// Close implements [protocol.Bytes].
func (*text) Close() error { return nil }

// of resets t to read b, and returns t. It returns nil if b is nil, because Kafka distinguishes null from empty.
func (t *text) of(b []byte) protocol.Bytes {
	if b == nil {
		return nil
	}
	t.Reset(b)
	return t
}

// ReadRecord implements [protocol.RecordReader].
func (r *records) ReadRecord() (*protocol.Record, error) {
	if r.next == len(r.rs) {
		return nil, io.EOF
	}
	from := &r.rs[r.next]
	r.next++
	r.now = protocol.Record{Time: from.Time, Key: r.key.of(from.Key), Value: r.value.of(from.Value)}
	if r.next == 1 {
		r.now.Headers = r.first
	}
	for name, value := range from.Headers {
		r.now.Headers = append(r.now.Headers, protocol.Header{Key: name, Value: []byte(value)})
	}
	return &r.now, nil
}

// acksAll makes the leader wait for all in-sync replicas before it responds.
const acksAll = -1

// Append implements [store.Log].
func (l *Log) Append(ctx context.Context, parts []store.Part) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	// Group the parts into one request for each leader.
	leaders := *l.leaders.Load()
	var all []*request
	ctxErr := ctx.Err()
	for i := range parts {
		parts[i].Err = nil
		if len(parts[i].Records) == 0 {
			continue
		}
		if ctxErr != nil { // the driver would send despite the cancellation
			parts[i].Err = likes.Errorf(likes.ErrUnavailable, "append %d records to partition %d of %s: not sent: %w",
				len(parts[i].Records), parts[i].Partition, &l.cfg, ctxErr)
			continue
		}
		leader := leaders[parts[i].Partition]
		if l.isBlocked(parts[i].Partition, leader) {
			parts[i].Err = l.appendErr(parts[i].Partition, len(parts[i].Records), breaker.ErrNodeDown)
			continue
		}
		r := l.request(&all, leader)
		r.at = append(r.at, i)
	}

	// Send the requests concurrently, the first one on this goroutine.
	var rest sync.WaitGroup
	for _, r := range all[min(1, len(all)):] {
		rest.Go(func() { l.send(ctx, r, parts) })
	}
	if len(all) > 0 {
		l.send(ctx, all[0], parts)
	}
	rest.Wait()

	for _, r := range all {
		if !r.lost { // do not reuse a request that the driver may still be sending
			l.requests.Put(r)
		}
	}
}

// request finds the produce request for the given leader in the list. If there is none, it appends a new request.
func (l *Log) request(all *[]*request, leader int) *request {
	for _, r := range *all {
		if r.leader == leader {
			return r
		}
	}
	r := l.requests.Get().(*request) //nolint:forcetypeassert // the pool holds only this type
	r.leader, r.at = leader, r.at[:0]
	*all = append(*all, r)
	return r
}

// send makes one produce request and stores the results in parts.
func (l *Log) send(ctx context.Context, r *request, parts []store.Part) {
	t := &r.topics[0]
	t.Topic = l.cfg.Topic
	t.Partitions = t.Partitions[:0]
	r.reads = r.reads[:0]
	first := l.batchHeaders()
	for _, i := range r.at {
		r.reads = append(r.reads, records{rs: parts[i].Records, first: first})
	}
	for n, i := range r.at {
		t.Partitions = append(t.Partitions, produce.RequestPartition{
			Partition: int32(parts[i].Partition), //nolint:gosec // there are at most 4096 partitions
			RecordSet: protocol.RecordSet{Records: &r.reads[n], Attributes: l.packed},
		})
	}
	deadline, _ := ctx.Deadline()
	r.msg = produce.Request{Acks: acksAll, Timeout: int32(max(time.Until(deadline).Milliseconds(), 1)), Topics: r.topics[:]} //nolint:gosec // a timeout of seconds fits in 32 bits

	answer, err := l.transport.RoundTrip(ctx, l.client.Addr, &r.msg)
	if err != nil {
		r.lost = true
		l.failAll(ctx, r, parts, err)
		return
	}
	res, ok := answer.(*produce.Response)
	if !ok || len(res.Topics) != 1 || len(res.Topics[0].Partitions) != len(r.at) {
		l.failAll(ctx, r, parts, errResponseMismatch)
		return
	}

	staleLeaders := false
	for _, p := range res.Topics[0].Partitions {
		for _, i := range r.at {
			if parts[i].Partition != int(p.Partition) {
				continue
			}
			if p.ErrorCode == 0 {
				parts[i].First = p.BaseOffset
				break
			}
			code := driver.Error(p.ErrorCode)
			parts[i].Err = l.appendErr(parts[i].Partition, len(parts[i].Records), code)
			if stale(code) {
				staleLeaders = true
			}
		}
	}
	if staleLeaders {
		l.tryRefresh(ctx)
	}
}

// failAll reports err for every part of the request, and refreshes the partition leaders if they may have changed.
func (l *Log) failAll(ctx context.Context, r *request, parts []store.Part, err error) {
	for _, i := range r.at {
		parts[i].Err = l.appendErr(parts[i].Partition, len(parts[i].Records), err)
	}
	if stale(err) {
		l.tryRefresh(context.WithoutCancel(ctx))
	}
}

var errResponseMismatch = errors.New("the response does not match the request")
