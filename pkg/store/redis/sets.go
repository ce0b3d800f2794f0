package redis

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/cache/capped"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The cached reactions of a user are one Redis string. It starts with the replication id label (see history.go). The
// rest is a kind and a lease id, followed by the data unless the kind is "m", which stands for the lease itself.
const (
	// setKind accepts notes. youngSetKind does not, so that a set from just after a failover cannot outlive its short TTL.
	setKind, youngSetKind = "w", "y"
	setHeaderLen          = labelLen + 1 + len(store.LeaseID{})
	// maxSetBytes ends the growth of a set that is written to but never read.
	maxSetBytes = 1 << 20
	// A process keeps up to maxLargeSets bytes of the sets that exceed largeSet, and only asks whether they have changed.
	largeSet, maxLargeSets = 1 << 10, 48 << 20
)

type largeSets struct {
	mu    sync.Mutex
	texts *capped.Map[likes.UserID, string]
}

func (l *largeSets) get(user likes.UserID) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, _ := l.texts.Get(user)
	return text
}

func (l *largeSets) put(user likes.UserID, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.texts.Delete(user)
	if len(text) > largeSet {
		l.texts.Put(user, text)
	}
}

var _ store.SetCache = (*Store)(nil)

// These scripts take one argument for each key, and then the shared arguments.
var (
	// putSetsScript stores each entry if its key still holds the lease. The last argument is the TTL in milliseconds.
	putSetsScript = driver.NewScript(`
for i, key in ipairs(KEYS) do
  if redis.pcall('GET', key) == ARGV[#KEYS + 1] then redis.call('SET', key, ARGV[i], 'PX', ARGV[#KEYS + 2]) end
end
return 1`)
	// appendToSetsScript appends to each set that is below the size limit. It deletes anything else, including a lease.
	appendToSetsScript = driver.NewScript(`
for i, key in ipairs(KEYS) do
  local kind = redis.pcall('GETRANGE', key, '12', '12')
  local size = kind == '` + setKind + `' and redis.pcall('APPEND', key, ARGV[i])
  if kind ~= '' and (type(size) ~= 'number' or size > tonumber(ARGV[#KEYS + 1])) then redis.call('DEL', key) end
end
return 1`)
)

func appendUserKey(b []byte, prefix string, user likes.UserID) []byte {
	return strconv.AppendInt(append(append(b, prefix...), "u:"...), int64(user), 10)
}

// SetSlot returns the range of hash slots that has a user's set; see [store.SetSlots].
func (s *Store) SetSlot(user likes.UserID) uint8 {
	slot := crc16(string(appendUserKey(nil, s.cfg.Prefix, user))) % clusterSlots
	return uint8(slot / (clusterSlots / 256)) //nolint:gosec // it is below 256
}

func (s *Store) setNames(users []likes.UserID) namer {
	return func(b []byte, i int) []byte { return appendUserKey(b, s.cfg.Prefix, users[i]) }
}

// GetSets implements [store.SetCache]. It makes a second round trip if a large set was replaced.
func (s *Store) GetSets(ctx context.Context, users []likes.UserID, out []store.CachedSet) {
	clear(out)
	s.byNode(ctx, len(users), s.setNames(users), func(i int, err error) { out[i].Err = readErr("cluster", err) }, func(ctx context.Context, g *group[string]) {
		known := make([]string, len(users))
		for _, i := range g.at {
			known[i] = s.large.get(users[i])
		}
		for len(g.at) > 0 {
			s.getSets(ctx, g, users, known, out)
			clear(known)
		}
	})
}

