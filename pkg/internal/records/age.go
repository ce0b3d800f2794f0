package records

import (
	"encoding/binary"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
)

const (
	// life is the age at which a record is read again as a whole. No part reaches its [journal.Expiry] sooner.
	life = journal.MaxAge - time.Minute
	// Sweep is the time in which the caller of [Table.Renewable] must visit all shards.
	Sweep = time.Minute
	// RenewAt is the age from which a record that is in use is renewed. It leaves ten seconds for the statements.
	RenewAt = life - Sweep - 10*time.Second
	// wanted is the bit of Record.loaded that says that a later request has used the record.
	wanted = 1 << 31
)

func (t *Table) second(at time.Time) uint32 { return uint32(at.Sub(t.origin)/time.Second) + 1 } //nolint:gosec // 31 bits last 68 years

func (t *Table) age(r *Record, now time.Time) time.Duration {
	return time.Duration(int64(t.second(now))-int64(r.loaded&^wanted)) * time.Second
}

// Expired reports whether an entry's record was loaded too long ago.
func (p *Page) Expired(e *Entry) bool {
	return e.loaded != 0 && p.from.age(&e.Record, p.Copied) >= life
}

// Loaded starts the life of an item's record, if there is one. That is no use of it.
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
//
//nolint:gosec // the conversions preserve all bits
func (t *Table) Renewable(shard int) (due []Entry) {
	in, now := &t.shards[shard], time.Now()
	in.mu.Lock()
	defer in.mu.Unlock()
	for k, s := range in.All() {
		if r := &s.Value; r.loaded&wanted != 0 && t.age(r, now) >= RenewAt {
			item := likes.Item{ID: likes.ItemID(binary.LittleEndian.Uint64(k[:])), Type: likes.ItemType(binary.LittleEndian.Uint16(k[8:]))}
			due, r.loaded = append(due, Entry{Item: item, Record: *r}), r.loaded&^wanted
		}
	}
	return due
}
