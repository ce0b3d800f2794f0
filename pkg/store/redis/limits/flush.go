package limits

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"likectl/pkg/access/ratelimit"
)

// group holds identical rate-limit requests from one batch. A single script call decides them all, in order. Many
// requests from one address therefore cost Redis no more than one request.
type group struct {
	ops   []int // indices into the batch
	calls int   // that they want in all
	cmd   *redis.Cmd
	// claimed is the usage if cmd is a claim of an idle key, and succeeds.
	claimed *ratelimit.Usage
}

// groupKey is the map key by which identical requests are grouped. Limits can be compared by pointer, because changing
// the limits always creates a new slice.
type groupKey struct {
	key    string
	limits *ratelimit.Limit
	look   bool
}

func grouped(ops []op) []*group {
	groups := make([]*group, 0, len(ops))
	known := make(map[groupKey]*group, len(ops))
	for i := range ops {
		q := groupKey{ops[i].key, &ops[i].Limits[0], ops[i].Look}
		g := known[q]
		if g == nil {
			g = &group{}
			known[q], groups = g, append(groups, g)
		}
		g.ops = append(g.ops, i)
		g.calls += ops[i].calls()
	}
	return groups
}

// flush checks a batch of requests against their rate limits. The nodes are asked in parallel. If a node is down, only
// the requests for that node fail.
func (s *Store) flush(ctx context.Context, _ int, ops []op, out []answer) error {
	groups, asked := grouped(ops), time.Now()
	for _, g := range groups {
		if g.calls == 1 {
			if cmd, usage := s.idle.claim(ctx, &ops[g.ops[0]], asked); cmd != nil {
				g.cmd, g.claimed = cmd, &usage
				continue
			}
		}
		g.call(ctx, ops, "evalsha", s.script.Hash())
	}
	run(ctx, ops, groups, s.cfg.Send)
	// Each of these has changed nothing: a claim of a key that exists, and a command that the node has refused. The node
	// may lack the script after a restart, or the key may be moving to another.
	again(ctx, ops, groups, func(err error) bool { return errors.Is(err, redis.Nil) }, "evalsha", s.script.Hash(), s.cfg.Send)
	again(ctx, ops, groups, func(err error) bool { return errors.As(err, new(redis.Error)) }, "eval", takeScript, s.pipeline)
	for _, g := range groups {
		s.answer(ctx, g, ops, asked, out)
	}
	return nil
}

type sendFunc = func(ctx context.Context, keys []string, cmds []redis.Cmder)

// again calls the script for the groups whose command has failed in a certain way.
func again(ctx context.Context, ops []op, groups []*group, failed func(error) bool, command, script string, send sendFunc) {
	var some []*group
	for _, g := range groups {
		if err := g.cmd.Err(); err != nil && failed(err) {
			g.call(ctx, ops, command, script)
			some = append(some, g)
		}
	}
	if len(some) > 0 {
		run(ctx, ops, some, send)
	}
}

// call prepares a call of the script.
func (g *group) call(ctx context.Context, ops []op, command, script string) {
	first := &ops[g.ops[0]]
	calls, look := g.calls, 0
	if first.Look {
		calls, look = 1, 1
	}
	args := append(make([]any, 0, 6+3*len(first.Limits)), command, script, 1, first.key, calls, look)
	for _, l := range first.Limits {
		args = append(args, int64(l.Window/time.Second), l.Max, l.AtOnce())
	}
	g.cmd, g.claimed = redis.NewCmd(ctx, args...), nil
	g.cmd.SetFirstKeyPos(3)
}

// run sends each group's command. Errors are stored in the commands.
func run(ctx context.Context, ops []op, groups []*group, send sendFunc) {
	keys, cmds := make([]string, len(groups)), make([]redis.Cmder, len(groups))
	for i, g := range groups {
		keys[i], cmds[i] = ops[g.ops[0]].key, g.cmd
	}
	send(ctx, keys, cmds)
}

// pipeline sends commands through the client, which follows a cluster's redirects.
func (s *Store) pipeline(ctx context.Context, _ []string, cmds []redis.Cmder) {
	pipe := s.client.Pipeline()
	_ = pipe.BatchProcess(ctx, cmds...)
	_, _ = pipe.Exec(ctx) // a command that was not sent has no reply, which parse rejects
}

// answer stores the result of each request in the group. If Redis granted only some calls, the earliest are allowed.
func (s *Store) answer(ctx context.Context, g *group, ops []op, asked time.Time, out []answer) {
	first := &ops[g.ops[0]]
	if g.claimed != nil && g.cmd.Err() == nil {
		s.idle.used(first, g.claimed, asked)
		out[g.ops[0]] = answer{usage: *g.claimed}
		return
	}
	now, granted, usage, err := parse(g.cmd, len(first.Limits))
	if err == nil {
		s.idle.used(first, &usage, asked)
		s.idle.clocks.Store(s.idle.node(ctx, first.key), &reading{now, asked})
	}
	for _, i := range g.ops {
		wanted := int64(ops[i].calls())
		out[i] = answer{usage, err}
		switch {
		case err != nil:
		case ops[i].Look:
			out[i].usage.Allowed = granted > 0
		case granted >= wanted:
			out[i].usage.Allowed = true
			granted -= wanted
		default:
			out[i].usage.Granted = int(granted)
			granted = 0
		}
	}
}

// parse decodes the script's reply: the time, the number of granted calls, and the state of each of the n limits.
func parse(cmd *redis.Cmd, n int) (now, granted int64, u ratelimit.Usage, err error) {
	reply, err := cmd.Int64Slice()
	if err != nil {
		return 0, 0, u, fmt.Errorf("take calls in redis: %w", err)
	}
	const each = 3
	if len(reply) != 2+each*n {
		return 0, 0, u, fmt.Errorf("take calls in redis: %d numbers about %d limits, want %d", len(reply), n, 2+each*n)
	}
	for i := range n {
		r := reply[2+each*i:]
		u.Windows[i] = ratelimit.Standing{
			Remaining: int(r[0]), Reset: time.Duration(r[1]) * time.Microsecond, Wait: time.Duration(r[2]) * time.Microsecond,
		}
	}
	return reply[0], reply[1], u, nil
}
