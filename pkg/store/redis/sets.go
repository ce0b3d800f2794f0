package redis

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The cached reactions of a user are one Redis string. It starts with the replication id label (see history.go). The
// rest is either "v" followed by the data, or "m" followed by a lease id.

var _ store.SetCache = (*Store)(nil)

// putSetScript stores the entry ARGV[2] if the key still holds the lease ARGV[1]. ARGV[3] is the TTL in milliseconds.
var putSetScript = driver.NewScript(`
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3]) end
return 1`)

func appendUserKey(b []byte, prefix string, user likes.UserID) []byte {
	return strconv.AppendInt(append(append(b, prefix...), "u:"...), int64(user), 10)
}

// byNode groups the users' keys by Redis node, and calls run for each group concurrently.
func (s *Store) byNode(ctx context.Context, users []likes.UserID, fail func(i int, err error), run func(context.Context, *group[string])) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := batch[string]{fresh: func() *string { return new(string) }}
	b.splitNamed(ctx, s, len(users), func(b []byte, i int) []byte { return appendUserKey(b, s.cfg.Prefix, users[i]) },
		func(c *string, _ int, key string) { *c = key }, fail)
	b.run(func(g *group[string]) { run(ctx, g) })
}

// GetSets implements [store.SetCache].
func (s *Store) GetSets(ctx context.Context, users []likes.UserID, out []store.CachedSet) {
	clear(out)
	s.byNode(ctx, users, func(i int, err error) { out[i].Err = readErr("cluster", err) }, func(ctx context.Context, g *group[string]) {
		gets := make([]*driver.StringCmd, len(g.at))
		h, err := readInHistory(ctx, s, g, func(n int) driver.Cmder {
			gets[n] = driver.NewStringCmd(ctx, "get", g.cells[n])
			return gets[n]
		})
		var errs shared
		for n, i := range g.at {
			if err := cmp.Or(unlessMissing(gets[n].Err()), err); err != nil {
				out[i].Err = s.readFailed(ctx, g.node, err, &errs)
			} else if text := gets[n].Val(); h != nil && strings.HasPrefix(text, h.label+valueField) {
				out[i].Data = text[labelLen+len(valueField):]
			}
		}
	})
}

// LeaseSet implements [store.SetCache].
func (s *Store) LeaseSet(ctx context.Context, user likes.UserID, lease store.MarkID) error {
	return s.writeSet(ctx, user, func(ctx context.Context, c *driver.Client, key string, h *history) error {
		return c.Set(ctx, key, h.label+markField(lease), markTTL).Err()
	})
}

// PutSet implements [store.SetCache].
func (s *Store) PutSet(ctx context.Context, user likes.UserID, lease store.MarkID, data string) error {
	return s.writeSet(ctx, user, func(ctx context.Context, c *driver.Client, key string, h *history) error {
		life := ttl(s.cfg.CounterTTL, h.young(time.Now()))
		return putSetScript.Run(ctx, c, []string{key}, h.label+markField(lease), h.label+valueField+data, life.Milliseconds()).Err()
	})
}

func (s *Store) writeSet(ctx context.Context, user likes.UserID, write func(context.Context, *driver.Client, string, *history) error) (failed error) {
	s.byNode(ctx, []likes.UserID{user}, func(_ int, err error) { failed = writeErr("put", "cluster", err) }, func(ctx context.Context, g *group[string]) {
		h, err := s.history(ctx, g.client, g.node)
		if err == nil {
			err = write(ctx, g.client, *g.cells[0], h)
		}
		if err != nil {
			failed = s.writeFailed(ctx, "put", g.node, err, new(shared))
		}
	})
	return failed
}

// DropSets implements [store.SetCache].
func (s *Store) DropSets(ctx context.Context, users []likes.UserID, out []error) {
	s.unlink(ctx, len(users), func(b []byte, i int) []byte { return appendUserKey(b, s.cfg.Prefix, users[i]) }, out)
}
