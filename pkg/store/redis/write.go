package redis

import (
	"context"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// markTTL is the minimum lifetime of a lease on an empty entry. It exceeds the duration of any operation.
const markTTL = 20 * time.Second

// markCell holds the commands that take a lease on one cache entry.
type markCell struct {
	key, field, label string
	set               *driver.IntCmd
	expire            *driver.IntCmd
}

func (s *Store) newMark() *markCell {
	c := new(markCell)
	c.set = driver.NewIntCmd(s.base, "hset", &c.key, &c.field, &c.label)
	c.expire = driver.NewIntCmd(s.base, "pexpire", &c.key, markTTL.Milliseconds(), "nx")
	return c
}

// Mark implements [store.Cells].
func (s *Store) Mark(ctx context.Context, id store.MarkID, keys []store.CellKey, out []error) {
	clear(out)
	if id == (store.MarkID{}) {
		fill(out, likes.Errorf(likes.ErrInvalid, "mark cache entries in %s: the mark has no id", s))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := s.marks.Get().(*batch[markCell]) //nolint:forcetypeassert // the pool holds only this type
	defer s.marks.Put(b)
	field := markField(id)
	b.splitNamed(ctx, s, len(keys), cellNames(s.cfg.Prefix, keys),
		func(c *markCell, i int, key string) {
			c.key, c.field = key, field+counterField(sharedCounter(keys[i]))
		},
		func(i int, err error) { out[i] = writeErr("mark", "cluster", err) })
	b.run(func(g *group[markCell]) { s.mark(ctx, g, out) })
}

// mark takes a lease on each of the group's cache entries, which are all on one node.
func (s *Store) mark(ctx context.Context, g *group[markCell], out []error) {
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

// dropCell holds the command that deletes one entry.
type dropCell struct {
	key    string
	unlink *driver.IntCmd
}

func (s *Store) newDrop() *dropCell {
	c := new(dropCell)
	c.unlink = driver.NewIntCmd(s.base, "unlink", &c.key)
	return c
}

// Drop implements [store.Cells].
func (s *Store) Drop(ctx context.Context, keys []store.CellKey, out []error) {
	if err := s.gate.refusal(); err != nil {
		fill(out, writeErr("drop", "cluster", err))
		return
	}
	s.unlink(ctx, len(keys), cellNames(s.cfg.Prefix, keys), out)
}

func (s *Store) unlink(ctx context.Context, keys int, name namer, out []error) {
	clear(out)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := s.drops.Get().(*batch[dropCell]) //nolint:forcetypeassert // the pool holds only this type
	defer s.drops.Put(b)
	b.splitUnchecked(ctx, s, keys, name,
		func(c *dropCell, _ int, key string) { c.key = key },
		func(i int, err error) { out[i] = writeErr("drop", "cluster", err) })
	b.run(func(g *group[dropCell]) {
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
