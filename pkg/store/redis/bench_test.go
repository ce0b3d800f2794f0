package redis_test

import (
	"context"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// cpu is the time that this process and the servers have computed.
type cpu struct{ client, server time.Duration }

func (s cells) cpu() (c cpu) {
	s.Helper()
	var u syscall.Rusage
	require.NoError(s, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	c.client = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	seconds := make(chan float64, 8)
	require.NoError(s, s.each(func(ctx context.Context, n *driver.Client) error {
		info, err := n.Info(ctx, "cpu").Result()
		for line := range strings.Lines(info) {
			name, v, _ := strings.Cut(strings.TrimSpace(line), ":")
			if name == "used_cpu_user" || name == "used_cpu_sys" {
				f, _ := strconv.ParseFloat(v, 64)
				seconds <- f
			}
		}
		return err
	}))
	close(seconds)
	for f := range seconds {
		c.server += time.Duration(f * float64(time.Second))
	}
	return c
}

// BenchmarkCells prints what calls cost: time, and CPU here and on the servers, by
// call and not by cell.
func BenchmarkCells(b *testing.B) {
	for name, addrs := range map[string]func(b *testing.B) []string{
		"one":     func(b *testing.B) []string { return []string{containers.SharedRedis(b).Addr()} },
		"cluster": func(b *testing.B) []string { return containers.SharedRedisCluster(b).Addrs() },
	} {
		b.Run(name, func(b *testing.B) {
			s := settled(b, config(addrs(b)...))
			keys := counters(500)
			s.fill(value(1, 12345), keys...)
			edges := make([]store.CacheKey, 64)
			for i := range edges {
				edges[i] = edge(i+1, i+1)
			}
			run := func(name string, f func()) {
				b.Run(name, func(b *testing.B) {
					f()
					before := s.cpu()
					b.ReportAllocs()
					b.ResetTimer()
					for range b.N {
						f()
					}
					b.StopTimer()
					after, n := s.cpu(), float64(b.N)
					b.ReportMetric(float64((after.client-before.client).Microseconds())/n, "client-us/op")
					b.ReportMetric(float64((after.server-before.server).Microseconds())/n, "server-us/op")
				})
			}
			for _, n := range []int{1, 50, 500} {
				out := make([]store.CacheEntry, n)
				run("get/"+strconv.Itoa(n), func() { s.Get(b.Context(), keys[:n], out) })
			}
			for _, n := range []int{1, 64} {
				errs, values := make([]error, 2*n), make([]store.CacheValue, 2*n)
				both := append(append([]store.CacheKey{}, keys[:n]...), edges[:n]...)
				version := int64(1)
				run("mark+put of counter and edge/"+strconv.Itoa(n), func() {
					id := newMark()
					version++
					for i := range values {
						values[i] = value(version, 1)
					}
					s.TakeLeases(b.Context(), id, both, errs)
					s.Put(b.Context(), id, both, values, errs)
				})
			}
		})
	}
}
