package redis

import (
	"context"
	"slices"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/store"
)

// recentPrefix starts the keys of recently written edges. These are written without a lease, so they must be kept apart
// from ordinary cached edges, which require one.
const recentPrefix = "r:"

// recents implements [store.Recents]. Its entries are written without a lease.
type recents struct {
	*Store
	prefix string
}

var _ store.Recents = recents{}

// Recents returns the cache of recently written edges.
func (s *Store) Recents() store.Recents { return recents{s, s.cfg.Prefix + recentPrefix} }

func (r recents) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	r.getEntries(ctx, r.prefix, keys, out)
}

func (r recents) Note(ctx context.Context, keys []store.CacheKey, values []store.CacheValue, out []error) {
	if !r.checkOrder(values, out) {
		return
	}
	r.writeNamed(ctx, len(keys), entryNames(r.prefix, keys), out, func(ctx context.Context, g *group[string], h *history) {
		text := func(i int) string { return string(appendValue(make([]byte, 0, maxTextLen), h.label, values[i])) }
		r.runOnEach(ctx, g, out, recentScript, text, ttl(r.cfg.RecentTTL, h.young(time.Now())).Milliseconds())
	})
}

func (r recents) Drop(ctx context.Context, keys []store.CacheKey, out []error) {
	r.unlink(ctx, len(keys), entryNames(r.prefix, keys), out)
}

// shortenScript lowers the TTL of each entry that is not newer than its argument, a stored clock. The last argument is the TTL.
var shortenScript = driver.NewScript(orderLua + `
for i, key in ipairs(KEYS) do
  local v = redis.pcall('HGET', key, 'v')
  if type(v) == 'string' and not before(ARGV[i], string.sub(v, 29, 44)) then redis.call('PEXPIRE', key, ARGV[#KEYS + 1], 'LT') end
end
return 1`)

// ShortenRecents lets the recent operations that the stored writes cover expire within ttl. After a failure they keep
// their full TTL, which costs only memory.
func (s *Store) ShortenRecents(ctx context.Context, stored []store.Write, ttl time.Duration) {
	prefix := s.cfg.Prefix + recentPrefix
	for some := range slices.Chunk(stored, evictBatch) {
		name := func(b []byte, i int) []byte { return appendKey(b, prefix, some[i].Edge) }
		clock := func(i int) string { return string(appendWord(nil, uint64(some[i].Clock))) } //nolint:gosec // clocks are positive
		errs := make([]error, len(some))
		s.byNode(ctx, len(some), name, func(int, error) {}, func(ctx context.Context, g *group[string]) {
			s.runOnEach(ctx, g, errs, shortenScript, clock, ttl.Milliseconds())
		})
	}
}
