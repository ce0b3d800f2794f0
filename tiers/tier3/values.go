package tier3

import (
	"encoding/binary"
	"math"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// count is a count in the in-process cache. Without stripes its version is a log offset, and the count includes all of
// the item's records below that offset.
type count = localcache.Count

// edge is an edge in the in-process cache. Its version is its clock.
type edge struct {
	store.CacheValue
	since int64 // when the like began, in microseconds since 1970; 0 if unknown
	stale bool
	// erased means that the user is erased, which overrides every other state.
	erased bool
}

func (e edge) time() time.Time { return likes.Clock(e.Version).Time() }

func olderEdge(a, b edge) bool { return a.Version < b.Version }

// answer converts an item's count to a result. It is flagged as stale if it is older than bound, or may await a recount.
func (s *Service) answer(item likes.Item, c *count, source likes.Source, bound int64) likes.Count {
	asOf := time.UnixMicro(c.AsOf).UTC()
	if c.Stale || c.AsOf < bound || !s.verified(item, c.Epoch, asOf) {
		source = likes.FromStale
	}
	return likes.Count{N: c.N, AsOf: asOf, Source: source, Version: likes.CountVersion{Epoch: c.Epoch, N: c.Version}}
}

// verified asks [Database.Verified] of an item's database.
func (s *Service) verified(item likes.Item, epoch likes.Epoch, asOf time.Time) bool {
	if s.Stripes == 0 { // counts and edges are in one transaction
		return true
	}
	verified := s.Databases[s.databaseOf(item)].Verified
	return verified == nil || verified(epoch, asOf)
}

func (e edge) answer() likes.Membership {
	m := likes.Membership{Liked: e.N != 0, Clock: likes.Clock(e.Version), Stale: e.stale}
	if m.Liked && e.since != 0 {
		m.LikedAt = time.UnixMicro(e.since).UTC()
	}
	return m
}

func edgeOf(r likes.Register) edge {
	e := edge{CacheValue: store.CacheValue{Version: int64(r.Clock), N: number(r.Liked)}}
	if r.Liked && !r.LikedAt.IsZero() {
		e.since = r.LikedAt.UnixMicro()
	}
	return e
}

func valueOf(r store.CountRow) store.CacheValue {
	return store.CacheValue{Epoch: r.Version.Epoch, Version: r.Version.N, N: r.N}
}

func number(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}

func (e edge) register() likes.Register {
	r := likes.Register{Liked: e.N != 0, Clock: likes.Clock(e.Version)}
	if r.Liked && e.since != 0 {
		r.LikedAt = time.UnixMicro(e.since).UTC()
	}
	return r
}

// A mark is the tier-specific part of a version token. Its first byte identifies the format, and says whether the
// operation was a like. For an operation in the log, the partition, the offset and a checksum of the topic name follow.
// Marks from older releases lack the checksum. Only tier 3 produced such marks.
const (
	markLiked = 1 << 0
	markKind  = 1 << 7

	shortMark = 1
	oldMark   = shortMark + 1 + 8
	longMark  = oldMark + 4
)

// mark encodes a version's log position. A negative offset means that the operation is spooled.
func (s *Service) mark(liked bool, partition int, offset int64) likes.Mark {
	var b [longMark]byte
	b[0] = markKind
	if liked {
		b[0] |= markLiked
	}
	if offset < 0 {
		return likes.Mark(b[:shortMark])
	}
	b[1] = byte(partition)                            //nolint:gosec // markedPartition returns a value below 256
	binary.BigEndian.PutUint64(b[2:], uint64(offset)) //nolint:gosec // the conversion preserves all bits
	copy(b[oldMark:], s.topicSum[:])
	return likes.Mark(b[:])
}

// token is a decoded version.
type token struct {
	likes.Version
	// hasState is true if the token says whether its operation was a like, as this tier's tokens do. The liked field is
	// valid only if hasState is true.
	hasState, liked bool
	// offset is the record's log offset. If unknown, it is math.MaxInt64, so that no count appears to include the record.
	offset    int64
	partition int
}

// tokenOf decodes a version token. It ignores a log position that belongs to another tier, topic or partition. Reads then
// rely on the token's timestamp alone.
func (s *Service) tokenOf(v likes.Version) token {
	t, m := token{Version: v, offset: math.MaxInt64, partition: s.partition(v.Edge)}, v.Mark
	if len(m) != shortMark && len(m) != oldMark && len(m) != longMark || m[0]&^markLiked != markKind {
		return t
	}
	here := len(m) == oldMark && s.Stripes == 0 || len(m) == longMark && string(m[oldMark:]) == string(s.topicSum[:])
	// A view or share has no timestamp. If its offset is from another log, treat its token like that of another tier.
	t.hasState, t.liked = here || v.Clock != 0 || len(m) == shortMark, m[0]&markLiked != 0
	if here {
		t.partition, here = s.partitionMarked(v.Edge, m[1])
	}
	if here {
		if n := int64(binary.BigEndian.Uint64([]byte(m[2:]))); n >= 0 { //nolint:gosec // a negative result is ignored
			t.offset = n
		}
	}
	return t
}

// lost reports whether the token's operation may have been lost for good, so that reads must not wait for it. That is the
// case if a tier without a log created the token, and the database's epoch has changed since.
func (t token) lost(now likes.Epoch) bool { return !t.hasState && t.Epoch != 0 && t.Epoch < now }

// past reports whether the count v is known to include the operations of all the tokens. It compares the count's version
// with the log offset in each token. With stripes, versions are not offsets, so any token makes the result false.
func (s *Service) past(own []token, v store.CacheValue) bool {
	for i := range own {
		if s.Stripes > 0 || v.Version <= own[i].offset {
			return false
		}
	}
	return true
}
