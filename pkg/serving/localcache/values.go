package localcache

import (
	"encoding/binary"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// In the log of changes, a key may be followed by its new value: varints, cut into the type and id of keys whose counter
// is 0. An earlier release takes those for counts that it does not have, and invalidates the key before them.
const valueBytes = 2 + 8

// Change is a changed count, for [Announcement].
type Change struct {
	store.Key
	Value store.CacheValue
	// Read is a time on the service's clock before the value was written or read. If it is zero, the key is announced alone.
	Read time.Time
}

func (c Change) alone() bool { return c.Read.IsZero() }

// replaces reports whether c must be announced instead of another change of the same count.
func (c Change) replaces(other Change) bool {
	if c.alone() {
		return true
	}
	return !other.alone() && other.Value.Before(c.Value)
}

// Announcement returns the argument of [ChangeLog.Announce] for the changes. It reorders them.
//
//nolint:gosec // the conversions preserve all bits
func Announcement(changes []Change) (keys []store.Key) {
	slices.SortFunc(changes, func(a, b Change) int { return a.Compare(b.Key) })
	for i := 0; i < len(changes); {
		c := changes[i]
		for i++; i < len(changes) && changes[i].Key == c.Key; i++ {
			if changes[i].replaces(c) {
				c = changes[i]
			}
		}
		keys = append(keys, c.Key)
		if c.alone() {
			continue
		}
		var space [5 * valueBytes]byte
		b := space[:0]
		for _, n := range [...]int64{int64(c.Value.Epoch), c.Value.Version, c.Value.N, c.Read.Unix()} {
			b = binary.AppendVarint(b, n)
		}
		for at := 0; at < len(b); at += valueBytes {
			keys = append(keys, store.Key{Item: likes.Item{
				Type: likes.ItemType(binary.BigEndian.Uint16(space[at:])), ID: likes.ItemID(binary.BigEndian.Uint64(space[at+2:])),
			}})
		}
	}
	return keys
}

// nextChange decodes the first change of a part of the log, and returns the rest.
//
//nolint:gosec // the conversions preserve all bits
func nextChange(keys []store.Key) (c Change, rest []store.Key) {
	b := make([]byte, 0, 5*valueBytes)
	for c.Key, rest = keys[0], keys[1:]; len(rest) > 0 && rest[0].Counter == 0; rest = rest[1:] {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(b, uint16(rest[0].Item.Type)), uint64(rest[0].Item.ID))
	}
	var fields [4]int64
	for i := range fields {
		n, size := binary.Varint(b)
		if size <= 0 {
			return c, rest
		}
		fields[i], b = n, b[size:]
	}
	c.Value = store.CacheValue{Epoch: likes.Epoch(fields[0]), Version: fields[1], N: fields[2]}
	c.Read = time.Unix(fields[3], 0)
	return c, rest
}

// clockError is more than the clocks of two instances differ.
const clockError = time.Second

// UseValues makes [Counts.Poll] apply the announced values. It needs the service's clock, and must be called before the first poll.
func (c *Counts) UseValues(now func() time.Time) { c.clock = now }

// report applies one change that a poll has found. The service's clock was read at now, or later.
func (c *Counts) report(w *watch, change Change, now time.Duration, clock time.Time) {
	p, bit := c.lockCount(change.Key)
	defer p.Unlock()
	last := c.reports(&p)
	last.any = max(last.any, now)
	if change.alone() {
		last.alone = last.any
	}
	slot := p.Peek()
	if slot == nil {
		return
	}
	r := &slot.Value.Counts
	began := now - clock.Sub(change.Read) - clockError
	old, ordered := w.ordered(r, bit, last, change.Value, began)
	if change.alone() || clock.IsZero() || !ordered {
		r.Unchanged &^= 1 << bit
		return
	}
	if old.Before(change.Value) {
		v := Count{CacheValue: change.Value, AsOf: w.lastAge(change.Item, r, bit).AsOf}
		cached := c.recent.put(change.Key, v, time.Time{}, false)
		storeCount(r, bit, change.Value, cached == v)
	}
}
