package redis

import (
	"context"
	"sync"

	driver "github.com/redis/go-redis/v9"
)

// batch holds the Redis commands for one call of a Store method, grouped by node. T holds the commands for one cache
// entry. Batches are pooled, so a call allocates only its results, one string for all keys, and the driver's pipeline.
type batch[T any] struct {
	fresh func() *T
	// text holds all keys, concatenated. Key i ends at offset ends[i].
	text   []byte
	ends   []int
	groups []*group[T]
	used   int
}

// group holds the commands for one node.
type group[T any] struct {
	client *driver.Client
	node   *node
	// at[n] is the index of the group's n-th entry in the caller's list of keys.
	at    []int
	cells []*T
	cmds  []driver.Cmder
	// alone keeps commands with large values out of the node's shared pipeline.
	alone bool
	// text holds all values, concatenated. Value n ends at offset ends[n].
	text []byte
	ends []int
}

// namer appends the Redis key of the i-th entry to b.
type namer func(b []byte, i int) []byte

// splitNamed groups keys by the node that owns them. For each key, it calls prepare to set up the commands, or fail if
// the node is unknown or the cache is another store's.
func (b *batch[T]) splitNamed(ctx context.Context, s *Store, keys int, name namer, prepare func(c *T, i int, key string), fail func(i int, err error)) {
	if err := s.gate.refusal(); err != nil {
		b.used = 0
		for i := range keys {
			fail(i, err)
		}
		return
	}
	b.splitUnchecked(ctx, s, keys, name, prepare, fail)
}

// splitUnchecked is splitNamed for deletions, which are safe whoever owns the cache.
func (b *batch[T]) splitUnchecked(ctx context.Context, s *Store, keys int, name namer, prepare func(c *T, i int, key string), fail func(i int, err error)) {
	// Build all keys in one string, so that they cost one allocation.
	b.text = b.text[:0]
	b.ends = b.ends[:0]
	b.used = 0
	for i := range keys {
		b.text = name(b.text, i)
		b.ends = append(b.ends, len(b.text))
	}
	all := string(b.text)

	from := 0
	var broken error // once a lookup has failed, all remaining keys fail
	var client *driver.Client
	var last string
	for i, end := range b.ends {
		key := all[from:end]
		from = end
		if broken == nil && key != last {
			last = key
			client, broken = s.client.MasterForKey(ctx, key)
			if broken != nil {
				s.failed(ctx, nil, broken)
			}
		}
		if broken != nil {
			fail(i, broken)
			continue
		}

		g := b.group(s, client)
		n := len(g.at)
		g.at = append(g.at, i)
		if n == len(g.cells) {
			g.cells = append(g.cells, b.fresh())
		}
		prepare(g.cells[n], i, key)
	}
}

// group returns the group for a node, adding it if needed. A linear search is enough, because there are few nodes.
func (b *batch[T]) group(s *Store, client *driver.Client) *group[T] {
	for _, g := range b.groups[:b.used] {
		if g.client == client {
			return g
		}
	}
	if b.used == len(b.groups) {
		b.groups = append(b.groups, &group[T]{})
	}
	g := b.groups[b.used]
	b.used++
	g.client, g.node, g.at, g.cmds = client, s.node(client), g.at[:0], g.cmds[:0]
	g.text, g.ends, g.alone = g.text[:0], g.ends[:0], false
	return g
}

// run calls f for each group concurrently.
func (b *batch[T]) run(f func(*group[T])) {
	var rest sync.WaitGroup
	for _, g := range b.groups[min(1, b.used):b.used] {
		rest.Go(func() { f(g) })
	}
	if b.used > 0 {
		f(b.groups[0])
	}
	rest.Wait()
	for _, g := range b.groups[:b.used] {
		g.client, g.node = nil, nil
	}
}

// errorCache remembers the last driver error and its translation. When many entries fail with the same error, it is
// translated only once.
type errorCache struct{ from, to error }

func (s *errorCache) of(err error, translate func(error) error) error {
	if s.from == nil || s.from.Error() != err.Error() {
		s.from, s.to = err, translate(err)
	}
	return s.to
}
