package redis

import (
	"math/bits"
	"strconv"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// The shards of a hot counter have hash tags that spread them evenly over the slots of a Redis Cluster. Masters own
// ranges of slots, so each master gets a similar number of shards. Without the tags, on a cluster of three masters,
// about a third of the counters would have half of their 16 shards on a single master.

const clusterSlots = 1 << 14

// shardTags divides the cluster's slots into 256 equal ranges, and returns a hash tag that maps into each range.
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

// shardTag returns the hash tag for one shard (stripe) of an item's counter. It reverses the bits of the stripe's
// index, which spaces the tags evenly whenever the number of stripes is a power of two.
func shardTag(item likes.Item, stripe int) string {
	return shardTags()[(shard.Slot(item)+int(bits.Reverse8(uint8(stripe))))%shard.Slots] //nolint:gosec // stripe is at most shard.MaxStripes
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
