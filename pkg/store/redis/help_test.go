package redis_test

import (
	"context"
	"strings"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// masterOf returns the address of the cell's master, as the store sees it.
func (s cells) masterOf(k store.CacheKey) string {
	s.Helper()
	c, ok := s.Client().(*driver.ClusterClient)
	require.True(s, ok)
	n, err := c.MasterForKey(s.Context(), s.Key(k))
	require.NoError(s, err)
	return n.Options().Addr
}

// replicated waits until the replicas have what the masters have.
func replicated(t *testing.T, s cells) {
	t.Helper()
	require.NoError(t, s.each(func(ctx context.Context, n *driver.Client) error {
		return n.Wait(ctx, 1, time.Second).Err()
	}))
}

// promotedFor asks the nodes directly whether a replica has replaced a master.
func promotedFor(ctx context.Context, c *containers.RedisCluster, old string) bool {
	for _, addr := range c.Addrs() {
		if addr == old {
			continue
		}
		n := driver.NewClient(&driver.Options{Addr: addr, MaxRetries: -1, DialerRetries: 1, Protocol: 2, ReadTimeout: 100 * time.Millisecond})
		text, err := n.ClusterNodes(ctx).Result()
		_ = n.Close()
		if err != nil {
			continue
		}
		masters := 0
		for line := range strings.Lines(text) {
			f := strings.Fields(line)
			if len(f) > 8 && strings.Contains(f[2], "master") && !strings.HasPrefix(f[1], old+"@") {
				masters++
			}
		}
		if masters == 3 {
			return true
		}
	}
	return false
}

// direct returns a client of one node.
func direct(t *testing.T, addr string) *driver.Client {
	t.Helper()
	n := driver.NewClient(&driver.Options{Addr: addr, Protocol: 2})
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

func split(addr string) (host, port string) {
	i := strings.LastIndexByte(addr, ':')
	return addr[:i], addr[i+1:]
}
