package redis

import (
	"context"

	driver "github.com/redis/go-redis/v9"
)

// byNode groups keys by Redis node, and calls run for each group concurrently.
func (s *Store) byNode(ctx context.Context, keys int, name namer, fail func(i int, err error), run func(context.Context, *group[string])) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := batch[string]{fresh: func() *string { return new(string) }}
	b.splitNamed(ctx, s, keys, name, func(c *string, _ int, key string) { *c = key }, fail)
	b.run(func(g *group[string]) { run(ctx, g) })
}

// runOnEach runs a script for the keys of one node.
func (s *Store) runOnEach(ctx context.Context, g *group[string], out []error, script *driver.Script, arg func(i int) string, common ...any) {
	s.inBatches(g.node, len(g.at), func(keys int) (anyRefused bool) {
		g.cmds = g.cmds[:0]
		for from := 0; from < len(g.at); from += keys {
			to := min(from+keys, len(g.at))
			args := append(make([]any, 0, 3+2*(to-from)+len(common)), "evalsha", script.Hash(), to-from)
			for _, key := range g.cells[from:to] {
				args = append(args, key)
			}
			for _, i := range g.at[from:to] {
				args = append(args, arg(i))
			}
			g.cmds = append(g.cmds, driver.NewIntCmd(ctx, append(args, common...)...))
		}
		g.execScripts(ctx, script)
		for n, i := range g.at {
			out[i] = g.cmds[n/keys].Err()
			anyRefused = anyRefused || out[i] != nil && refused(out[i])
		}
		return anyRefused
	})
}

// writeNamed calls write for each node, and translates the errors that it stores in out.
func (s *Store) writeNamed(ctx context.Context, keys int, name namer, out []error, write func(context.Context, *group[string], *history)) {
	s.byNode(ctx, keys, name, func(i int, err error) { out[i] = writeErr("put", "cluster", err) }, func(ctx context.Context, g *group[string]) {
		h, err := s.history(ctx, g.client, g.node)
		if err != nil {
			s.failAll(ctx, "put", g.node, g.at, out, err)
			return
		}
		write(ctx, g, h)
		var errs errorCache
		for _, i := range g.at {
			if out[i] != nil {
				out[i] = s.writeFailed(ctx, "put", g.node, out[i], &errs)
			}
		}
	})
}
