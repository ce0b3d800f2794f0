package tier3

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
)

// record is an operation encoded for the log.
type record struct {
	partition  int
	key, value []byte
}

// place is the result of appending a record: its offset or an error.
type place struct {
	offset int64
	err    error
}

// recordOf encodes an operation as a log record.
func (s *Service) recordOf(m *likes.Mutation, first, mayRepeat bool) record {
	const most = 320
	b := logrecord.AppendKey(make([]byte, 0, most), m.Edge.Item)
	n := len(b)
	name := ""
	if s.own.TypeName != nil {
		name = s.own.TypeName(m.Edge.Item.Type)
	}
	id := m.Event
	if m.Op != likes.Add {
		id = likes.NewEventID(s.Clock.Time())
	}
	e := logrecord.Of(*m, id, name, s.own.Region)
	e.First = first && m.Op == likes.Set && s.Stripes == 0 // tiers with stripes do not use Event.First
	e.MayRepeat = mayRepeat
	b = logrecord.Append(b, e)
	return record{partition: s.partitionOf(m), key: b[:n:n], value: b[n:]}
}

func (s *Service) partitionOf(m *likes.Mutation) int {
	if m.Op == likes.Add && s.SpreadEvents != nil && s.SpreadEvents() {
		return s.layout.EventPartition(m.Edge.Item, m.Event)
	}
	return s.partition(m.Edge)
}

// markedPartition returns the byte that identifies a record's partition in a version token. For a view or share, the byte
// also encodes the stripe, which depends on the event id and cannot be derived from e.
func (s *Service) markedPartition(e likes.Edge, partition int) int {
	return (s.partition(e) + s.layout.StripeOf(partition) - s.layout.StripeOf(s.partition(e))) & 0xff
}

// partitionMarked is the inverse of markedPartition. For a byte that does not fit the edge, it returns
// the edge's own partition and false.
func (s *Service) partitionMarked(e likes.Edge, mark byte) (int, bool) {
	stripe := (int(mark) - s.partition(e)) & 0xff
	if e.Counter.IsTally() && stripe < s.Stripes {
		return s.layout.At(e.Item, stripe), true
	}
	return s.partition(e), stripe == 0
}

// makeDurable stores operations in the log, or else in the spool. An operation may end up in both, which is safe
// because both copies have the same clock.
func (s *Service) makeDurable(ctx context.Context, c *call, out []likes.Result) {
	for i := range c.ops {
		c.ops[i].record = s.recordOf(&c.ops[i].Mutation, c.ops[i].first, c.ops[i].mayRepeat())
	}

	tries := s.timing.tries
	if s.own.Spool == nil {
		tries = s.timing.lastTries
	}
	s.persist(ctx, c, tries)

	// Fail the operations that are not in the log and cannot be spooled, and spool the rest.
	c.refuse(func(o *operation) error {
		switch {
		case o.offset >= 0:
			return nil
		case o.err != nil && !o.sent && (errors.Is(o.err, likes.ErrOverloaded) || errors.Is(o.err, likes.ErrInvalid)):
			return o.err
		case s.own.Spool != nil && ctx.Err() == nil:
			return nil
		case o.sent:
			return likes.Errorf(likes.ErrUncertain, "the log did not confirm the operation; retrying is safe: %w", o.err)
		default:
			return likes.Errorf(likes.ErrUnavailable, "the log has not taken the operation: %w", o.err)
		}
	}, out)
	s.spool(ctx, c, out)
}

// persist appends operations and briefly retries failures, in case the log is electing a leader.
func (s *Service) persist(ctx context.Context, c *call, tries int) {
	if s.own.Spool != nil {
		if until, ok := ctx.Deadline(); ok { // leave time for the spool
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, until.Add(-min(s.timing.spoolReserve, time.Until(until)/2)))
			defer cancel()
		}
	}

	pause := s.timing.retryFrom
	for n := 0; s.LogBreaker.Up(); n++ {
		left := s.append(ctx, c)
		if left == 0 || n+1 >= tries || ctx.Err() != nil {
			return
		}
		if retry.Sleep(ctx, pause-rand.N(pause/2+1)) != nil {
			return
		}
		pause *= 2
	}

	for i := range c.ops {
		if o := &c.ops[i]; o.offset < 0 && o.err == nil {
			o.err = likes.Errorf(likes.ErrUnavailable, "the log is down")
		}
	}
}

