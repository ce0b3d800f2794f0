package redis

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// keysPerScript is the maximum number of entries that one call of put.lua writes. Batching them pays, because starting
// a script costs Redis nearly as much as writing an entry.
const keysPerScript = 64

// putEntry holds the arguments of put.lua for one cache entry, and the resulting error.
type putEntry struct {
	key, text string
	ttl       int64  // milliseconds
	kind      string // "u" for an unlike, the field name for a count in an item's hash, or else empty
	baseTTL   time.Duration
	err       error
}

// putMode holds the arguments shared by all entries of a script call.
type putMode struct{ field, label string }

// minProbed is the number of entries from which a Put without a lease first asks which of them exist. Most do not, and
// asking costs Redis a fifth of what the script does. For fewer entries, a second round trip would cost more.
const minProbed = 8

// checkOrder fails all entries if a value cannot be encoded, and reports whether all can.
func (s *Store) checkOrder(values []store.CacheValue, out []error) bool {
	clear(out)
	for _, v := range values {
		if v.Epoch < 0 || v.Version < 0 {
			fill(out, likes.Errorf(likes.ErrInvalid, "put cache entries in %s: epoch %d and version %d do not order, want 0 or more", s, v.Epoch, v.Version))
			return false
		}
	}
	return true
}

// Put implements [store.SharedCache].
func (s *Store) Put(ctx context.Context, id store.LeaseID, keys []store.CacheKey, values []store.CacheValue, out []error) {
	if !s.checkOrder(values, out) {
		return
	}
	field := ""
	if id != (store.LeaseID{}) {
		field = leaseField(id)
	}

	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := s.puts.Get().(*batch[putEntry]) //nolint:forcetypeassert // the pool holds only this type
	defer s.puts.Put(b)

	b.splitNamed(ctx, s, len(keys), entryNames(s.cfg.Prefix, keys),
		func(c *putEntry, i int, key string) {
			c.key = key
			c.baseTTL = s.cfg.RecentTTL
			c.kind = counterField(sharedCounter(keys[i]))
			if keys[i].User != 0 && values[i].N == 0 {
				c.kind = "u"
			}
			if keys[i].User == 0 {
				c.baseTTL = s.cfg.CounterTTL
			}
		},
		func(i int, err error) { out[i] = writeErr("put", "cluster", err) })
	b.run(func(g *group[putEntry]) {
		if field == "" && len(keys) >= minProbed {
			s.skipMissing(ctx, g, out)
		}
		if len(g.at) > 0 {
			s.put(ctx, g, field, values, out)
		}
	})
}

// skipMissing leaves in the group only the entries that exist. A missing entry has no lease to
// revoke, and whoever takes one later reads the database after the caller's commit.
func (s *Store) skipMissing(ctx context.Context, g *group[putEntry], out []error) {
	for _, c := range g.cells[:len(g.at)] {
		g.cmds = append(g.cmds, driver.NewStringSliceCmd(ctx, "hgetall", &c.key))
	}
	info := g.send(ctx, g.cmds, true)
	if err := info.Err(); err != nil || g.node.observe(info.Val(), time.Now()) == nil { // a replica may lack an entry that exists
		s.failAll(ctx, "put", g.node, g.at, out, cmp.Or(err, errReplica))
		g.at = g.at[:0]
		return
	}
	var errs errorCache
	left := 0
	for n, i := range g.at {
		fields, _ := g.cmds[n].(*driver.StringSliceCmd)
		switch err := g.cmds[n].Err(); {
		case err != nil && !wrongType(err):
			out[i] = s.writeFailed(ctx, "put", g.node, err, &errs)
		case err != nil || len(fields.Val()) > 0:
			g.at[left], g.cells[left], g.cells[n] = i, g.cells[n], g.cells[left]
			left++
		}
	}
	g.at = g.at[:left]
}

// put writes the cache entries that are on one node.
func (s *Store) put(ctx context.Context, g *group[putEntry], field string, values []store.CacheValue, out []error) {
	h, err := s.history(ctx, g.client, g.node)
	if err != nil {
		s.failAll(ctx, "put", g.node, g.at, out, err)
		return
	}
	for _, i := range g.at {
		g.text = appendValue(g.text, h.label, values[i])
		g.ends = append(g.ends, len(g.text))
	}
	all, from := string(g.text), 0
	young := h.young(time.Now())
	for n, end := range g.ends {
		c := g.cells[n]
		c.text, from = all[from:end], end
		c.ttl = ttl(c.baseTTL, young).Milliseconds()
	}
	mode := &putMode{field: field, label: h.label}
	s.inBatches(g.node, len(g.at), func(keys int) bool { return s.runScripts(ctx, g, mode, keys) })
	var errs errorCache
	for n, i := range g.at {
		if err := g.cells[n].err; err != nil {
			out[i] = s.writeFailed(ctx, "put", g.node, err, &errs)
		}
	}
}

// inBatches calls run with the number of keys to pass to each call of a script: several for a standalone server, and one
// for a cluster. If a server rejects a multi-key call, as a cluster proxy does, inBatches falls back to single keys.
// The fallback lasts only a minute, because the cause may have been temporary.
func (s *Store) inBatches(n *node, entries int, run func(keys int) (anyRefused bool)) {
	if entries == 1 || !s.standalone.Load() || time.Now().Unix() < n.oneKeyUntil.Load() {
		run(1)
	} else if run(keysPerScript) {
		n.oneKeyUntil.Store(time.Now().Add(time.Minute).Unix())
		run(1)
	}
}

// runScripts runs put.lua with the given number of keys per call, and stores any error in the affected entries. It
// reports whether the node rejected any call.
func (s *Store) runScripts(ctx context.Context, g *group[putEntry], mode *putMode, keys int) (anyRefused bool) {
	cells := g.cells[:len(g.at)]
	g.cmds = g.cmds[:0]
	for some := range slices.Chunk(cells, keys) {
		g.cmds = append(g.cmds, s.putCommand(ctx, mode, some))
	}
	g.execScripts(ctx, putScript)
	for i, c := range cells {
		c.err = g.cmds[i/keys].Err()
		if c.err != nil && refused(c.err) {
			anyRefused = true
		}
	}
	return anyRefused
}

// putCommand builds one call of put.lua. It passes the arguments as pointers, because converting a pointer to an
// interface does not allocate.
func (s *Store) putCommand(ctx context.Context, mode *putMode, cells []*putEntry) driver.Cmder {
	args := append(make([]any, 0, 5+4*len(cells)), "evalsha", putScript.Hash(), len(cells))
	for _, c := range cells {
		args = append(args, &c.key)
	}
	args = append(args, &mode.field, &mode.label)
	for _, c := range cells {
		args = append(args, &c.text, &c.ttl, &c.kind)
	}
	return driver.NewIntCmd(ctx, args...)
}

// ttl returns the given TTL with 10% jitter, so that entries filled together do not expire together. It returns
// youngTTL instead if the node's replication id is new.
func ttl(baseTTL time.Duration, young bool) time.Duration {
	if young {
		return youngTTL
	}
	return baseTTL - baseTTL/10 + rand.N(baseTTL/5) //nolint:gosec // jitter does not need secure random numbers
}
