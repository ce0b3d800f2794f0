package redis

import (
	"math/bits"
	"strconv"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// The shards of a hot counter have hash tags that put them at even distances around the slots of a cluster.
// Masters own ranges of slots, so each gets its fair share. Without the tags, about one counter in three would
// have half of its 16 shards on one of three masters.

const clusterSlots = 1 << 14

// shardTags has a tag for each of 256 evenly spaced ranges of slots.
var shardTags = sync.OnceValue(func() (tags [shard.Slots]string) {
	for n, left := 0, len(tags); left > 0; n++ {
		tag := strconv.Itoa(n)
		if i := int(crc16(tag)) % clusterSlots / (clusterSlots / len(tags)); tags[i] == "" {
			tags[i] = "{" + tag + "}"
			left--
		}
	}
	return tags
})

// shardTag returns the tag of an item's stripe. Reversing the stripe's bits spaces the stripes evenly whenever
// their number is a power of two.
func shardTag(item likes.Item, stripe int) string {
	return shardTags()[(shard.Slot(item)+int(bits.Reverse8(uint8(stripe))))%shard.Slots] //nolint:gosec // at most shard.MaxStripes
}

// crc16 is the checksum by which Redis Cluster assigns slots (XMODEM).
func crc16(s string) (crc uint16) {
	for _, b := range []byte(s) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return crc
}
