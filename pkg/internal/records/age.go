package records

import (
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
)

const (
	// LongAge replaces [journal.MaxAge] for records while no change can bypass the journal unnoticed.
	LongAge = time.Hour
	// life is the age at which a record is read again as a whole. No part reaches its [journal.Expiry] sooner.
	life = journal.MaxAge - time.Minute
	// Sweep is the time in which the caller of [Table.Renewable] must visit all shards.
	Sweep = time.Minute
	// RenewAt is the age from which a record that is in use is renewed. It leaves ten seconds for the statements.
	RenewAt = life - Sweep - 10*time.Second
	// wanted is the bit of Record.loaded that says that a later request has used the record.
	wanted = 1 << 31
)

// SetMaxAge sets the longest life of a record, which is [journal.MaxAge] at first. The other ages move with it.
func (t *Table) SetMaxAge(age time.Duration) { t.extended.Store(int64(age - journal.MaxAge)) }

// MaxAge returns the longest life of a record.
func (t *Table) MaxAge() time.Duration { return journal.MaxAge + t.extension() }

func (t *Table) extension() time.Duration { return time.Duration(t.extended.Load()) }

// Expiry is [journal.Expiry] for a part of a record.
func (t *Table) Expiry(read time.Duration) time.Duration { return journal.Expiry(read) + t.extension() }

func (t *Table) second(at time.Time) uint32 { return uint32(at.Sub(t.origin)/time.Second) + 1 } //nolint:gosec // 31 bits last 68 years

func (t *Table) age(r *Record, now time.Time) time.Duration {
	return time.Duration(int64(t.second(now))-int64(r.loaded&^wanted)) * time.Second
}

// Expired reports whether an entry's record was loaded too long ago.
func (p *Page) Expired(e *Entry) bool {
	return e.Loaded() && p.from.age(&e.Record, p.Copied) >= life+p.from.extension()
}

// Loaded starts the life of an item's record, if there is one. It does not count as a use.
func (t *Table) Loaded(item likes.Item, at time.Time) {
	p := t.Lock(item, 0)
	defer p.Unlock()
	if s := p.Peek(); s != nil {
		s.Value.loaded = t.second(at)
	}
}

// Loaded reports whether the record's life has been started.
func (r *Record) Loaded() bool { return r.loaded != 0 }

// Renewable returns the records of one shard that were used in their life, and whose life is about to end.
func (t *Table) Renewable(shard int) (due []Entry) {
	now := time.Now()
	renewAt := RenewAt + t.extension()
	in := &t.shards[shard]
	in.mu.Lock()
	defer in.mu.Unlock()
	for k, slot := range in.All() {
		r := &slot.Value
		if r.loaded&wanted == 0 || t.age(r, now) < renewAt {
			continue
		}
		due = append(due, Entry{Item: k.item(), Record: *r})
		r.loaded &^= wanted
	}
	return due
}
