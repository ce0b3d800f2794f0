package fromlog

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
)

// op is a decoded log record.
type op struct {
	likes.Mutation
	offset int64
	at     time.Time
}

// read reads the offsets [from, to) and groups the records by database. It keeps
// only the records that their database had already applied when the scan began.
func (p *pass) read(ctx context.Context, from, to int64) error {
	for c := range p.ops {
		p.ops[c] = p.ops[c][:0]
	}
	for at := from; at < to; {
		next, err := p.follow(ctx, at, to)
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) && gone.From < gone.First {
			next, err = min(gone.First, to), nil
			p.add(func(sum *Summary) { sum.Expired += next - max(gone.From, at) })
		}
		if err != nil {
			return err
		}
		at = next
	}
	return nil
}

// maxEmptyReads is how many reads in a row may return no records before the remaining offsets are treated
// as a gap. Mirrored topics have such gaps, because Kafka's transaction markers occupy offsets.
const maxEmptyReads = 4

// nextRecords reads the next records of a partition, which is known to reach the given offset. If there are no records
// and Kafka reports an earlier end, it returns ErrUnavailable so that the caller retries. A new partition leader can
// report such an outdated end. The missing offsets must not be mistaken for a gap.
func nextRecords(ctx context.Context, r store.LogReader, to int64) ([]store.Record, error) {
	rs, end, err := r.Next(ctx)
	if err == nil && len(rs) == 0 && end < to {
		err = likes.Errorf(likes.ErrUnavailable, "the partition ends at offset %d, and had reached %d", end, to)
	}
	return rs, err
}

// follow opens a log reader and collects the records at offsets [at, to). It
// returns the offset that it reached, even after an error.
func (p *pass) follow(ctx context.Context, at, to int64) (int64, error) {
	r, err := p.open(ctx, at)
	if err != nil {
		return at, err
	}
	defer func() { _ = r.Close() }() // read-only, so a close error loses nothing

	for emptyReads := 0; at < to; {
		var rs []store.Record
		err := retry.Do(ctx, func() (err error) {
			rs, err = nextRecords(ctx, r, to)
			return err
		})
		if err != nil {
			return at, err
		}
		emptyReads++
		if len(rs) == 0 && emptyReads == maxEmptyReads {
			p.add(func(sum *Summary) { sum.Gaps += to - at })
			return to, nil
		}

		n := 0
		for n < len(rs) && rs[n].Offset < to {
			p.take(&rs[n])
			n++
		}
		if len(rs) > 0 {
			emptyReads = 0
			last := min(rs[len(rs)-1].Offset+1, to)
			p.add(func(sum *Summary) {
				sum.Records += int64(n)
				sum.Gaps += last - at - int64(n)
			})
			at = last
		}

		if err := p.throttle(ctx, n); err != nil {
			return at, err
		}
	}
	return to, nil
}

func (p *pass) open(ctx context.Context, at int64) (r store.LogReader, err error) {
	err = retry.Do(ctx, func() (err error) { r, err = p.Log.Read(ctx, p.partition, at); return err })
	return r, err
}

// take decodes a record. It adds the record to p.ops if the item's database had
// applied it before the scan began.
func (p *pass) take(r *store.Record) {
	if next := r.Headers[continuedHeader]; next != "" {
		p.add(func(sum *Summary) { sum.ContinuedIn = next })
		return
	}
	item, err := logrecord.ParseKey(r.Key)
	var m likes.Mutation
	if err == nil {
		m, err = logrecord.ParseIn(p.layout(p.Log.Partitions()), item, r.Value, p.partition)
	}
	if err != nil {
		p.add(func(sum *Summary) { sum.Unreadable++ })
		return
	}
	if c := p.Slots.Database(item); r.Offset < p.next[c] {
		p.ops[c] = append(p.ops[c], op{m, r.Offset, r.Time})
	}
}
