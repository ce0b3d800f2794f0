// Package edgefilter is a Bloom filter over all edges that the log has ever had. Its "no" spares
// a read of the registers, which is the answer to most first likes and most has_liked checks.
//
// Other instances write too, so the filter is fed from the log and knows how far it has read each
// partition. A "no" holds only up to there. Until it is built, and for users outside its ranges, it
// says "maybe". Counting never uses it, and a false positive costs a read.
package edgefilter

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/bits-and-blooms/bloom/v3"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

const (
	// bitsPerKey and hashes give 0.8 % false positives when the filter is full.
	bitsPerKey, hashes = 10, 7
	// lately is how long ago the filter may have been at the log's end for AbsentLately.
	lately = time.Second
)

// Config says what a filter covers.
type Config struct {
	Layout shard.Layout
	// Users are the ranges of users that it knows.
	Users shard.UserRanges
	// MinKeys is the least that it is built for. It does not grow beyond MaxBytes; with more keys
	// false positives become more frequent.
	MinKeys, MaxBytes int
}

// Filter is safe for concurrent use. It says "maybe" until [Filter.Run] has built it.
type Filter struct {
	cfg Config
	now atomic.Pointer[generation] // nil: none is built
}

// New returns an empty filter.
func New(cfg Config) *Filter { return &Filter{cfg: cfg} }

// generation is a filter of one size, with how far it has read.
type generation struct {
	capacity int64
	keys     atomic.Int64

	mu   sync.RWMutex
	bits *bloom.BloomFilter

	// By partition: the first offset that is not read, and an instant (since began) at which the log
	// ended no later than there.
	upTo, caughtUp []atomic.Int64
	began          time.Time
}

func (f *Filter) newGeneration(keys int64, offsets []int64) *generation {
	keys = min(max(keys, int64(f.cfg.MinKeys)), f.mostKeys())
	g := &generation{
		capacity: keys, bits: bloom.New(uint(keys*bitsPerKey), hashes), //nolint:gosec // positive
		upTo: make([]atomic.Int64, len(offsets)), caughtUp: make([]atomic.Int64, len(offsets)), began: time.Now().Add(-lately),
	}
	for p, next := range offsets {
		g.upTo[p].Store(next)
	}
	return g
}

func (f *Filter) mostKeys() int64 { return max(1, int64(f.cfg.MaxBytes)*8/bitsPerKey) }

//nolint:gosec // the bits are the numbers
func keyOf(e likes.Edge) (b [20]byte) {
	binary.BigEndian.PutUint32(b[:], uint32(e.Counter)<<16|uint32(e.Item.Type))
	binary.BigEndian.PutUint64(b[4:], uint64(e.Item.ID))
	binary.BigEndian.PutUint64(b[12:], uint64(e.User))
	return b
}

func (f *Filter) add(g *generation, e likes.Edge) {
	if !e.Counter.IsSet() || !f.cfg.Users.Has(e.User) {
		return
	}
	key := keyOf(e)
	g.mu.Lock()
	known := g.bits.TestOrAdd(key[:])
	g.mu.Unlock()
	if !known {
		g.keys.Add(1)
	}
}

// lacks is asked after the position: what was read up to there is in the bits by then.
func (f *Filter) lacks(g *generation, e likes.Edge) bool {
	key := keyOf(e)
	g.mu.RLock()
	defer g.mu.RUnlock()
	return f.cfg.Users.Has(e.User) && !g.bits.Test(key[:])
}

// Absent says that the edge's partition has no record of it below an offset.
func (f *Filter) Absent(e likes.Edge, below int64) bool {
	g := f.now.Load()
	return g != nil && g.upTo[f.cfg.Layout.Partition(e)].Load() >= below && f.lacks(g, e)
}

// AbsentLately says that the log had no record of the edge less than a second ago.
func (f *Filter) AbsentLately(e likes.Edge) bool {
	g := f.now.Load()
	return g != nil && time.Since(g.began)-time.Duration(g.caughtUp[f.cfg.Layout.Partition(e)].Load()) < lately && f.lacks(g, e)
}

// Size returns about how many edges the filter has, and its bytes; 0 bytes until it is built.
func (f *Filter) Size() (keys, bytes int64) {
	if g := f.now.Load(); g != nil {
		return g.keys.Load(), g.capacity * bitsPerKey / 8
	}
	return 0, 0
}
