// Package deadletter stores log records that could not be applied, because they are malformed or come
// from a newer likectl. These dead letters stay in a separate log until an operator replays them, that
// is, sends them back to the main log.
//
// A dead letter has the key and value of the original record. Its headers give the record's topic, partition, offset
// and time, and the reason for the failure. The letter's own timestamp is the time of the failure. With the original
// timestamp, the log's retention policy could delete the letter at once.
//
// The dead-letter log is append-only, so a replayed letter cannot be deleted. Instead, [Replay] appends a replay
// marker: a record with the letter's fingerprint, which is a hash of the original position and content. The position
// alone would not identify a letter, because a truncated log reuses offsets. Fingerprints also reveal duplicate
// letters, which arise if an aggregator crashes before it commits its offset.
//
// Views, shares and other tally events are deduplicated by id, but the ids are kept only for a limited time. If an
// event was already counted and is replayed after that time, it is counted again.
package deadletter

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"likectl/pkg/store"
)

// Letter is a dead-lettered record.
type Letter struct {
	// Topic, Partition and Offset give the record's original position. If another program wrote the letter without
	// them, Topic is empty and the numbers are -1.
	Topic     string
	Partition int
	Offset    int64
	// Reason explains why the record could not be applied.
	Reason string
	// Time is the original record's timestamp, with millisecond precision.
	Time time.Time
	// Key and Value are copied from the original record. They are truncated if they are too long; see Cut.
	Key, Value []byte

	// Cut is the number of bytes truncated from key and value. The original log has the full record until it expires.
	Cut int
	// SetAside is the time when the record was dead-lettered. If it is zero, [Append] sets it to the current time.
	SetAside time.Time
	// Place is the position in the dead-letter log. [Append] ignores it.
	Place Place
}

// Place is a position in the dead-letter log.
type Place struct {
	Partition int
	Offset    int64
}

// String returns the record's original position or, if that is unknown, its dead-letter position.
func (l *Letter) String() string {
	if l.Topic == "" {
		return fmt.Sprintf("dead letter %d:%d", l.Place.Partition, l.Place.Offset)
	}
	return fmt.Sprintf("%s %d:%d", l.Topic, l.Partition, l.Offset)
}

// Of returns a dead letter for a record that cannot be applied.
func Of(topic string, partition int, r store.Record, reason error) Letter {
	return Letter{Topic: topic, Partition: partition, Offset: r.Offset, Reason: reason.Error(), Time: r.Time, Key: r.Key, Value: r.Value}
}

// Names of the record headers in the dead-letter log.
const (
	hTopic     = "topic"
	hPartition = "partition"
	hOffset    = "offset"
	hReason    = "reason"
	hTime      = "time"
	hCut       = "cut"
	hReplayed  = "replayed" // set only on a marker record, which says that a letter was sent back to the main log
)

// Size limits for the parts of a dead letter, in bytes. A valid event has about 300
// bytes. Without these limits, adding headers to a very large record could make it too
// large for the dead-letter topic. The record would then block its partition forever.
const (
	maxKey    = 1 << 10
	maxValue  = 64 << 10
	maxReason = 1 << 10
)

// Append writes each letter to the dead-letter partition that corresponds to its source partition. If Append
// fails, some letters may have been written. Retrying is safe, because [List] and [Replay] skip duplicates.
func Append(ctx context.Context, log store.Log, letters []Letter) error {
	var b batch
	for i := range letters {
		l := &letters[i]
		if l.SetAside.IsZero() {
			l.SetAside = time.Now()
		}
		r := l.record()
		if b.full(&r) {
			if err := b.append(ctx, log); err != nil {
				return fmt.Errorf("write dead letters: %w", err)
			}
		}
		b.add(max(l.Partition, 0)%log.Partitions(), r)
	}
	if err := b.append(ctx, log); err != nil {
		return fmt.Errorf("write dead letters: %w", err)
	}
	return nil
}

