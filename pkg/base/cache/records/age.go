package records

import (
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// A record's age is the time since all its parts were last loaded together. By default, it passes three limits:
//
//	2m50s  RenewAt         If a request has used the record since the load, it is reloaded in the background.
//	4m     expireAt        The record has expired. The next request for the item reloads it.
//	5m     journal.MaxAge  By now, each part has also reached its own expiry.
//
// [Table.SetMaxAge] postpones all three limits by the same time, the table's extension.
const (
	// RenewAt is the age from which a record that is in use is renewed. It leaves one [Sweep] to find the record before it
	// expires, and ten seconds to reload it.
	RenewAt = expireAt - Sweep - 10*time.Second
	// expireAt is the age at which a record expires as a whole. No part reaches its [journal.Expiry] sooner.
	expireAt = journal.MaxAge - time.Minute

	// Sweep is the time in which the caller of [Table.Renewable] must visit all shards.
	Sweep = time.Minute
	// LongAge replaces [journal.MaxAge] for records while no change can bypass the journal unnoticed.
	LongAge = time.Hour
)

// SetMaxAge sets the maximum age of a record, which is [journal.MaxAge] at first. Renewal and expiry move with it.
func (t *Table) SetMaxAge(age time.Duration) { t.extended.Store(int64(age - journal.MaxAge)) }

// MaxAge returns the maximum age of a record.
func (t *Table) MaxAge() time.Duration { return journal.MaxAge + t.extension() }

// Expiry returns the time at which one part of a record expires, given the time at which it was read. It is
// [journal.Expiry] plus the table's extension.
func (t *Table) Expiry(read time.Duration) time.Duration { return journal.Expiry(read) + t.extension() }

// extension returns the time by which the maximum age exceeds [journal.MaxAge].
func (t *Table) extension() time.Duration { return time.Duration(t.extended.Load()) }

// usedBit is the top bit of Record.loaded. It is set if a request has used the record since the load. The other bits
// hold the time of the load, as returned by [Table.secondOf].
const usedBit = 1 << 31

// Loaded reports whether the record was ever loaded as a whole. Otherwise it has no age.
func (r *Record) Loaded() bool { return r.loaded != 0 }

func (r *Record) used() bool           { return r.loaded&usedBit != 0 }
func (r *Record) loadedSecond() uint32 { return r.loaded &^ usedBit }

// secondOf converts a time to whole seconds since the table was created. It counts from 1, because 0 means "never loaded".
func (t *Table) secondOf(at time.Time) uint32 {
	return uint32(at.Sub(t.origin)/time.Second) + 1 //nolint:gosec // 31 bits last 68 years
}

// age returns the time since a record was loaded, in whole seconds.
func (t *Table) age(r *Record, now time.Time) time.Duration {
	seconds := int64(t.secondOf(now)) - int64(r.loadedSecond())
	return time.Duration(seconds) * time.Second
}

// Loaded records that all parts of an item's record were loaded at the given time. The record's age starts again, and
// it counts as unused. If the item has no record, Loaded does nothing.
func (t *Table) Loaded(item likes.Item, at time.Time) {
	place := t.Lock(item, 0)
	defer place.Unlock()
	if slot := place.Peek(); slot != nil {
		slot.Value.loaded = t.secondOf(at)
	}
}

// markUsed marks a record as used by the page's request, so that it will be renewed. A use in the second of the load
// does not count, since it may come from the request that caused the load. The caller must hold the record's lock.
func (p *Page) markUsed(r *Record) {
	if !r.Loaded() || r.used() {
		return
	}
	if p.from.secondOf(p.Copied) > r.loadedSecond() {
		r.loaded |= usedBit
	}
}

// Renewable returns copies of one shard's records that were used since their load, and are about to expire. It marks
// them as unused, so a record whose renewal fails is returned again only after another use.
func (t *Table) Renewable(shard int) (due []Entry) {
	now := time.Now()
	renewAt := RenewAt + t.extension()

	s := &t.shards[shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, slot := range s.All() {
		r := &slot.Value
		if !r.used() || t.age(r, now) < renewAt {
			continue
		}
		due = append(due, Entry{Item: k.item(), Record: *r})
		r.loaded &^= usedBit
	}
	return due
}

// Expired reports whether an entry's record had expired when the page was copied. A record without an age never expires.
func (p *Page) Expired(e *Entry) bool {
	return e.Loaded() && p.from.age(&e.Record, p.Copied) >= expireAt+p.from.extension()
}
