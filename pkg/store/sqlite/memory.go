package sqlite

import (
	"hash/maphash"
	"sync"

	"likectl/pkg/base/cache/capped"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// memory keeps the counts of items and the edges of users that [Store.ReadPages] has read. Its entries have no
// lifetime, because every entry equals the file at every instant:
//
//   - Before its COMMIT, a transaction evicts the keys that it has written, and stamps them with the next revision.
//   - That revision becomes the current one when the transaction has ended, whether or not it has committed.
//   - A reader notes the current revision before its query, and stores only the keys that have no later stamp.
//
// So a key is read from the file while it is being committed. For the commits of other programs, see foreign.go.
type memory struct {
	mu       sync.RWMutex
	revision revision
	counts   memoryTable[likes.Item, []store.PageCount]
	users    memoryTable[likes.UserID, reactions]
}

// revision numbers the transactions of this process.
type revision uint64

// writeSet names the entries that a transaction outdates. Every statement that changes edges, counters or the epoch
// must add to it.
type writeSet struct {
	items []likes.Item
	users []likes.UserID
	all   bool
}

func (w *writeSet) reset() { *w = writeSet{items: w.items[:0], users: w.users[:0]} }

// weightBytes is the unit in which entries are weighed: a slot of a table, an edge or a count.
const weightBytes = 64

func newMemory(size cacheSizes) *memory {
	weighCounts := func(counts []store.PageCount) int { return 1 + len(counts) }
	weighUser := func(r reactions) int { return 1 + len(r.edges) }
	m := &memory{}
	m.counts.entries = capped.New[likes.Item](int(size.counts/weightBytes), weighCounts)
	m.users.entries = capped.New[likes.UserID](int(size.users/weightBytes), weighUser)
	return m
}

// evict removes entries, and keeps them out until the next call of advance. The caller holds the write connection.
func (m *memory) evict(written writeSet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.revision + 1
	m.counts.evict(written.items, next)
	m.users.evict(written.users, next)
	if written.all {
		m.counts.evictAll(next)
		m.users.evictAll(next)
	}
}

// advance lets readers that begin from now on store the evicted entries again.
func (m *memory) advance() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.revision++
}

// stampBuckets is the number of stamps in a table. Keys that share a stamp cost each other only a needless read.
const stampBuckets = 1 << 13

var stampSeed = maphash.MakeSeed()

// memoryTable holds one kind of entries. Readers share the values, and must not modify them.
type memoryTable[K comparable, V any] struct {
	entries *capped.Map[K, V]
	stamps  [stampBuckets]revision
	emptied revision
}

func (t *memoryTable[K, V]) stamp(key K) *revision {
	return &t.stamps[maphash.Comparable(stampSeed, key)%stampBuckets]
}

func (t *memoryTable[K, V]) evict(keys []K, at revision) {
	for _, key := range keys {
		t.entries.Delete(key)
		*t.stamp(key) = at
	}
}

func (t *memoryTable[K, V]) evictAll(at revision) {
	t.entries.Clear()
	t.emptied = at
}

// writtenAfter reports whether a transaction after a revision may have changed a key, or is about to.
func (t *memoryTable[K, V]) writtenAfter(key K, since revision) bool {
	return t.emptied > since || *t.stamp(key) > since
}

// fill stores a value whose query began at a revision, unless it may be out of date.
func (t *memoryTable[K, V]) fill(key K, value V, since revision) {
	if !t.writtenAfter(key, since) {
		t.entries.Put(key, value)
	}
}
