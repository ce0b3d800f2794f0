package bloomfilter

import (
	"cmp"
	"encoding/binary"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// All bits of an edge are in the same block of the filter, so a lookup needs only one read. With these parameters, a full
// filter has 1% false positives. Processes of different releases share the filters, so a changed format must be stored
// under new cache keys.
const (
	bitsPerKey, bitsSet = 10, 7
	blockBits           = 8 * store.BlockSize
)

// hash selects an edge's block, and its bits in that block.
type hash struct {
	block uint32
	bits  uint64
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func hashOf(e likes.Edge) hash {
	h := mix(mix(mix(uint64(e.Counter)<<16|uint64(e.Item.Type))^uint64(e.Item.ID)) ^ uint64(e.User))
	return hash{uint32(h), mix(h)}
}

// addTo sets the edge's bits, and reports whether any was unset.
func (h hash) addTo(b *store.FilterBlock) (added bool) {
	for range bitsSet {
		at, bit := h.bits%blockBits/8, byte(1)<<(h.bits%8)
		added = added || b[at]&bit == 0
		b[at] |= bit
		h.bits /= blockBits
	}
	return added
}

func (h hash) in(b *store.FilterBlock) bool {
	scratch := *b
	return !h.addTo(&scratch)
}

// addAll adds edges to a filter of the given length, given a copy of each edge's block. It returns the changed blocks by
// index, and the number of edges that were new.
func addAll(hashes []hash, blocks []store.FilterBlock, length int64) (changed map[uint32]*store.FilterBlock, added int64) {
	changed = map[uint32]*store.FilterBlock{}
	for n, h := range hashes {
		at := h.block % uint32(length)
		block := cmp.Or(changed[at], &blocks[n])
		isNew := h.addTo(block)
		if isNew {
			changed[at] = block
			added++
		}
	}
	return changed, added
}

// header describes a Bloom filter and states how much of the log it covers. The header of a missing filter is zero.
type header struct {
	// epoch is the database's epoch. It is negated while the filter catches up after a restart; see restart.go.
	epoch likes.Epoch
	// sure and ahead are log offsets. The filter has every edge that was committed below h.sure. The records from h.sure
	// to h.ahead were added before their window's commit, which may have failed. That range is not reliable, because the
	// log may since have lost those records and given their offsets to other records.
	sure, ahead int64
	// nonce changes with every write. If two reads find equal headers, the filter has not changed between them.
	nonce int64
	// keys is the approximate number of edges in the filter. length is the number of blocks.
	keys, length int64
	// job identifies the rebuild that made the filter.
	job int64
}

func (h *header) fields() []*int64 {
	return []*int64{(*int64)(&h.epoch), &h.sure, &h.ahead, &h.nonce, &h.keys, &h.length, &h.job}
}

// samePosition reports whether two headers are of the same filter, and cover the same committed records.
func (h *header) samePosition(o header) bool {
	sameFilter := h.job == o.job && h.length == o.length
	return sameFilter && h.epoch == o.epoch && h.sure == o.sure
}

func (h *header) encode() store.FilterBlock { return pack(h.fields()) }

func parseHeader(b store.FilterBlock) (h header) {
	unpack(b, h.fields())
	return h
}

func pack(fields []*int64) (b store.FilterBlock) {
	for i, field := range fields {
		binary.BigEndian.PutUint64(b[8*i:], uint64(*field))
	}
	return b
}

func unpack(b store.FilterBlock, fields []*int64) {
	for i, field := range fields {
		*field = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
}

func (h *header) capacity() int64 { return h.length * blockBits / bitsPerKey }
