package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// reader reads one partition.
type reader struct {
	log       *Log
	partition int
	next      int64
	high      int64        // the high watermark of the last fetch
	batch     bytes.Buffer // the batch being decoded
	text      []byte       // keys and values of the records in rs, concatenated
	ends      []int        // end offset of each key and value in text
	rs        []store.Record
	reserved  int // its share of the log's budget

	writers map[string]time.Time // nil except in [Log.Writers]
}

// Read implements [store.Log].
func (l *Log) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	if partition < 0 || partition >= l.cfg.Partitions || from < 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "read partition %d of %s from offset %d: there are partitions 0 to %d", partition, &l.cfg, from, l.cfg.Partitions-1)
	}
	r := &reader{log: l, partition: partition, next: from}
	return r, r.checkBounds(ctx)
}

// checkBounds returns an OutOfLogError if the next offset is outside the log.
func (r *reader) checkBounds(ctx context.Context) error {
	bounds, err := r.log.Bounds(ctx)
	if err != nil {
		return err
	}
	b := bounds[r.partition]
	r.high = b.End
	if r.next < b.First || r.next > b.End {
		return &store.OutOfLogError{Partition: r.partition, From: r.next, LogBounds: b}
	}
	return nil
}

// Position implements [store.PositionedReader].
func (r *reader) Position() int64 { return r.next }

// Close implements [store.LogReader].
func (r *reader) Close() error {
	r.release()
	return nil
}

// release ends the life of the last records. It frees buffers that a backlog has made much larger than they need to be.
func (r *reader) release() {
	r.log.budget.release(r.reserved)
	r.reserved = 0
	if cap(r.text) > max(keptBuffer, 4*len(r.text)) {
		r.rs, r.text, r.ends = nil, nil, nil
		r.batch = bytes.Buffer{}
	}
	r.rs, r.text, r.ends = r.rs[:0], r.text[:0], r.ends[:0]
}

// Next implements [store.LogReader].
func (r *reader) Next(ctx context.Context) ([]store.Record, int64, error) {
	if err := ctx.Err(); err != nil { // the driver may ignore a cancelled context
		return nil, 0, r.log.readErr("read", err)
	}

	r.release()
	var err error
	if r.next >= r.high {
		err = r.decodeFetched(r.log.poll(ctx, position{r.partition, r.next}))
	}

	// If the partition has unread records and none were received above, send a fetch for this partition alone. Either the
	// reader is lagging, or other partitions used up the size limit of the shared fetch. Repeat while the response holds
	// only transaction markers, because callers take an empty result to mean that the reader has caught up.
	for from := int64(-1); err == nil && len(r.rs) == 0 && from < r.next && r.next < r.high; {
		from = r.next
		if r.reserved == 0 {
			r.reserved = r.log.budget.take(r.log.cfg.MaxFetch)
		}
		f := r.log.fetchUpTo(ctx, []position{{r.partition, from}}, r.reserved, idle)[0]
		err = r.decodeFetched(f)
		stuck := err == nil && r.next == from
		if stuck && len(f.batches) > 0 {
			err = fmt.Errorf("the batch at offset %d of partition %d is damaged", from, r.partition)
		} else if stuck && from < r.high {
			err = fmt.Errorf("the broker sent nothing from offset %d of partition %d, which ends at %d", from, r.partition, r.high)
		}
	}

	if errors.Is(err, driver.OffsetOutOfRange) {
		if err := r.checkBounds(ctx); err != nil {
			return nil, 0, err
		}
		return nil, 0, r.log.readErr("read", err) // the offset is in range again
	}
	if err != nil {
		if stale(err) && ctx.Err() == nil {
			r.log.tryRefresh(ctx)
		}
		return nil, 0, r.log.readErr("read", err)
	}
	return r.rs, max(r.high, r.next), nil // the broker may report a watermark below the records that it sent
}

// These constants are byte positions in a record batch (Kafka documentation, "Message Format"). The first batchHead bytes
// hold the batch's base offset and its length field. The length field counts only the bytes that follow it.
const lengthAt, batchHead, magicAt, lastDeltaAt = 8, 12, 16, 23

