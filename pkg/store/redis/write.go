package redis

import (
	"context"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// entryLeaseTTL is the minimum lifetime of a lease on an empty entry. It exceeds the duration of any operation.
const entryLeaseTTL = 20 * time.Second

// leaseEntry holds the commands that take a lease on one cache entry.
type leaseEntry struct {
	key, field, label string
	set               *driver.IntCmd
	expire            *driver.IntCmd
}

func (s *Store) newMark() *leaseEntry {
	c := new(leaseEntry)
	c.set = driver.NewIntCmd(s.base, "hset", &c.key, &c.field, &c.label)
	c.expire = driver.NewIntCmd(s.base, "pexpire", &c.key, entryLeaseTTL.Milliseconds(), "nx")
	return c
}

// TakeLeases implements [store.SharedCache].
func (s *Store) TakeLeases(ctx context.Context, id store.LeaseID, keys []store.CacheKey, out []error) {
	clear(out)
	if id == (store.LeaseID{}) {
		fill(out, likes.Errorf(likes.ErrInvalid, "mark cache entries in %s: the mark has no id", s))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := s.marks.Get().(*batch[leaseEntry]) //nolint:forcetypeassert // the pool holds only this type
	defer s.marks.Put(b)
	field := leaseField(id)
	b.splitNamed(ctx, s, len(keys), entryNames(s.cfg.Prefix, keys),
		func(c *leaseEntry, i int, key string) {
			c.key, c.field = key, field+counterField(sharedCounter(keys[i]))
		},
		func(i int, err error) { out[i] = writeErr("mark", "cluster", err) })
	b.run(func(g *group[leaseEntry]) { s.mark(ctx, g, out) })
}

// mark takes a lease on each of the group's cache entries, which are all on one node.
func (s *Store) mark(ctx context.Context, g *group[leaseEntry], out []error) {
	h, err := s.history(ctx, g.client, g.node)
	if err != nil {
		s.failAll(ctx, "mark", g.node, g.at, out, err)
		return
	}
	for _, c := range g.cells[:len(g.at)] {
		c.label = h.label
		g.cmds = append(g.cmds, c.set, c.expire)
	}
	g.exec(ctx)
	var malformed []string
	var errs errorCache
	for n, i := range g.at {
		c := g.cells[n]
		if err := c.set.Err(); err != nil {
			if wrongType(err) {
				malformed = append(malformed, c.key)
			}
			out[i] = s.writeFailed(ctx, "mark", g.node, err, &errs)
		} else if err := c.expire.Err(); err != nil {
			out[i] = s.writeFailed(ctx, "mark", g.node, err, &errs)
		}
	}
	s.remove(ctx, g.client, malformed)
}

// history returns the replication id with which to label values written to a node. It queries the node if needed.
func (s *Store) history(ctx context.Context, client *driver.Client, n *node) (*history, error) {
	if h := n.known(); h != nil {
		return h, nil
	}
	info, err := client.Info(ctx, "replication").Result()
	if err != nil {
		return nil, err
	}
	if h := n.observe(info, time.Now()); h != nil {
		return h, nil
	}
	return nil, errReplica
}

// writeFailed translates one entry's error. If a node is down, all its entries share one error.
func (s *Store) writeFailed(ctx context.Context, what string, n *node, err error, errs *errorCache) error {
	return errs.of(err, func(err error) error {
		if !isKeyError(err) {
			s.failed(ctx, n, err)
		}
		return writeErr(what, n.name, err)
	})
}

func (s *Store) failAll(ctx context.Context, what string, n *node, at []int, out []error, err error) {
	var errs errorCache
	for _, i := range at {
		out[i] = s.writeFailed(ctx, what, n, err, &errs)
	}
}

// dropEntry holds the command that deletes one entry.
type dropEntry struct {
	key    string
	unlink *driver.IntCmd
}

func (s *Store) newDrop() *dropEntry {
	c := new(dropEntry)
	c.unlink = driver.NewIntCmd(s.base, "unlink", &c.key)
	return c
}

// Drop implements [store.SharedCache].
func (s *Store) Drop(ctx context.Context, keys []store.CacheKey, out []error) {
	if err := s.gate.refusal(); err != nil {
		fill(out, writeErr("drop", "cluster", err))
		return
	}
	s.unlink(ctx, len(keys), entryNames(s.cfg.Prefix, keys), out)
}

func (s *Store) unlink(ctx context.Context, keys int, name namer, out []error) {
	clear(out)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := s.drops.Get().(*batch[dropEntry]) //nolint:forcetypeassert // the pool holds only this type
	defer s.drops.Put(b)
	b.splitUnchecked(ctx, s, keys, name,
		func(c *dropEntry, _ int, key string) { c.key = key },
		func(i int, err error) { out[i] = writeErr("drop", "cluster", err) })
	b.run(func(g *group[dropEntry]) {
		for _, c := range g.cells[:len(g.at)] {
			g.cmds = append(g.cmds, c.unlink)
		}
		g.exec(ctx)
		var errs errorCache
		for n, i := range g.at {
			if err := g.cells[n].unlink.Err(); err != nil {
				out[i] = s.writeFailed(ctx, "drop", g.node, err, &errs)
			}
		}
	})
}

func fill(out []error, err error) {
	for i := range out {
		out[i] = err
	}
}