// append appends the operations that are not logged yet, and returns the number that failed.
func (s *Service) append(ctx context.Context, c *call) (left int) {
	c.records, c.lanes = c.records[:0], c.lanes[:0]
	for i := range c.ops {
		if o := &c.ops[i]; o.offset < 0 {
			c.records = append(c.records, o.record)
			c.lanes = append(c.lanes, s.appendLane(o.record.partition))
		}
	}
	c.places = size(c.places, len(c.records))
	s.appends.Do(ctx, c.records, c.lanes, c.places)

	n := 0
	for i := range c.ops {
		o := &c.ops[i]
		if o.offset >= 0 {
			continue
		}
		a := c.places[n]
		n++
		o.err = a.Err
		if o.err == nil {
			o.err = a.Res.err
		}
		if o.err == nil {
			o.offset = a.Res.offset
			continue
		}
		o.sent = o.sent || errors.Is(o.err, likes.ErrUncertain)
		left++
	}
	return left
}

// appendLane gives each broker a lane, so that a slow broker delays only its own partitions.
func (s *Service) appendLane(partition int) int {
	if log, ok := s.Log.(interface{ Leader(partition int) int }); ok {
		return max(log.Leader(partition), 0) % s.appendLanes
	}
	return 0
}

// flush appends a batch of records to their partitions. It gives them a timestamp that is certainly in the past.
// Readers can therefore assume that everything acknowledged before that time comes earlier in the log.
func (s *Service) flush(ctx context.Context, _ int, rs []record, out []place) error {
	began := time.Now()
	stamp := time.UnixMicro(s.passed())

	// Group the records by partition.
	var at [shard.MaxPartitions]int16 // each partition's index in parts, plus 1
	parts := make([]store.Part, 0, min(len(rs), s.parts))
	for i := range rs {
		p := rs[i].partition
		if at[p] == 0 {
			parts = append(parts, store.Part{Partition: p})
			at[p] = int16(len(parts)) //nolint:gosec // a log has at most 4096 partitions
		}
		part := &parts[at[p]-1]
		out[i].offset = int64(len(part.Records)) // relative for now; part.First is added after the append
		part.Records = append(part.Records, store.Record{Time: stamp, Key: rs[i].key, Value: rs[i].value})
	}

	// The circuit breaker sees a failure only if every partition fails.
	attempted := false
	err := s.LogBreaker.Do(ctx, func(ctx context.Context) error {
		attempted = true
		s.Log.Append(ctx, parts)
		var failed error
		for i := range parts {
			if parts[i].Err == nil {
				return nil
			}
			failed = parts[i].Err
		}
		return failed
	})
	if s.hooks.Flushed != nil {
		s.hooks.Flushed(Appends, len(rs), time.Since(began), err)
	}
	if !attempted {
		return err
	}

	// Give each record the result of its partition.
	var rejected []int
	for i := range rs {
		part := &parts[at[rs[i].partition]-1]
		out[i] = place{offset: part.First + out[i].offset, err: part.Err}
		if errors.Is(part.Err, likes.ErrInvalid) && len(part.Records) > 1 {
			rejected = append(rejected, i)
		}
	}
	s.retryInHalves(ctx, rs, rejected, out)
	return nil
}

// retryInHalves appends the rejected records again in two halves, since the batch may just have been too large.
func (s *Service) retryInHalves(ctx context.Context, rs []record, rejected []int, out []place) {
	for half := range slices.Chunk(rejected, max((len(rejected)+1)/2, 1)) {
		some := make([]record, len(half))
		for n, i := range half {
			some[n] = rs[i]
		}

		places := make([]place, len(half))
		err := s.flush(ctx, 0, some, places)
		for n, i := range half {
			out[i] = places[n]
			if err != nil {
				out[i] = place{err: err}
			}
		}
	}
}
