package redis

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"
)

// A round trip costs Redis as much as ten small commands, so concurrent calls share one pipeline to each node. A call joins
// only a pipeline that has not been sent, and therefore sees every write that finished before it. It never waits for
// another pipeline's reply, which would add a round trip to its request.

const (
	// maxSharedEntries is the size above which a call gets a pipeline of its own, so that it delays no other.
	maxSharedEntries = 128
	maxSharingCalls  = 64
	// maxYields limits how often the first call of a pipeline lets other goroutines run.
	maxYields = 4
)

// call holds the commands that one caller adds to a pipeline.
type call struct {
	client *driver.Client
	cmds   []driver.Cmder
	// identify asks for INFO replication before the commands, and info is its reply.
	identify bool
	info     *driver.StringCmd
	deadline time.Time
}

// pipeline holds the calls of one round trip.
type pipeline struct {
	calls []*call
	done  chan struct{}
}

// pipelines gathers the calls for one node.
type pipelines struct {
	mu   sync.Mutex
	open *pipeline
}

// share sends a call together with those of the goroutines that are ready to run. So an idle process never waits, and a busy
// one sends fuller pipelines.
func (ps *pipelines) share(ctx context.Context, c *call) {
	ps.mu.Lock()
	if p := ps.open; p != nil && len(p.calls) < maxSharingCalls {
		p.calls = append(p.calls, c)
		ps.mu.Unlock()
		<-p.done
		return
	}
	p := &pipeline{calls: []*call{c}, done: make(chan struct{})}
	defer close(p.done)
	ps.open = p
	for yields, joined := 0, 0; yields < maxYields && joined < len(p.calls); yields++ {
		joined = len(p.calls)
		ps.mu.Unlock()
		runtime.Gosched()
		ps.mu.Lock()
	}
	if ps.open == p {
		ps.open = nil
	}
	ps.mu.Unlock()
	last := slices.MaxFunc(p.calls, func(a, b *call) int { return a.deadline.Compare(b.deadline) })
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), last.deadline)
	defer cancel()
	send(ctx, p.calls...)
}

// send makes one round trip, and never repeats it. Each command has its own error.
func send(ctx context.Context, calls ...*call) {
	pipe := calls[len(calls)-1].client.Pipeline()
	var info *driver.StringCmd
	if slices.ContainsFunc(calls, func(p *call) bool { return p.identify }) {
		info = pipe.Info(ctx, "replication")
	}
	for _, p := range calls {
		for _, c := range p.cmds {
			c.SetErr(nil)
		}
		p.info, _ = info, pipe.BatchProcess(ctx, p.cmds...)
	}
	execPipeline(ctx, pipe)
}

// execPipeline runs a pipeline to one node, and leaves each failure in its command. The driver reports a refused login
// only for the whole pipeline, whose commands then look successful.
func execPipeline(ctx context.Context, pipe driver.Pipeliner) {
	cmds, err := pipe.Exec(ctx)
	if err == nil || slices.ContainsFunc(cmds, func(c driver.Cmder) bool { return c.Err() != nil }) {
		return
	}
	for _, c := range cmds {
		c.SetErr(err)
	}
}

// exec sends the group's commands in one round trip.
func (g *group[T]) exec(ctx context.Context) { g.send(ctx, g.cmds, false) }

// send returns the reply to INFO replication if identify is set.
func (g *group[T]) send(ctx context.Context, cmds []driver.Cmder, identify bool) *driver.StringCmd {
	p := &call{client: g.client, cmds: cmds, identify: identify}
	p.deadline, _ = ctx.Deadline()
	// A caller cannot leave a shared pipeline, which writes to its commands. One that is short of time goes alone.
	if g.alone || len(g.at) > maxSharedEntries || ctx.Err() != nil || time.Until(p.deadline) < g.node.timeout/2 {
		send(ctx, p)
	} else {
		g.node.pipelines.share(ctx, p)
	}
	return p.info
}

// execScripts is like exec for commands that call a script. A node that lacks the script has refused those calls, so they are
// sent again after it is loaded.
func (g *group[T]) execScripts(ctx context.Context, script *driver.Script) {
	g.exec(ctx)
	var again []driver.Cmder
	for _, c := range g.cmds {
		if err := c.Err(); err != nil && noScript(err) {
			again = append(again, c)
		}
	}
	if len(again) > 0 && script.Load(ctx, g.client).Err() == nil {
		g.send(ctx, again, false)
	}
}

// Send runs each command on the master of its key, in the pipelines that the cache uses. It follows no redirects.
func (s *Store) Send(ctx context.Context, keys []string, cmds []driver.Cmder) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := batch[struct{}]{fresh: func() *struct{} { return nil }}
	b.splitNamed(ctx, s, len(keys), func(to []byte, i int) []byte { return append(to, keys[i]...) },
		func(*struct{}, int, string) {}, func(i int, err error) { cmds[i].SetErr(err) })
	b.run(func(g *group[struct{}]) {
		for _, i := range g.at {
			g.cmds = append(g.cmds, cmds[i])
		}
		g.exec(ctx)
		var errs errorCache
		for _, c := range g.cmds {
			if err := unlessMissing(c.Err()); err != nil && !noScript(err) {
				_ = s.readFailed(ctx, g.node, err, &errs) // reloads the topology
			}
		}
	})
}
