package limits

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"likectl/pkg/limit"
)

// group holds identical rate-limit requests from one batch. A single script call decides them all, in order. Many
// requests from one address therefore cost Redis no more than one request.
type group struct {
	ops []int // indices into the batch
	cmd *redis.Cmd
}

// groupKey is the map key by which identical requests are grouped. Limits can be compared by pointer, because changing
// the limits always creates a new slice.
type groupKey struct {
	key    string
	limits *limit.Limit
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
	}
	return groups
}

// flush checks a batch of requests against their rate limits. It uses one pipeline, which is sent to the nodes in
// parallel. If a node is down, only the requests for that node fail.
func (s *Store) flush(ctx context.Context, _ int, ops []op, out []answer) error {
	groups := grouped(ops)
	s.run(ctx, ops, groups, s.script.EvalSha)
	// A node that lacks the script, as after a restart, has applied nothing. Resend with the script's text.
	var missing []*group
	for _, g := range groups {
		if err := g.cmd.Err(); errors.Is(err, redis.ErrNoScript) || redis.HasErrorPrefix(err, "NOSCRIPT") {
			missing = append(missing, g)
		}
	}
	if len(missing) > 0 {
		s.run(ctx, ops, missing, s.script.Eval)
	}
	for _, g := range groups {
		g.answer(ops, out)
	}
	return nil
}

type evalFunc func(ctx context.Context, c redis.Scripter, keys []string, args ...any) *redis.Cmd

// run sends one script call for each group. Errors are stored in the commands.
func (s *Store) run(ctx context.Context, ops []op, groups []*group, eval evalFunc) {
	pipe := s.client.Pipeline()
	for _, g := range groups {
		first := &ops[g.ops[0]]
		calls, look := len(g.ops), 0
		if first.Look {
			calls, look = 1, 1
		}
		args := make([]any, 0, 2+3*limit.MaxWindows)
		args = append(args, calls, look)
		for _, l := range first.Limits {
			args = append(args, int64(l.Window/time.Second), l.Max, l.AtOnce())
		}
		g.cmd = eval(ctx, pipe, []string{first.key}, args...)
	}
	_, _ = pipe.Exec(ctx)
}

// answer stores the result of each request in the group. If Redis granted only some requests, the earliest are allowed.
func (g *group) answer(ops []op, out []answer) {
	n := len(ops[g.ops[0]].Limits)
	granted, usage, err := parse(g.cmd, n)
	for place, i := range g.ops {
		out[i] = answer{usage, err}
		out[i].usage.Allowed = err == nil && (int64(place) < granted || granted > 0 && ops[i].Look)
	}
}

// parse decodes the script's reply: the number of granted calls, followed by the state of each of the n limits.
func parse(cmd *redis.Cmd, n int) (granted int64, u limit.Usage, err error) {
	reply, err := cmd.Int64Slice()
	if err != nil {
		return 0, u, fmt.Errorf("take calls in redis: %w", err)
	}
	const each = 3
	if len(reply) != 1+each*n {
		return 0, u, fmt.Errorf("take calls in redis: %d numbers about %d limits, want %d", len(reply), n, 1+each*n)
	}
	for i := range n {
		r := reply[1+each*i:]
		u.Windows[i] = limit.Standing{
			Remaining: int(r[0]), Reset: time.Duration(r[1]) * time.Microsecond, Wait: time.Duration(r[2]) * time.Microsecond,
		}
	}
	return reply[0], u, nil
}
