package redis

import (
	"cmp"
	"context"
	"errors"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// getEntry holds the commands that can read one cache entry. Its cmd method picks one of the three.
type getEntry struct {
	key  string
	edge bool
	// shared is the counter to read if all counts of the item share one hash, and 0 otherwise. A call
	// reads each such hash only once. The field named first points to the getEntry whose command reads it.
	shared  likes.Counter
	first   *getEntry
	counter *driver.StringCmd
	fields  *driver.StringSliceCmd
	item    *driver.MapStringStringCmd
}

func (s *Store) newGet() *getEntry {
	c := new(getEntry)
	c.counter = driver.NewStringCmd(s.base, "hget", &c.key, valueField)
	c.fields = driver.NewStringSliceCmd(s.base, "hgetall", &c.key)
	c.item = driver.NewMapStringStringCmd(s.base, "hgetall", &c.key)
	return c
}

func (c *getEntry) cmd() driver.Cmder {
	if c.shared != 0 {
		return c.item
	}
	if c.edge {
		return c.fields
	}
	return c.counter
}

// Get implements [store.SharedCache].
func (s *Store) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	s.getEntries(ctx, s.cfg.Prefix, keys, out)
}

func (s *Store) getEntries(ctx context.Context, prefix string, keys []store.CacheKey, out []store.CacheEntry) {
	limited, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	clear(out)
	b := s.gets.Get().(*batch[getEntry]) //nolint:forcetypeassert // the pool holds only this type
	defer s.gets.Put(b)
	b.splitNamed(limited, s, len(keys), entryNames(prefix, keys),
		func(c *getEntry, i int, key string) {
			c.key = key
			c.edge = keys[i].User != 0
			c.shared = sharedCounter(keys[i])
		},
		func(i int, err error) { out[i].Err = readErr("cluster", err) })
	b.run(func(g *group[getEntry]) { s.get(limited, g, out) })
}

// readInHistory sends INFO replication and the group's read commands in one pipeline. It returns the node's replication
// id, or nil if the node is not a master.
func readInHistory[T any](ctx context.Context, s *Store, g *group[T], command func(n int) driver.Cmder) (h *history, err error) {
	for n := range g.at {
		if c := command(n); c != nil {
			g.cmds = append(g.cmds, c)
		}
	}
	info := g.send(ctx, g.cmds, true)
	if info.Err() == nil {
		h = g.node.observe(info.Val(), time.Now())
		if h == nil {
			s.failed(ctx, g.node, errReplica)
		}
	}
	return h, info.Err()
}

func (s *Store) readFailed(ctx context.Context, n *node, err error, errs *errorCache) error {
	return errs.of(err, func(err error) error {
		s.failed(ctx, n, err)
		return readErr(n.name, err)
	})
}

// get reads the cache entries that are on one node.
func (s *Store) get(ctx context.Context, g *group[getEntry], out []store.CacheEntry) {
	items := map[string]*getEntry{}
	h, infoErr := readInHistory(ctx, s, g, func(n int) driver.Cmder {
		c := g.cells[n]
		if c.shared != 0 {
			c.first = items[c.key]
			if c.first != nil {
				return nil
			}
			c.first, items[c.key] = c, c
		}
		return c.cmd()
	})
	var errs errorCache
	var malformed []string
	for n, i := range g.at {
		c := g.cells[n]
		cell, ok, err := c.read(h)
		if err = cmp.Or(err, infoErr); err != nil {
			out[i].Err = s.readFailed(ctx, g.node, err, &errs)
			continue
		}
		out[i] = cell
		if !ok {
			malformed = append(malformed, c.key)
		}
	}
	s.remove(ctx, g.client, malformed)
}

// read parses the reply for one cache entry. The entry is a miss if h is nil, or if the value was written under a
// different replication id than h. ok is false if the key is malformed and must be deleted.
func (c *getEntry) read(h *history) (cell store.CacheEntry, ok bool, err error) {
	if c.shared != 0 {
		fields, err := c.first.item.Result()
		if err != nil {
			return cell, !wrongType(err), unlessMissing(err)
		}
		cell, ok = parseItem(fields, c.shared, h)
		return cell, ok, nil
	}

	text, found := "", false
	if c.edge {
		fields, err := c.fields.Result()
		if err != nil {
			return cell, !wrongType(err), unlessMissing(err)
		}
		for i := 0; i+1 < len(fields); i += 2 {
			switch field := fields[i]; {
			case field == valueField:
				text, found = fields[i+1], true
			case field != "" && field[0] == leasePrefix && h != nil && fields[i+1] == h.label:
				cell.Leased = true
			}
		}
	} else {
		if text, err = c.counter.Result(); err != nil {
			return cell, !wrongType(err), unlessMissing(err)
		}
		found = true
	}
	if !found {
		return cell, true, nil
	}

	label, value, ok := parseValue(text)
	if ok && h != nil && label == h.label {
		cell.CacheValue, cell.Present = value, true
	}
	return cell, ok, nil
}

// unlessMissing returns nil if err only indicates a cache miss. Otherwise it returns err.
func unlessMissing(err error) error {
	if err == nil || errors.Is(err, driver.Nil) || wrongType(err) {
		return nil
	}
	return err
}

// remove deletes malformed keys. It ignores errors, since the next read tries again.
func (s *Store) remove(ctx context.Context, client *driver.Client, keys []string) {
	if len(keys) == 0 {
		return
	}
	s.cfg.Logger.WarnContext(ctx, "redis keys held no valid cache entry and were removed: another program writes to them", "keys", len(keys), "one", keys[0])
	p := client.Pipeline()
	for _, k := range keys {
		p.Unlink(ctx, k)
	}
	_, _ = p.Exec(ctx)
}
