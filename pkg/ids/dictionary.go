package ids

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dchest/siphash"

	"likectl/pkg/base/admission"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/capped"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// Entry is a row of the dictionary. Text is empty for an erased user.
type Entry struct {
	Key, Digest int64
	Text        string
}

// Store keeps the dictionary.
type Store interface {
	// Names returns the existing entries for the keys, in any order. The keys must be distinct.
	Names(ctx context.Context, keys []int64) ([]Entry, error)
	// AddNames durably inserts the entries whose keys are unused. Keys must be distinct and ascending. It returns each
	// key's resulting entry, in any order.
	AddNames(ctx context.Context, entries []Entry) ([]Entry, error)
}

// Config holds a dictionary's stores and settings.
type Config struct {
	Store Store
	// Copy is the store for lookups in Cached mode. It may lag behind Store.
	Copy Store
	// Secret returns the key for hashing text ids, which all copies of the store share. It returns zero until the key
	// has been read from the store.
	Secret func() [16]byte
	// Absent is how long Cached lookups remember that an id has no key.
	Absent time.Duration
	// Journal, if not nil, reports changes to Copy. While it is up to date, Absent is extended to [journal.MaxAge].
	Journal *journal.Follower
	// Entries, if positive, is the number of cached keys. Each takes 50 bytes.
	Entries int
	// Records, if not nil, holds the keys of the items that it has a record of.
	Records *records.Table
	// Log, if not nil, receives the failures of background work.
	Log *slog.Logger
	// Collide forces collisions in tests, by limiting each id's first two attempts to 8 possible keys.
	Collide bool
}

const (
	maxBatch = 2 * likes.MaxApply
	// maxAttempts limits the keys tried for one id, in case the table is corrupt. Among a billion ids, only about one
	// needs a second attempt.
	maxAttempts = 16
	// cacheSize is the default of Config.Entries.
	cacheSize = 1 << 19
)

// digest is the keyed 128-bit hash of a text id. The dictionary caches digests instead of texts, so erasing a user
// does not have to invalidate the cache.
type digest struct{ first, second uint64 }

func digestOf(secret [16]byte, kind Kind, text []byte) (sum digest) {
	sum.first, sum.second = siphash.Hash128(binary.LittleEndian.Uint64(secret[:])+uint64(kind), binary.LittleEndian.Uint64(secret[8:]), text)
	return sum
}

func appendDigests(sums []digest, secret [16]byte, names []Name) []digest {
	text := make([]byte, 0, 128)
	for _, name := range names {
		text = append(text[:0], name.Text...)
		sums = append(sums, digestOf(secret, name.Kind, text))
	}
	return sums
}

// cached is the result of looking up a text id. If the id was found, the key field holds its key. Otherwise the
// search ended at an unused key k, and the field holds -k.
type cached struct {
	key  int64
	read journal.Packed
}

// Dictionary is a [Resolver] over a store. It is safe for concurrent use.
type Dictionary struct {
	cfg   Config
	mu    sync.RWMutex
	cache *capped.Map[digest, cached]
	reads *coalesce.Reader[int64, Entry] // batches the reads from cfg.Copy
	adds  *batch.Batcher[Entry, Entry]
	added *recent
}

// Start returns a dictionary that runs until Close.
func Start(cfg Config) (d *Dictionary, err error) {
	if cfg.Journal == nil {
		cfg.Journal = journal.New()
	}
	d = &Dictionary{cfg: cfg, cache: capped.New[digest, cached](cmp.Or(cfg.Entries, cacheSize), nil)}
	d.reads = coalesce.New(2, maxBatch, func(ctx context.Context, keys []int64, found []Entry) error {
		return readNames(ctx, cfg.Copy, keys, found)
	})
	d.adds, err = batch.Start(batch.Config{Lanes: 1, MaxBatch: maxBatch, MaxQueue: 16 * maxBatch, FlushTimeout: 30 * time.Second}, d.flush)
	if err == nil {
		d.added = startRecent(cfg.Store, cfg.Journal, cfg.Log)
	}
	return d, err
}

// Close waits for pending inserts, and stops the dictionary.
func (d *Dictionary) Close(ctx context.Context) error {
	defer d.added.close()
	return d.adds.Close(ctx)
}

// search is a pending lookup of one text id.
type search struct {
	at     int
	digest digest
}

