package redis

import (
	"strconv"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// All counts of an item share the hash i:TYPE:ID. This saves memory, because a key and its
// expiry take more space than a count. The hash has these fields (left) and hexadecimal values (right):
//
//	h                 the label and the epoch of all its counts
//	COUNTER           VERSION:COUNT
//	m LEASE COUNTER   the label
//
// The label is the start of the node's replication id; see history.go. A field that starts with m is a lease. Each count
// has its own version and leases. The shards of a hot counter are not in this hash, but have their own keys.

const headerField = "h"

// entryNames names the Redis key of each entry.
func entryNames(prefix string, keys []store.CacheKey) namer {
	return func(b []byte, i int) []byte {
		if sharedCounter(keys[i]) != 0 {
			return appendItemKey(b, prefix, keys[i].Item)
		}
		return appendKey(b, prefix, keys[i])
	}
}

// sharedCounter returns k.Counter if the entry is stored in the hash that all counts of its item share. It returns 0 if
// the entry has its own key.
func sharedCounter(k store.CacheKey) likes.Counter {
	if _, stripe := store.KeyOf(k).Whole(); k.User != 0 || stripe >= 0 {
		return 0
	}
	return k.Counter
}

// counterField returns the name of the counter's field in an item's hash, or "" if c is 0.
func counterField(c likes.Counter) string {
	if c == 0 {
		return ""
	}
	return strconv.Itoa(int(c))
}

func appendItemKey(b []byte, prefix string, item likes.Item) []byte {
	b = strconv.AppendInt(append(append(b, prefix...), "i:"...), int64(item.Type), 10)
	return strconv.AppendInt(append(b, ':'), int64(item.ID), 10)
}

// parseItem returns one count from an item's hash. ok is false if the key is malformed and must be deleted.
func parseItem(fields map[string]string, c likes.Counter, h *history) (cell store.CacheEntry, ok bool) {
	header, text := fields[headerField], fields[counterField(c)]
	if text == "" || h == nil || !strings.HasPrefix(header, h.label) {
		return cell, true
	}
	first, second, _ := strings.Cut(text, ":")
	epoch, err1 := strconv.ParseUint(header[labelLen:], 16, 63)
	version, err2 := strconv.ParseUint(first, 16, 63)
	n, err3 := strconv.ParseUint(second, 16, 64)
	if err1 != nil || err2 != nil || err3 != nil {
		return cell, false
	}
	return store.CacheEntry{CacheValue: store.CacheValue{Epoch: likes.Epoch(epoch), Version: int64(version), N: int64(n)}, Present: true}, true //nolint:gosec // N is stored in two's complement
}