func (l *Letter) record() store.Record {
	key, value := l.Key[:min(len(l.Key), maxKey)], l.Value[:min(len(l.Value), maxValue)]
	h := map[string]string{
		hTopic: l.Topic, hPartition: strconv.Itoa(l.Partition), hOffset: strconv.FormatInt(l.Offset, 10),
		hReason: clip(l.Reason), hTime: l.Time.UTC().Format(timeFormat),
	}
	if cut := l.Cut + len(l.Key) - len(key) + len(l.Value) - len(value); cut > 0 {
		h[hCut] = strconv.Itoa(cut)
	}
	return store.Record{Time: l.SetAside, Key: key, Value: value, Headers: h}
}

const timeFormat = "2006-01-02T15:04:05.000Z07:00"

// clip shortens a reason to about maxReason bytes without splitting a character. A
// reason can be long because it may quote the record.
func clip(s string) string {
	if len(s) <= maxReason {
		return s
	}
	n := maxReason
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "…"
}

// letterOf decodes a dead-letter record. Key and Value alias the record's memory.
func letterOf(partition int, r *store.Record) Letter {
	l := Letter{Key: r.Key, Value: r.Value, SetAside: r.Time, Time: r.Time, Place: Place{partition, r.Offset}, Reason: r.Headers[hReason]}
	var errs [2]error
	l.Topic = r.Headers[hTopic]
	l.Partition, errs[0] = strconv.Atoi(r.Headers[hPartition])
	l.Offset, errs[1] = strconv.ParseInt(r.Headers[hOffset], 10, 64)
	if l.Topic == "" || errors.Join(errs[:]...) != nil || l.Partition < 0 || l.Offset < 0 {
		l.Topic, l.Partition, l.Offset = "", -1, -1
		l.Reason = strings.TrimSuffix("it does not say where it is from: "+l.Reason, ": ")
	}
	if t, err := time.Parse(time.RFC3339, r.Headers[hTime]); err == nil {
		l.Time = t.UTC()
	}
	if n, err := strconv.Atoi(r.Headers[hCut]); err == nil && n > 0 {
		l.Cut = n
	}
	return l
}

// fingerprint identifies a dead letter by its original position and content.
type fingerprint [16]byte

func (l *Letter) fingerprint() (f fingerprint) {
	b := binary.BigEndian.AppendUint64(nil, uint64(l.Partition)) //nolint:gosec // only hashed, so wraparound is harmless
	b = binary.BigEndian.AppendUint64(b, uint64(l.Offset))       //nolint:gosec // only hashed
	if l.Topic == "" {
		b = binary.BigEndian.AppendUint64(b, uint64(l.Place.Partition)) //nolint:gosec // only hashed
		b = binary.BigEndian.AppendUint64(b, uint64(l.Place.Offset))    //nolint:gosec // only hashed
	}
	for _, part := range [...][]byte{[]byte(l.Topic), l.Key, l.Value} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(b)
	copy(f[:], sum[:])
	return f
}

// markOf reports whether r is a valid marker, which says that a letter was sent back to the main log. If so, it also
// returns that letter's fingerprint.
func markOf(r *store.Record) (f fingerprint, is bool) {
	text, is := r.Headers[hReplayed]
	if !is {
		return f, false
	}
	n, err := hex.Decode(f[:], []byte(text[:min(len(text), 2*len(f))]))
	return f, err == nil && n == len(f)
}

// mark returns a marker record, which says that the letter with this fingerprint was sent back to the main log.
func (f fingerprint) mark(at time.Time) store.Record {
	return store.Record{Time: at, Headers: map[string]string{hReplayed: hex.EncodeToString(f[:])}}
}

// clone returns a deep copy.
func (l *Letter) clone() Letter {
	c := *l
	c.Key, c.Value = bytes.Clone(l.Key), bytes.Clone(l.Value)
	return c
}