// Keys implements [Resolver].
func (d *Dictionary) Keys(ctx context.Context, names []Name, mode Mode) ([]int64, error) {
	keys, secret, view := make([]int64, len(names)), d.cfg.Secret(), d.cfg.Journal.View()
	if secret == [16]byte{} && len(names) > 0 {
		return keys, likes.Errorf(likes.ErrUnavailable, "text ids need the first database, which has not answered yet")
	}
	sums := appendDigests(make([]digest, 0, 64), secret, names) // large enough to keep a typical request on the stack
	if mode == Likely {
		for i, sum := range sums {
			keys[i] = d.candidate(names[i], sum, 0).Key
		}
		return keys, nil
	}
	var open []search
	d.mu.RLock()
	for i, sum := range sums {
		e := d.get(names[i].Kind, sum)
		if keys[i] = max(e.key, 0); !d.current(e, &view, mode) {
			open = append(open, search{i, sum})
		}
	}
	d.mu.RUnlock()
	for part := range slices.Chunk(open, maxBatch) {
		// While the store is down, expired cached keys are still used.
		if err := d.find(ctx, names, keys, part, mode); err != nil && slices.ContainsFunc(open, func(s search) bool { return keys[s.at] == 0 }) {
			return keys, err
		}
	}
	return keys, nil
}

// current reports whether a cached result is usable.
func (d *Dictionary) current(e cached, v *journal.View, mode Mode) bool {
	switch read := e.read.Stamp(); {
	case e.key == 0 || d.expired(e, v):
		return false
	case e.key > 0:
		return v.Unchanged(read, journal.All)
	default:
		return mode == Cached && v.Unchanged(read, journal.OfName(-e.key)) && max(v.Age(read), 0) < d.cfg.Absent
	}
}

// expired reports whether a cached result has reached its maximum age. An item's key lives as long as the item's record,
// unless its row may have been edited.
func (d *Dictionary) expired(e cached, v *journal.View) bool {
	read := e.read.Stamp()
	if !v.Expired(read) {
		return false
	}
	if e.key < FirstItem || d.cfg.Records == nil {
		return true
	}
	return v.At >= d.cfg.Records.Expiry(read.At) || !v.Unchanged(read, journal.OfName(e.key))
}

// sameName reports whether a stored entry is the wanted one. The entry of an erased user has only the digest.
func sameName(wanted, found Entry) bool {
	if found.Text == "" {
		return found.Digest == wanted.Digest
	}
	return found.Text == wanted.Text
}

// settle caches the result of trying one key, and returns the name's key or 0. It reports false if another name has the key.
func (d *Dictionary) settle(sum digest, wanted, found Entry, read journal.Packed) (key int64, done bool) {
	switch {
	case found.Key == 0:
		d.remember(kindOf(wanted.Key), sum, cached{-wanted.Key, read})
	case sameName(wanted, found):
		d.remember(kindOf(wanted.Key), sum, cached{found.Key, read})
	default:
		return 0, false
	}
	return found.Key, true
}

func kindOf(key int64) Kind { return Kind(key / FirstItem) } //nolint:gosec // there are two kinds

// get returns the cached result for a name. The caller holds the lock.
func (d *Dictionary) get(kind Kind, sum digest) cached {
	e, ok := d.cache.Get(sum)
	if first := d.candidate(Name{Kind: kind}, sum, 0); !ok && kind == Items && d.cfg.Records != nil {
		d.cfg.Records.Names(first.Key, func(n *records.Name) {
			if n.Digest == first.Digest && n.Read >= e.read {
				e = cached{first.Key, n.Read}
			}
		})
	}
	return e
}

// remember caches a result. "No row" replaces a key that is no longer current, since the database may have lost it. A
// current key was created during the lookup, and stays.
func (d *Dictionary) remember(kind Kind, sum digest, e cached) {
	view := d.cfg.Journal.View()
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.get(kind, sum); e.key <= 0 && old.key > 0 && d.current(old, &view, Cached) {
		return
	}
	recorded := false
	if first := d.candidate(Name{Kind: kind}, sum, 0); kind == Items && d.cfg.Records != nil {
		d.cfg.Records.Names(first.Key, func(n *records.Name) {
			if e.key == first.Key {
				*n, recorded = records.Name{Digest: first.Digest, Read: e.read}, true
			} else if n.Digest == first.Digest {
				*n = records.Name{}
			}
		})
	}
	if recorded {
		d.cache.Delete(sum)
	} else {
		d.cache.Put(sum, e)
	}
}