// decodeFetched decodes the fetched batches into r.rs. It leaves a truncated last batch for the next fetch. It stops at a
// corrupt batch, but returns the error only if there are no earlier records to deliver.
func (r *reader) decodeFetched(f fetched) error {
	if f.err != nil {
		return f.err
	}
	r.high = f.high
	for rest := f.batches; len(rest) >= batchHead; {
		size := batchHead + int64(binary.BigEndian.Uint32(rest[lengthAt:]))
		if size > int64(len(rest)) {
			break
		}
		if err := r.decode(rest[:size]); err != nil {
			if len(r.rs) == 0 {
				return err
			}
			break
		}
		rest = rest[size:]
	}
	for i := range r.rs { // r.text no longer grows, so slices of it stay valid
		r.rs[i].Key = r.text[r.end(2*i):r.end(2*i+1):r.end(2*i+1)]
		r.rs[i].Value = r.text[r.end(2*i+1):r.end(2*i+2):r.end(2*i+2)]
	}
	return nil
}

// decode decodes one batch and appends its records to r.rs. It copies the keys and values, so that the driver can reuse
// its buffers for the next batch.
func (r *reader) decode(batch []byte) error {
	r.batch.Reset()
	r.batch.Write(binary.BigEndian.AppendUint32(r.batch.AvailableBuffer(), uint32(len(batch)))) //nolint:gosec // the batch comes from a response whose length fits in 32 bits
	r.batch.Write(batch)
	var set protocol.RecordSet
	if _, err := set.ReadFrom(&r.batch); err != nil || set.Records == nil {
		return err
	}

	for {
		rec, err := set.Records.ReadRecord()
		if errors.Is(err, io.EOF) {
			r.advancePast(batch)
			return nil
		}
		if err != nil {
			return err
		}

		if err := errors.Join(r.copy(rec.Key), r.copy(rec.Value)); err != nil {
			return err
		}
		if r.writers != nil {
			r.addWriter(rec)
		}
		if rec.Offset < r.next { // a batch is sent whole, so it may begin before the requested offset
			kept := len(r.ends) - 2 // drop the record's key and value
			r.text = r.text[:r.end(kept)]
			r.ends = r.ends[:kept]
			continue
		}
		r.rs = append(r.rs, store.Record{Offset: rec.Offset, Time: rec.Time.UTC(), Headers: headers(rec.Headers)})
		r.next = rec.Offset + 1
	}
}

// advancePast advances past a decoded batch. Otherwise a batch without records, such
// as a mirroring tool's transaction marker, would be fetched forever.
func (r *reader) advancePast(batch []byte) {
	if len(batch) >= lastDeltaAt+4 && batch[magicAt] == 2 { // older formats have no empty batches
		last := binary.BigEndian.Uint64(batch) + uint64(binary.BigEndian.Uint32(batch[lastDeltaAt:]))
		r.next = max(r.next, int64(last)+1) //nolint:gosec // Kafka's offsets have 63 bits
	}
}

// end returns the index in r.text at which the n-th key or value ends, counting from 1.
func (r *reader) end(n int) int {
	if n == 0 {
		return 0
	}
	return r.ends[n-1]
}

func (r *reader) copy(b protocol.Bytes) error {
	if b != nil {
		n := len(r.text)
		r.text = append(r.text, make([]byte, b.Len())...)
		if _, err := io.ReadFull(b, r.text[n:]); err != nil {
			return errors.Join(err, b.Close())
		}
		if err := b.Close(); err != nil {
			return err
		}
	}
	r.ends = append(r.ends, len(r.text))
	return nil
}

func headers(hs []protocol.Header) map[string]string {
	if len(hs) > 0 && hs[0].Key == storeHeader {
		hs = hs[1:]
	}
	if len(hs) == 0 {
		return nil
	}
	m := make(map[string]string, len(hs))
	for _, h := range hs {
		m[h.Key] = string(h.Value)
	}
	return m
}
