package redis_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// gate reports each pipeline of a node, and holds it until it is let through.
type gate struct {
	sent chan []driver.Cmder
	open chan struct{}
}

func (gate) DialHook(next driver.DialHook) driver.DialHook          { return next }
func (gate) ProcessHook(next driver.ProcessHook) driver.ProcessHook { return next }
func (g gate) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return func(ctx context.Context, cmds []driver.Cmder) error {
		g.sent <- cmds
		<-g.open
		return next(ctx, cmds)
	}
}

func TestConcurrentCallsShareAPipeline(t *testing.T) {
	s := settled(t, config(containers.SharedRedis(t).Addr()))
	s.fill(value(1, 7), counter(1))
	spoilt := s.Key(counter(2))
	require.NoError(t, s.Client().Set(t.Context(), spoilt, "no hash", time.Minute).Err())
	g := gate{make(chan []driver.Cmder, 1000), make(chan struct{})}
	require.NoError(t, s.each(func(_ context.Context, c *driver.Client) error { c.AddHook(g); return nil }))

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the callers are ready to run at the same time
	const callers = 30
	var all sync.WaitGroup
	all.Go(func() { s.get(counter(1)) })
	<-g.sent // the others neither join this one nor wait for it
	got, refused := make([]store.CacheEntry, callers), make([]driver.Cmder, callers)
	for i := range callers {
		refused[i] = driver.NewCmd(t.Context(), "hget", spoilt, "v")
		all.Go(func() { s.Send(t.Context(), []string{spoilt}, refused[i:i+1]) })
		all.Go(func() { got[i] = s.get(counter(1))[0] })
	}
	pipelines := 0
	for commands := 0; commands < 2*callers; pipelines++ {
		for i, c := range <-g.sent {
			if c.Name() != "info" {
				commands++
			} else {
				require.Zero(t, i, "INFO comes first, and once")
			}
		}
	}
	close(g.open)
	all.Wait()
	require.Less(t, pipelines, callers)
	for i := range callers {
		require.Equal(t, store.CacheEntry{CacheValue: value(1, 7), Present: true}, got[i], "another call's error is not this one's")
		require.ErrorContains(t, refused[i].Err(), "WRONGTYPE", "call %d", i)
	}
}