// getSets reads the sets of one node. Of a known set it reads only the appended changes, and then the header, whose lease id
// shows whether it is still the same set. It leaves in g the sets that must be read whole.
func (s *Store) getSets(ctx context.Context, g *group[string], users []likes.UserID, known []string, out []store.CachedSet) {
	rests := make([]*driver.StringCmd, len(g.at))
	headers := make([]*driver.StringCmd, len(g.at))
	g.cmds = g.cmds[:0]
	h, infoErr := readInHistory(ctx, s, g, func(n int) driver.Cmder {
		if known[g.at[n]] == "" {
			rests[n] = driver.NewStringCmd(ctx, "get", g.cells[n])
			return rests[n]
		}
		rests[n] = driver.NewStringCmd(ctx, "getrange", g.cells[n], len(known[g.at[n]]), maxSetBytes)
		g.cmds = append(g.cmds, rests[n])
		headers[n] = driver.NewStringCmd(ctx, "getrange", g.cells[n], 0, setHeaderLen-1)
		return headers[n]
	})

	var errs errorCache
	left := 0
	for n, i := range g.at {
		switch err := cmp.Or(unlessMissing(rests[n].Err()), infoErr); {
		case headers[n] != nil && infoErr == nil && (err != nil || headers[n].Val() != known[i][:setHeaderLen]):
			g.at[left], g.cells[left] = i, g.cells[n]
			left++
		case err != nil:
			out[i].Err = s.readFailed(ctx, g.node, err, &errs)
		default:
			text := known[i] + rests[n].Val()
			out[i].Data = setData(text, h, setKind+youngSetKind)
			if out[i].Data == "" {
				text = ""
			}
			s.large.put(users[i], text)
		}
	}
	g.at = g.at[:left]
}

// setData returns the data of an entry if it is of the given history and of one of the kinds, and otherwise "".
func setData(text string, h *history, kinds string) string {
	if h == nil || len(text) < setHeaderLen || text[:labelLen] != h.label || strings.IndexByte(kinds, text[labelLen]) < 0 {
		return ""
	}
	return text[setHeaderLen:]
}

// LeaseSet implements [store.SetCache].
func (s *Store) LeaseSet(ctx context.Context, user likes.UserID, lease store.LeaseID) error {
	var out [1]store.CachedSet
	s.TakeSets(ctx, []likes.UserID{user}, lease, out[:])
	return out[0].Err
}

// TakeSets is like LeaseSet for several users, and returns the entries that the lease has replaced.
func (s *Store) TakeSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, out []store.CachedSet) {
	clear(out)
	errs := make([]error, len(users))
	s.writeNamed(ctx, len(users), s.setNames(users), errs, func(ctx context.Context, g *group[string], h *history) {
		g.alone = true
		swaps := make([]*driver.StringCmd, len(g.at))
		now, _ := readInHistory(ctx, s, g, func(n int) driver.Cmder {
			swaps[n] = driver.NewStringCmd(ctx, "set", g.cells[n], h.label+leaseField(lease), "px", entryLeaseTTL.Milliseconds(), "get")
			return swaps[n]
		})
		for n, i := range g.at {
			if err := swaps[n].Err(); err != nil && wrongType(err) {
				s.remove(ctx, g.client, []string{*g.cells[n]})
			}
			out[i].Data = setData(swaps[n].Val(), now, setKind)
			errs[i] = unlessMissing(swaps[n].Err())
		}
	})
	for i, err := range errs {
		out[i].Err = err
	}
}

// PutSet implements [store.SetCache].
func (s *Store) PutSet(ctx context.Context, user likes.UserID, lease store.LeaseID, data string) error {
	var out [1]error
	s.PutSets(ctx, []likes.UserID{user}, lease, []string{data}, out[:])
	return out[0]
}

// PutSets is like PutSet for several users.
func (s *Store) PutSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, data []string, out []error) {
	s.writeNamed(ctx, len(users), s.setNames(users), out, func(ctx context.Context, g *group[string], h *history) {
		g.alone = true
		kind, young := setKind, h.young(time.Now())
		if young {
			kind = youngSetKind
		}
		entry := func(i int) string { return h.label + kind + string(lease[:]) + data[i] }
		s.runOnEach(ctx, g, out, putSetsScript, entry, h.label+leaseField(lease), ttl(s.cfg.CounterTTL, young).Milliseconds())
	})
}

// NoteInSets appends a note to the data of each user's entry, or else removes the entry or lease.
func (s *Store) NoteInSets(ctx context.Context, users []likes.UserID, notes []string, out []error) {
	s.writeNamed(ctx, len(users), s.setNames(users), out, func(ctx context.Context, g *group[string], _ *history) {
		s.runOnEach(ctx, g, out, appendToSetsScript, func(i int) string { return notes[i] }, maxSetBytes)
	})
}

// DropSets implements [store.SetCache].
func (s *Store) DropSets(ctx context.Context, users []likes.UserID, out []error) {
	s.unlink(ctx, len(users), s.setNames(users), out)
}
