package tier4

import (
	"bytes"
	"context"
	"encoding/binary"
	"sort"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// redo is an encoded redo record: a sequence of registers in key order. Each entry has the counter and item type (2
// bytes each), then the item, user, clock and LikedAt in microseconds (8 bytes each), then a byte that is 1 if liked.
// Numbers are big-endian.
type redo []byte

const (
	edgeLen  = 2 + 2 + 8 + 8
	entryLen = edgeLen + 8 + 8 + 1
)

func appendWords(b []byte, words ...int64) []byte {
	for _, w := range words {
		b = binary.BigEndian.AppendUint64(b, uint64(w)) //nolint:gosec // the conversion preserves all bits
	}
	return b
}

func appendEdge(b []byte, e likes.Edge) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.Counter)<<16|uint32(e.Item.Type)) //nolint:gosec // both are positive
	return appendWords(b, int64(e.Item.ID), int64(e.User))
}

// add appends a register. Registers must be added in key order.
func (r redo) add(e store.SlotEdge) redo {
	return append(appendWords(appendEdge(r, e.Edge), int64(e.Clock), e.LikedAt.UnixMicro()), byte(one(e.Liked))) //nolint:gosec // the value is 0 or 1
}

func (r redo) len() int { return len(r) / entryLen }

//nolint:gosec // the conversions preserve all bits
func (r redo) at(i int) store.SlotEdge {
	b := r[i*entryLen:]
	word := func(n int) int64 { return int64(binary.BigEndian.Uint64(b[4+8*n:])) }
	item := likes.Item{Type: likes.ItemType(binary.BigEndian.Uint16(b[2:])), ID: likes.ItemID(word(0))}
	return store.SlotEdge{
		Edge:     likes.Edge{Counter: likes.Counter(binary.BigEndian.Uint16(b)), Item: item, User: likes.UserID(word(1))},
		Register: likes.Register{Clock: likes.Clock(word(2)), LikedAt: time.UnixMicro(word(3)).UTC(), Liked: b[entryLen-1] == 1},
	}
}

// search returns the index of the first entry whose edge is e or sorts after e.
func (r redo) search(e likes.Edge) int {
	key := appendEdge(make([]byte, 0, edgeLen), e)
	return sort.Search(r.len(), func(i int) bool { return bytes.Compare(r[i*entryLen:][:edgeLen], key) >= 0 })
}

// over returns the newer of a register and the redo record's entry for that edge.
func (r redo) over(e likes.Edge, stored likes.Register) likes.Register {
	if i := r.search(e); i < r.len() && r.at(i).Edge == e {
		stored, _ = newer(stored, r.at(i).Register)
	}
	return stored
}

// newer returns the newer of two registers, and reports whether it is b.
func newer(a, b likes.Register) (likes.Register, bool) { return a.Replay(b.Liked, b.Clock, b.LikedAt) }

func one(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}

// writeRedo copies the edges in the given redo records to the edge store.
func (l *Ledger) writeRedo(ctx context.Context, records [][]byte) error {
	var rs []store.SlotEdge
	for _, r := range records {
		for i := range redo(r).len() {
			rs = append(rs, redo(r).at(i))
		}
	}
	return l.put(ctx, rs)
}

// Flush copies the redo records of all partitions to the edge store. It returns an offset for each partition. The edge
// store then has all of this database's writes below that offset.
func (l *Ledger) Flush(ctx context.Context) ([]int64, error) {
	_, next, err := l.Position(ctx, true)
	return next, err
}

// partitions returns all partition numbers, in order.
func (l *Ledger) partitions() []int { return upTo(l.cfg.Layout.Partitions) }

func upTo(n int) []int {
	all := make([]int, n)
	for p := range all {
		all[p] = p
	}
	return all
}

// position is a partition's lease epoch and offset. The redo record changes
// only when the position does.
type position struct{ epoch, next int64 }

// progress tracks the redo record of a leased partition.
type progress struct {
	// leased is the partition's position at the last lease renewal. written is the last position whose redo record reached
	// the edge store. cleared is the last position whose redo record was deleted.
	leased, written, cleared position
	// writers is the number of windows that are committing a redo record or copying it to the edge store.
	writers int
}

func (l *Ledger) addWriters(of []store.Advance, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range of {
		l.held[a.Partition].writers += n
	}
}

// markWritten records that a window's redo records have reached the edge store. An empty one needs no tidying.
func (l *Ledger) markWritten(w store.CountWindow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, a := range w.Advances {
		p := &l.held[a.Partition]
		p.written = position{a.Epoch, a.To}
		if len(w.Redo[i]) == 0 {
			p.cleared = p.written
		}
	}
}

// tidyTimeout limits the background cleanup of redo records after a lease renewal.
const tidyTimeout = 10 * time.Second

