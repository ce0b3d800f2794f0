package auth

import (
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"
)

// cache is an LRU cache of verified tokens. Invalid tokens never enter it, so
// an unauthenticated client cannot evict anything.
type cache struct{ tokens *lru.Cache[string, verified] }

// verified is a token's identity and its expiry, in Unix nanoseconds.
type verified struct {
	id      Identity
	expires int64
}

func newCache(size int) *cache {
	tokens, _ := lru.New[string, verified](size) // cannot fail: auth.New has checked that size is positive
	return &cache{tokens}
}

// get returns the identity of a cached token that has not expired.
func (c *cache) get(token string, now int64) (Identity, bool) {
	v, ok := c.tokens.Get(token)
	return v.id, ok && now < v.expires
}

// put caches a verified token. It copies the string, which could otherwise keep a larger request buffer alive.
func (c *cache) put(token string, id Identity, expires int64) {
	c.tokens.Add(strings.Clone(token), verified{id: id, expires: expires})
}
