package redis

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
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

func (r recents) Get(ctx context.Context, keys []store.CellKey, out []store.Cell) {
	r.getCells(ctx, r.prefix, keys, out)
}

func (r recents) Note(ctx context.Context, keys []store.CellKey, values []store.CellValue, out []error) {
	if !r.checkOrder(values, out) {
		return
	}
	r.writeNamed(ctx, len(keys), r.layout().names(r.prefix, keys), out, func(ctx context.Context, g *group[string], h *history) {
		text := func(i int) string { return string(appendValue(make([]byte, 0, maxTextLen), h.label, values[i])) }
		r.runOnEach(ctx, g, out, recentScript, text, ttl(r.cfg.RecentTTL, h.young(time.Now())).Milliseconds())
	})
}

func (r recents) Drop(ctx context.Context, keys []store.CellKey, out []error) {
	r.unlink(ctx, len(keys), r.layout().names(r.prefix, keys), out)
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

// appliedSuffix ends the name of the hash field that stores [store.Beat.Applied]. The name starts with that of the
// heartbeat's main field. The two fields are separate so that earlier releases of likectl can still parse the main field.
//
// The value is MICROS:APPLIED, where MICROS repeats the heartbeat's time. An earlier release updates only the main field,
// so readers ignore the value if the times in the two fields differ.
const appliedSuffix = ":applied"

// setsSuffix ends the name of the hash field that stores [store.Beat.SetRun]. The value is MICROS:RUN, where MICROS
// repeats the heartbeat's time, as for appliedSuffix.
const setsSuffix = ":sets"

// beatScript stores each heartbeat if it is newer than the stored one. ARGV has four values per heartbeat: the field
// name, MICROS:EPOCH, MICROS:APPLIED and MICROS:RUN. Unix microseconds are below 2^53, so Lua compares them exactly.
var beatScript = driver.NewScript(`
for i = 1, #ARGV, 4 do
  local old = redis.call('HGET', KEYS[1], ARGV[i])
  local was = old and tonumber(string.match(old, '^%d+')) or -1
  if tonumber(string.match(ARGV[i + 1], '^%d+')) > was then
    redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1], ARGV[i] .. '` + appliedSuffix + `', ARGV[i + 2], ARGV[i] .. '` + setsSuffix + `', ARGV[i + 3])
  end
end
return 1`)

var _ store.Beats = (*Store)(nil)

// Beat implements [store.Beats].
func (s *Store) Beat(ctx context.Context, beats []store.Beat) error {
	return s.beatIn(ctx, s.beatsKey(), beats)
}

func (s *Store) beatIn(ctx context.Context, key string, beats []store.Beat) error {
	if len(beats) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	args := make([]any, 0, 4*len(beats))
	for _, b := range beats {
		applied := int64(0)
		if !b.Applied.IsZero() {
			applied = b.Applied.UnixMicro()
		}
		if b.At.Before(time.Unix(0, 0)) || b.Epoch < 0 || applied < 0 {
			return likes.Errorf(likes.ErrInvalid, "beat of database %d, partition %d: at %v in epoch %d, the log applied up to %v",
				b.Cluster, b.Partition, b.At, b.Epoch, b.Applied)
		}
		at := strconv.FormatInt(b.At.UnixMicro(), 10)
		args = append(args, strconv.Itoa(b.Cluster)+":"+strconv.Itoa(b.Partition),
			at+":"+strconv.FormatInt(int64(b.Epoch), 10), at+":"+strconv.FormatInt(applied, 10), at+":"+strconv.FormatInt(b.SetRun, 10))
	}
	if err := s.gate.refusal(); err != nil {
		return writeErr("put", "cluster", err)
	}
	if err := beatScript.Run(ctx, s.client, []string{key}, args...).Err(); err != nil {
		s.client.ReloadState(ctx)
		return likes.Errorf(likes.ErrUncertain, "write %d heartbeats to %s: %w", len(beats), s, err)
	}
	return nil
}

// Beats implements [store.Beats]. It skips malformed heartbeats, which is safe
// because readers then bypass the cache.
func (s *Store) Beats(ctx context.Context) ([]store.Beat, error) {
	if err := s.gate.refusal(); err != nil {
		return nil, readErr("cluster", err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	fields, err := s.client.HGetAll(ctx, s.beatsKey()).Result()
	if err != nil {
		s.client.ReloadState(ctx)
		return nil, likes.Errorf(likes.ErrUnavailable, "read heartbeats in %s: %w", s, err)
	}
	return parseBeats(fields), nil
}

func parseBeats(fields map[string]string) []store.Beat {
	beats := make([]store.Beat, 0, len(fields)/2)
	for field, value := range fields {
		cluster, partition, ok1 := pair(field)
		at, epoch, ok2 := pair(value)
		if !ok1 || !ok2 {
			continue
		}
		b := store.Beat{Cluster: int(cluster), Partition: int(partition), At: time.UnixMicro(at).UTC(), Epoch: likes.Epoch(epoch)}
		switch of, applied, ok := pair(fields[field+appliedSuffix]); {
		case !ok || of != at:
			b.Applied = b.At
		case applied > 0:
			b.Applied = time.UnixMicro(applied).UTC()
		}
		if of, run, ok := pair(fields[field+setsSuffix]); ok && of == at {
			b.SetRun = run
		}
		beats = append(beats, b)
	}
	return beats
}

func (s *Store) beatsKey() string { return s.cfg.Prefix + "beats" }

// pair parses two non-negative integers separated by a colon.
func pair(text string) (a, b int64, ok bool) {
	first, second, ok := strings.Cut(text, ":")
	a, err1 := strconv.ParseInt(first, 10, 64)
	b, err2 := strconv.ParseInt(second, 10, 64)
	return a, b, ok && err1 == nil && err2 == nil && a >= 0 && b >= 0
}
