package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Filter selects dead letters. The zero value selects all of them.
type Filter struct {
	// Topic, Partitions and Offsets are compared with the position of the original
	// record. An empty field matches every letter.
	Topic      string
	Partitions []int
	Offsets    []int64
	// Reason selects the letters whose reason contains this text.
	Reason string
	// Since (inclusive) and Until (exclusive) select letters by when they were
	// dead-lettered. A zero time means no bound.
	Since, Until time.Time
}

func (f *Filter) matches(l *Letter) bool {
	return (f.Topic == "" || f.Topic == l.Topic) &&
		(len(f.Partitions) == 0 || slices.Contains(f.Partitions, l.Partition)) &&
		(len(f.Offsets) == 0 || slices.Contains(f.Offsets, l.Offset)) &&
		strings.Contains(l.Reason, f.Reason) &&
		!l.SetAside.Before(f.Since) && (f.Until.IsZero() || l.SetAside.Before(f.Until))
}

// Cursor is a position in the results of [List]. Letters are ordered by when they were dead-lettered, and
// then by their partition and offset in the dead-letter log. The zero Cursor is the start of the list.
type Cursor struct {
	millis int64
	Place
}

// Cursor returns a cursor that continues the list after this letter.
func (l *Letter) Cursor() Cursor { return Cursor{l.SetAside.UnixMilli(), l.Place} }

func (c Cursor) compare(d Cursor) int {
	return cmp.Or(cmp.Compare(c.millis, d.millis), cmp.Compare(c.Partition, d.Partition), cmp.Compare(c.Offset, d.Offset))
}

// String formats the cursor for ParseCursor: Unix milliseconds, partition and offset.
func (c Cursor) String() string { return fmt.Sprintf("%d-%d-%d", c.millis, c.Partition, c.Offset) }

// ParseCursor parses the output of [Cursor.String]. It returns ErrInvalid for malformed input.
func ParseCursor(s string) (c Cursor, err error) {
	var n [3]int64
	parts := strings.Split(s, "-")
	for i := range parts {
		if i < len(n) && err == nil {
			n[i], err = strconv.ParseInt(parts[i], 10, 64)
		}
	}
	if err != nil || len(parts) != len(n) || n[1] > 1<<31-1 {
		return Cursor{}, likes.Errorf(likes.ErrInvalid, "%.60q is not a list position; use one that the list printed", s)
	}
	return Cursor{n[0], Place{int(n[1]), n[2]}}, nil
}

// List returns a page of the dead letters that match the filter and have not been replayed, oldest first
// and without duplicates. The page starts after the cursor. List also reports whether more letters follow.
//
// It reads the whole log. Besides the result, it buffers up to 16 MB of the
// current partition and about 50 bytes per letter.
func List(ctx context.Context, log store.Log, f Filter, after Cursor, limit int) (letters []Letter, more bool, err error) {
	if limit < 1 {
		return nil, false, likes.Errorf(likes.ErrInvalid, "a list of %d dead letters, want at least 1", limit)
	}

	var last *Cursor // last letter of the page once it is full; later letters can be skipped
	shrink := func() {
		slices.SortFunc(letters, func(a, b Letter) int { return a.Cursor().compare(b.Cursor()) })
		if len(letters) > limit {
			more = true
			letters = slices.Delete(letters, limit, len(letters))
		}
		if len(letters) == limit {
			c := letters[limit-1].Cursor()
			last = &c
		}
	}

	err = forEachPending(ctx, log, func(l *Letter, _ fingerprint) error {
		at := l.Cursor()
		switch {
		case !f.matches(l) || at.compare(after) <= 0:
			return nil
		case last != nil && at.compare(*last) > 0: // shrink has already set more = true
			return nil
		}
		letters = append(letters, l.clone())
		if len(letters) >= 2*limit {
			shrink()
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}

	shrink()
	return letters, more, nil
}

// maxHeld is the maximum total size, in bytes, of the letters that are buffered during the scan of a partition. It is
// enough for about 30,000 letters.
const maxHeld = 16 << 20

// forEachPending calls fn once for each letter that has not been replayed. It reads one
// partition after another, up to the log's current end. fn must not retain the letter.
//
// [Replay] marks a letter as done by appending a marker record to the same partition. A letter's state is thus known
// only at the end of the partition, and letters are buffered until then. Letters that do not fit in maxHeld bytes are
// read again in a second pass.
func forEachPending(ctx context.Context, log store.Log, fn func(*Letter, fingerprint) error) error {
	bounds, err := log.Bounds(ctx)
	if err != nil {
		return err
	}
	for p, b := range bounds {
		var held []Letter
		seen, bytes, rest := map[fingerprint]bool{}, 0, b
		err := walk(ctx, log, p, b, func(r *store.Record) error {
			if f, is := markOf(r); is {
				seen[f] = true
			}
			if bytes >= maxHeld {
				return nil
			}
			if rest.First = r.Offset + 1; isLetter(r) {
				l := letterOf(p, r)
				held, bytes = append(held, l.clone()), bytes+size(r)
			}
			return nil
		})
		if err != nil {
			return err
		}
		once := func(l *Letter) error {
			f := l.fingerprint()
			if seen[f] {
				return nil
			}
			seen[f] = true
			return fn(l, f)
		}
		for i := range held {
			if err := once(&held[i]); err != nil {
				return err
			}
		}
		if bytes < maxHeld {
			continue
		}
		held = nil
		err = walk(ctx, log, p, rest, func(r *store.Record) error {
			if !isLetter(r) {
				return nil
			}
			l := letterOf(p, r)
			return once(&l)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isLetter reports whether a record is a dead letter. It returns false for the marker records that [Replay] adds to the
// same log, even if they are malformed.
func isLetter(r *store.Record) bool {
	_, mark := r.Headers[hReplayed]
	return !mark
}

// walk calls fn for each record within the bounds, skipping any that expire
// meanwhile.
func walk(ctx context.Context, log store.Log, partition int, b store.LogBounds, fn func(*store.Record) error) error {
	for next := b.First; next < b.End; {
		err := walkFrom(ctx, log, partition, &next, b.End, fn)
		var out *store.OutOfLogError
		switch {
		case errors.As(err, &out) && out.From < out.First:
			next = out.First
		case err != nil:
			return fmt.Errorf("read dead letters: %w", err)
		}
	}
	return nil
}

func walkFrom(ctx context.Context, log store.Log, partition int, next *int64, end int64, fn func(*store.Record) error) (err error) {
	r, err := log.Read(ctx, partition, *next)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for empty := 0; *next < end; {
		rs, _, err := r.Next(ctx)
		if err != nil {
			return err
		}
		if len(rs) > 0 {
			empty = 0
		} else if empty++; empty == maxEmpty {
			return likes.Errorf(likes.ErrUnavailable, "partition %d ends at offset %d, and nothing comes from %d on", partition, end, *next)
		}
		for i := range rs {
			if rs[i].Offset >= end {
				*next = end
				return nil
			}
			if err := fn(&rs[i]); err != nil {
				return err
			}
			*next = rs[i].Offset + 1
		}
	}
	return nil
}

// maxEmpty is how many reads in a row may return no records before the scan of a partition fails.
const maxEmpty = 5
