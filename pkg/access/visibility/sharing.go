package visibility

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"time"

	"github.com/dchest/siphash"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// Sharing lets instances share the blocks and follows that they have read. The database then looks a viewer up once,
// and not once for each instance that the viewer reaches.
//
// Nothing deletes an outdated entry. An entry has the journal position from before its rows were read, and each instance
// judges it as if it had read the rows itself at that position. Entries hold only keyed hashes of ids.
type Sharing struct {
	// On reports whether to use the cache now.
	On func() bool
	// Get returns the value of each name, or "". Put stores values for [journal.MaxAge], unless it fails.
	Get func(ctx context.Context, names []string) ([]string, error)
	Put func(ctx context.Context, names, values []string)
	// Polls has the polls of the database with the blocks, and Key returns a secret that never changes.
	Polls *journal.History
	Key   func() [16]byte
}

func (s *Sharing) on() bool { return s != nil && s.On() }

// hash differs between a viewer's blocks and follows and between viewers, so that entries cannot be matched with each other.
func (s *Sharing) hash(tiesKey likes.UserID, other itemKey) (low, high uint64) {
	var text [24]byte
	for i, n := range [...]int64{int64(tiesKey), other[0], other[1]} {
		binary.LittleEndian.PutUint64(text[8*i:], uint64(n)) //nolint:gosec // all bits are kept
	}
	key := s.Key()
	return siphash.Hash128(binary.LittleEndian.Uint64(key[:]), binary.LittleEndian.Uint64(key[8:]), text[:])
}

func (s *Sharing) name(of subject) string {
	low, high := s.hash(of.tiesKey(), itemKey{-1})
	return hex.EncodeToString(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, low), high))
}

// hashedKey stands for a user or an item in ties that came from the shared cache.
func hashedKey(hash uint64) itemKey { return itemKey{0, int64(hash)} } //nolint:gosec // all bits are kept

// encode returns an entry: the position, and then 8 bytes for each tie, or a single byte if there are too many.
func (s *Sharing) encode(at journal.Position, of subject, t ties) string {
	value := at[:]
	for _, other := range t.others {
		hash, _ := s.hash(of.tiesKey(), other)
		value = binary.LittleEndian.AppendUint64(value, hash)
	}
	if t.tooMany {
		value = append(value, 0)
	}
	return string(value)
}

func (s *Sharing) decode(f *journal.Follower, value []byte) (t ties, ok bool) {
	var at journal.Position
	if copy(at[:], value) < len(at) {
		return t, false
	}
	t.Stamp, ok = s.Polls.Stamp(f, at)
	if t.hashed, t.tooMany = true, len(value[len(at):])%8 != 0; ok && !t.tooMany {
		for hash := range slices.Chunk(value[len(at):], 8) {
			t.others = append(t.others, hashedKey(binary.LittleEndian.Uint64(hash)))
		}
		slices.SortFunc(t.others, compareKeys)
	}
	return t, ok
}

// viewerPace is the interval between a busy instance's statements for viewers that the shared cache lacks. They all go to the
// first database, and a statement costs it as much as 25 viewers.
const viewerPace = 5 * time.Millisecond

// readInBatches is like read, but shares its round trips with concurrent requests.
func (c *factCache) readInBatches(ctx context.Context, subjects []subject, out []fact) error {
	if err := c.reads.Read(ctx, subjects, out); err != nil {
		return err
	}
	return readWhere(ctx, c.viewers.Read, subjects, out, func(i int) bool { return out[i].unread })
}

// readWhere reads the wanted subjects, and leaves the others in out as they are.
func readWhere(ctx context.Context, read coalesce.ReadFunc[subject, fact], subjects []subject, out []fact, wanted func(i int) bool) error {
	var some []subject
	var places []int
	for i, of := range subjects {
		if wanted(i) {
			some, places = append(some, of), append(places, i)
		}
	}
	if len(some) == 0 {
		return nil
	}
	found := make([]fact, len(some))
	err := read(ctx, some, found)
	for n, i := range places {
		out[i] = found[n]
	}
	return err
}

// readShared is like read, but takes blocks and follows from the shared cache. It marks the missing ones as unread, so that
// the other callers need not wait for them.
func (c *factCache) readShared(ctx context.Context, subjects []subject, out []fact) error {
	if !c.cfg.Sharing.on() || c.takeShared(ctx, subjects, out) != nil {
		return c.read(ctx, subjects, out)
	}
	for i, of := range subjects {
		out[i].unread = of.user != 0 && !out[i].ties.hashed
	}
	return readWhere(ctx, c.read, subjects, out, func(i int) bool { return subjects[i].user == 0 })
}

// readAndShare reads blocks and follows from the database, and adds them to the shared cache.
func (c *factCache) readAndShare(ctx context.Context, subjects []subject, out []fact) error {
	s := c.cfg.Sharing
	at := s.Polls.Last()
	if err := c.read(ctx, subjects, out); err != nil {
		return err
	}
	var names, values []string
	for i, of := range subjects {
		if !out[i].ties.standby {
			names, values = append(names, s.name(of)), append(values, s.encode(at, of, out[i].ties))
		}
	}
	s.Put(ctx, names, values)
	return nil
}

// takeShared copies the usable entries of the shared cache to out, and caches them.
func (c *factCache) takeShared(ctx context.Context, subjects []subject, out []fact) error {
	var names []string
	var users []int
	for i, of := range subjects {
		if of.user != 0 {
			names, users = append(names, c.cfg.Sharing.name(of)), append(users, i)
		}
	}
	values, err := c.cfg.Sharing.Get(ctx, names)
	if err != nil {
		return err
	}
	l := lookup{factCache: c, view: c.cfg.Journal.View(), maxAge: c.cfg.Cache}
	for n, i := range users {
		if t, ok := c.cfg.Sharing.decode(c.cfg.Journal, []byte(values[n])); ok && l.usableTies(t, subjects[i].user) {
			out[i].ties = t
			c.mu.Lock()
			c.ties.Put(subjects[i].tiesKey(), t)
			c.mu.Unlock()
		}
	}
	return nil
}
