package redis_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func (s cells) again(keys ...store.CellKey) []store.Cell {
	out := make([]store.Cell, len(keys))
	s.Get(store.Repeated(s.Context()), keys, out)
	return out
}

// runs returns how often a server has run a command during f.
func runs(t *testing.T, server *driver.Client, command string, f func()) (n int) {
	t.Helper()
	require.NoError(t, server.ConfigResetStat(t.Context()).Err())
	f()
	_, calls, _ := strings.Cut(server.Info(t.Context(), "commandstats").Val(), "cmdstat_"+command+":calls=")
	_, err := fmt.Sscanf(calls, "%d", &n)
	require.NoError(t, err)
	return n
}

func TestRepeatedReadsFetchOnlyWhatHasChanged(t *testing.T) {
	addr := containers.StartRedis(t, "--enable-debug-command", "yes").Addr()
	s, server, keys, ctx := settled(t, config(addr)), direct(t, addr), counters(100), t.Context()
	for name, c := range map[string]struct {
		change  func()
		fetched int
	}{
		"nothing":    {func() {}, 0},
		"a put":      {func() { s.put(store.MarkID{}, value(2, 8), keys[10:13]...) }, 3},
		"a removal":  {func() { server.Del(ctx, s.Key(keys[5])) }, 1},
		"a flush":    {func() { server.FlushAll(ctx) }, 100},
		"no reports": {func() { server.ClientKillByFilter(ctx, "type", "normal"); server.Del(ctx, s.Key(keys[5])) }, 100},
		"a history":  {func() { server.Do(ctx, "debug", "change-repl-id"); s.get(keys...); s.Settle() }, 100},
	} {
		require.NoError(t, server.FlushAll(ctx).Err())
		s.get(keys...) // learns the history
		s.Settle()
		s.fill(value(1, 7), keys...)
		require.True(t, s.again(keys...)[99].Present, name)
		c.change()
		var got []store.Cell
		const probe = 1
		require.Equal(t, c.fetched+probe, runs(t, server, "hget", func() { got = s.again(keys...) }), name)
		require.Equal(t, s.get(keys...), got, name)
	}

	require.NoError(t, server.Do(ctx, "debug", "set-active-expire", "0").Err())
	require.NoError(t, server.Do(ctx, "debug", "change-repl-id").Err())
	s.get(keys...)
	s.fill(value(3, 7), keys...)
	eventually(t, 20*time.Second, func() bool { return !s.again(keys...)[99].Present }, "a value of a young history outlives its short time")

	s.Settle()
	s.fill(value(4, 7), keys...)
	require.True(t, s.again(keys...)[99].Present)
	require.NoError(t, server.Do(ctx, "acl", "setuser", "default", "-hget").Err())
	require.Error(t, s.again(keys...)[99].Err, "a node that refuses keys, as when its cluster is down")
}

func TestRepeatedReadsSeeEveryAcknowledgedPut(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		// The empty cells are fetched every time, so that reports arrive among the replies.
		s, all := settled(t, config(addrs...)), counters(5000)
		keys := all[:500]
		s.fill(value(1, 1), keys...)
		var acknowledged [500]atomic.Int64
		var writing errgroup.Group
		var done atomic.Bool
		writing.Go(func() (err error) {
			defer done.Store(true)
			for version := int64(2); version < 500 && err == nil; version++ {
				from := int(version) * 37 % 480
				err = s.offer(store.MarkID{}, value(version, version), keys[from:from+20]...)
				for i := range 20 {
					acknowledged[from+i].Store(version)
				}
			}
			return err
		})
		for last := false; !last; {
			last = done.Load()
			least := make([]int64, len(keys))
			for i := range least {
				least[i] = acknowledged[i].Load()
			}
			for i, c := range s.again(all...)[:len(keys)] {
				if !c.Present || c.Version < least[i] {
					require.NoError(t, writing.Wait())
					require.Failf(t, "an old count", "key %d is %+v after version %d", i, c, least[i])
				}
			}
		}
		require.NoError(t, writing.Wait())
	})
}

func TestRepeatedReadsWithoutTracking(t *testing.T) {
	for _, command := range []string{"CLIENT", "HELLO"} {
		t.Run(command, func(t *testing.T) {
			s := settled(t, config(containers.StartRedis(t, "--rename-command", command, "").Addr()))
			s.fill(value(1, 7), counter(1))
			for version := range int64(3) {
				s.put(store.MarkID{}, value(version+2, version), counter(1))
				require.Equal(t, []store.Cell{{CellValue: value(version+2, version), Present: true}}, s.again(counter(1)))
			}
		})
	}
}