// Lease implements [store.Ledger]. For newly leased and idle partitions, it also copies the redo records to the edge
// store and then deletes them. Normally the next window replaces a redo record, but these partitions may not get another
// window. The work runs in the background, so that an outage of the edge store cannot delay lease renewals.
func (l *Ledger) Lease(ctx context.Context, ask store.LeaseAsk) ([]store.PartitionLease, error) {
	leases, err := l.Database.Lease(ctx, ask)

	l.mu.Lock()
	l.leased = nil
	if err != nil {
		l.mu.Unlock()
		return nil, err
	}
	var held, idle []store.PartitionLease
	for _, s := range leases {
		if s.Partition >= len(l.held) {
			continue // this extra lease is for scanning dirty rows, not for a log partition
		}
		p := &l.held[s.Partition]
		now := position{s.Epoch, s.Next}
		// A partition whose window waits for a slow edge store is not idle. Tidying would write its edges a second time.
		if p.writers == 0 && p.cleared != now && (p.leased == now || p.leased.epoch != now.epoch) {
			idle = append(idle, s)
		}
		p.leased = now
		held = append(held, s)
		l.leased = append(l.leased, s.Partition)
	}
	l.mu.Unlock()

	l.leads.Store(len(held) < len(leases))
	if len(idle) > 0 && l.cfg.Breaker.Up() {
		l.startTidying(ctx, idle)
	}
	if l.cfg.Observer != nil {
		l.cfg.Observer.Leased(held)
	}
	return leases, nil
}

// startTidying runs [Ledger.tidy] in the background, unless it is already running.
func (l *Ledger) startTidying(ctx context.Context, idle []store.PartitionLease) {
	if !l.tidying.CompareAndSwap(false, true) {
		return
	}
	l.workers.Go(func() {
		defer l.tidying.Store(false)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyTimeout)
		defer cancel()
		defer context.AfterFunc(l.open, cancel)() //nolint:contextcheck // Close must also cancel this work
		_ = l.tidy(ctx, idle)                     // the next renewal tries again
	})
}

// Leads reports whether this process held the lease on the database's dirty rows at its last renewal.
func (l *Ledger) Leads() bool { return l.leads.Load() }

// Held returns the partitions that this process held at its last renewal, or none if that failed.
func (l *Ledger) Held() []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leased
}

// tidy copies the partitions' redo records to the edge store. It then deletes the records, which would otherwise retain
// user ids forever.
func (l *Ledger) tidy(ctx context.Context, leases []store.PartitionLease) error {
	var written, unwritten []store.PartitionLease
	for _, s := range leases {
		if l.written(s.Partition, position{s.Epoch, s.Next}) {
			written = append(written, s)
		} else {
			unwritten = append(unwritten, s)
		}
	}
	copied, empty, err := l.copyRedos(ctx, unwritten)
	if err != nil {
		return err
	}
	cleared, err := l.clear(ctx, append(written, copied...))
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range append(empty, cleared...) {
		l.held[s.Partition].cleared = position{s.Epoch, s.Next}
	}
	return err
}

// copyRedos copies the partitions' redo records to the edge store. It returns the partitions that had one, and those that had none.
func (l *Ledger) copyRedos(ctx context.Context, leases []store.PartitionLease) (copied, empty []store.PartitionLease, err error) {
	if len(leases) == 0 {
		return nil, nil, nil
	}
	q := store.CountQuery{Topic: l.cfg.Topic, Redo: true}
	for _, s := range leases {
		q.Partitions = append(q.Partitions, s.Partition)
	}
	snap, err := l.Database.ReadCounts(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	var records [][]byte
	for i, s := range leases {
		switch {
		case snap.Next[i] != s.Next: // a new window has replaced the record
		case len(snap.Redo[i]) == 0:
			empty = append(empty, s)
		default:
			copied = append(copied, s)
			records = append(records, snap.Redo[i])
		}
	}
	return copied, empty, l.writeRedo(ctx, records)
}

// clear deletes the redo records of the given leased partitions, and returns the partitions for which it succeeded.
func (l *Ledger) clear(ctx context.Context, leases []store.PartitionLease) ([]store.PartitionLease, error) {
	// One transaction matters under light load, when a partition becomes idle and needs clearing after nearly every like.
	if db := l.cfg.Server; db != nil && len(leases) > 1 {
		return db.ClearRedos(ctx, l.cfg.Topic, leases)
	}
	for i, s := range leases {
		if err := l.ClearRedo(ctx, l.cfg.Topic, s); err != nil {
			return leases[:i], err
		}
	}
	return leases, nil
}

// written reports whether a partition's redo record at the given position is known to be in the edge store.
func (l *Ledger) written(partition int, at position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held[partition].written == at || l.held[partition].cleared == at
}

// allWritten reports whether the redo records that a window would replace are known to be in the edge store.
func (l *Ledger) allWritten(advances []store.Advance) bool {
	for _, a := range advances {
		if !l.written(a.Partition, position{a.Epoch, a.From}) {
			return false
		}
	}
	return true
}