// find looks up names in the store. For each name, it tries candidate keys in order until it reaches the name's own
// entry or an unused key.
func (d *Dictionary) find(ctx context.Context, names []Name, keys []int64, open []search, mode Mode) error {
	stamp := d.cfg.Journal.View().Pack()
	for attempt := uint64(0); len(open) > 0; attempt++ {
		if attempt == maxAttempts {
			return likes.Errorf(likes.ErrUnavailable, "no key is free for a text id: the table of names is damaged")
		}
		wanted := make([]Entry, len(open))
		for i, s := range open {
			wanted[i] = d.candidate(names[s.at], s.digest, attempt)
		}
		found, err := d.read(ctx, wanted, mode)
		if err != nil {
			return err
		}
		var rest []search
		for i, s := range open {
			if key, done := d.settle(s.digest, wanted[i], found[i], stamp); !done {
				rest = append(rest, s)
			} else {
				keys[s.at] = key
			}
		}
		open = rest
	}
	return nil
}

func (d *Dictionary) candidate(name Name, sum digest, attempt uint64) Entry {
	n := sum.first + attempt*(sum.second|1)
	if d.cfg.Collide && attempt < 2 {
		n %= 8
	}
	return Entry{Key: int64(name.Kind)*FirstItem + 1 + int64(n%(FirstItem-1)), Digest: int64(sum.second >> 1), Text: name.Text}
}

// read returns the stored entry for the key of each wanted entry, in the same order. An unused key yields the zero
// Entry. In Create mode, read first inserts the entries whose keys are unused.
func (d *Dictionary) read(ctx context.Context, wanted []Entry, mode Mode) ([]Entry, error) {
	found := make([]Entry, len(wanted))
	if mode == Create {
		if err := admission.Check(ctx); err != nil {
			return nil, err
		}
		answers := make([]batch.Answer[Entry], len(wanted))
		d.adds.Do(ctx, wanted, make([]int, len(wanted)), answers)
		for i, a := range answers {
			// Do not pass on ErrUncertain. The id may have been stored, but the caller's own write has not begun.
			if errors.Is(a.Err, likes.ErrUncertain) {
				return nil, likes.Errorf(likes.ErrUnavailable, "store a text id: %s", a.Err.Error())
			}
			if a.Err != nil {
				return nil, a.Err
			}
			found[i] = a.Res
		}
		return found, nil
	}
	if mode == Cached {
		return found, d.reads.Read(ctx, KeysOf(wanted), found)
	}
	return found, readNames(ctx, d.cfg.Store, KeysOf(wanted), found)
}

func readNames(ctx context.Context, from Store, keys []int64, found []Entry) error {
	entries, err := from.Names(ctx, slices.Compact(slices.Sorted(slices.Values(keys))))
	match(keys, entries, found)
	return err
}

func (d *Dictionary) flush(ctx context.Context, _ int, wanted, found []Entry) error {
	entries, err := d.added.store(ctx, wanted)
	if match(KeysOf(wanted), entries, found); err == nil && slices.Contains(found, Entry{}) {
		return likes.Errorf(likes.ErrUnavailable, "the database has not stored a text id")
	}
	return err
}

func byKey(a, b Entry) int { return cmp.Compare(a.Key, b.Key) }

// distinct returns one entry for each key, by ascending key.
func distinct(entries []Entry) []Entry {
	entries = slices.Clone(entries)
	slices.SortFunc(entries, byKey)
	return slices.CompactFunc(entries, func(a, b Entry) bool { return a.Key == b.Key })
}

func match(keys []int64, entries, found []Entry) {
	slices.SortFunc(entries, byKey)
	for i, key := range keys {
		if at, ok := slices.BinarySearchFunc(entries, Entry{Key: key}, byKey); ok {
			found[i] = entries[at]
		}
	}
}

// KeysOf returns the keys of entries.
func KeysOf(entries []Entry) []int64 {
	keys := make([]int64, len(entries))
	for i, e := range entries {
		keys[i] = e.Key
	}
	return keys
}

// Split divides the entries in two, depending on whether an entry's key is in keys.
func Split(entries []Entry, keys []int64) (listed, others []Entry) {
	keys = slices.Sorted(slices.Values(keys))
	for _, e := range entries {
		if _, ok := slices.BinarySearch(keys, e.Key); ok {
			listed = append(listed, e)
		} else {
			others = append(others, e)
		}
	}
	return listed, others
}

// Texts implements [Resolver]. It caches nothing, so the text id of an erased user disappears immediately.
func (d *Dictionary) Texts(ctx context.Context, keys []int64) (map[int64]string, error) {
	texts := make(map[int64]string, len(keys))
	for part := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(keys))), maxBatch) {
		entries, err := d.cfg.Store.Names(ctx, part)
		if err == nil && len(entries) < len(part) {
			entries, err = d.added.complete(ctx, part, entries)
		}
		for _, e := range entries {
			texts[e.Key] = e.Text
		}
		if err != nil {
			return texts, err
		}
	}
	return texts, nil
}
