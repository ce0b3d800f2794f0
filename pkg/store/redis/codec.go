package redis

import (
	"strconv"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A cached value is encoded in fixed-width lower-case hexadecimal, so that Lua scripts can compare values piece by
// piece (order.lua). These are the fields, with their widths in digits:
//
//	label    12   the replication id's first 48 bits, which change at each failover
//	epoch    16
//	version  16   the count's version, or the edge's clock
//	number   1-16 the count, or 0 and 1 for an edge; two's complement
//
// Redis stores a small hash in a compact form, the listpack, if no value exceeds 64 bytes (hash-max-listpack-value). An
// encoded value stays within that limit, so an entry with few leases is a listpack. The label is kept short so that the
// whole listpack also fits in 64 bytes, provided that the count is below 2^32.
const (
	labelLen   = 12
	wordLen    = 16
	minTextLen = labelLen + 2*wordLen + 1
	maxTextLen = labelLen + 3*wordLen

	valueField  = "v"
	leasePrefix = 'm'
)

const hexDigits = "0123456789abcdef"

// appendKey appends an entry's key: e:COUNTER:TYPE:ID:USER for an edge, or c:COUNTER:TYPE:ID for a shard of a hot
// counter, behind a Redis Cluster hash tag.
func appendKey(b []byte, prefix string, k store.CacheKey) []byte {
	b = append(b, prefix...)
	if _, stripe := (store.Key{Counter: k.Counter}).Whole(); stripe >= 0 {
		b = append(b, shardTag(k.Item, stripe)...)
	}
	if k.User == 0 {
		b = append(b, 'c', ':')
	} else {
		b = append(b, 'e', ':')
	}
	b = append(strconv.AppendInt(b, int64(k.Counter), 10), ':')
	b = append(strconv.AppendInt(b, int64(k.Item.Type), 10), ':')
	b = strconv.AppendInt(b, int64(k.Item.ID), 10)
	if k.User != 0 {
		b = strconv.AppendInt(append(b, ':'), int64(k.User), 10)
	}
	return b
}

// appendValue appends the encoding of v to b. The label is the start of the node's replication id.
func appendValue(b []byte, label string, v store.CacheValue) []byte {
	b = append(b, label...)
	b = appendWord(b, uint64(v.Epoch))            //nolint:gosec // checkOrder rejects a negative epoch
	b = appendWord(b, uint64(v.Version))          //nolint:gosec // checkOrder rejects a negative version
	return strconv.AppendUint(b, uint64(v.N), 16) //nolint:gosec // a negative N is stored in two's complement
}

func appendWord(b []byte, n uint64) []byte {
	for shift := 60; shift >= 0; shift -= 4 {
		b = append(b, hexDigits[n>>shift&15])
	}
	return b
}

// parseValue is the inverse of appendValue. It returns false for malformed input.
func parseValue(text string) (label string, v store.CacheValue, ok bool) {
	if len(text) < minTextLen || len(text) > maxTextLen {
		return "", v, false
	}
	label = text[:labelLen]
	_, ok0 := parseWord(label)
	epoch, ok1 := parseWord(text[labelLen : labelLen+wordLen])
	version, ok2 := parseWord(text[labelLen+wordLen : labelLen+2*wordLen])
	n, ok3 := parseWord(text[labelLen+2*wordLen:])
	v = store.CacheValue{Epoch: likes.Epoch(epoch), Version: int64(version), N: int64(n)} //nolint:gosec // the signs are checked below; N may be negative
	return label, v, ok0 && ok1 && ok2 && ok3 && v.Epoch >= 0 && v.Version >= 0
}

// parseWord reads up to 16 lower-case hexadecimal digits.
func parseWord(s string) (n uint64, ok bool) {
	for i := range len(s) {
		switch c := s[i]; {
		case c >= '0' && c <= '9':
			n = n<<4 | uint64(c-'0')
		case c >= 'a' && c <= 'f':
			n = n<<4 | uint64(c-'a'+10)
		default:
			return 0, false
		}
	}
	return n, true
}

// leaseField returns the name of the hash field that stores a lease: "m" followed by the 16-byte lease id.
func leaseField(id store.LeaseID) string {
	var b [1 + len(id)]byte
	b[0] = leasePrefix
	copy(b[1:], id[:])
	return string(b[:])
}
