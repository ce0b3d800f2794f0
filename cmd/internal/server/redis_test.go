package server_test

import (
	"errors"
	"log/slog"
	"regexp"
	"testing"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
)

func TestOperatingRedis(t *testing.T) {
	cache := containers.StartRedis(t)

	t.Run("a filter takes no more memory than its size", func(t *testing.T) {
		c := patient(4, "").Redis.Store()
		c.Addrs = []string{cache.Addr()}
		s, err := redis.Open(t.Context(), c)
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		const size = 2 << 20
		blocks := make([]store.FilterBlock, size/store.BlockSize-2)
		blocks[5000][0] = 7
		require.NoError(t, s.PutBlocks(t.Context(), "a", store.FilterBlock{1}, blocks))
		reads := []store.BlockRead{{Name: "a", At: []uint32{5000, uint32(len(blocks) - 1)}}}
		s.ReadBlocks(t.Context(), reads)
		require.Equal(t, []store.FilterBlock{{7}, {}, {1}}, append(reads[0].Blocks, reads[0].Header))
		for _, expected := range []int{len(blocks), len(blocks) + 9} { // the second index is beyond the end
			reads = []store.BlockRead{{Name: "none", At: []uint32{1}, Length: 5}, {Name: "a", At: []uint32{5000, uint32(len(blocks) + 1)}, Length: uint32(expected)}}
			s.ReadBlocks(t.Context(), reads)
			require.NoError(t, errors.Join(reads[0].Err, reads[1].Err))
			require.Empty(t, reads[0].Blocks)
			require.Equal(t, []store.FilterBlock{{7}, {}, {1}}, append(reads[1].Blocks, reads[1].Header))
		}
		client := driver.NewClient(&driver.Options{Addr: cache.Addr()})
		defer func() { require.NoError(t, client.Close()) }()
		require.InDelta(t, size, client.MemoryUsage(t.Context(), "f:{a}").Val(), 200)
	})

	t.Run("an outage shows as a backlog", func(t *testing.T) {
		cfg := patient(2, t.TempDir())
		cfg.Redis.Addrs = []string{cache.Addr()}
		server, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
		defer stop()
		cache.Kill(t)
		like(t, cfg.Data, server.Addr())
		growing := regexp.MustCompile(`\nlikectl_cache_backlog_seconds [0.]*[1-9]`)
		eventually(t, "the gauge rises", func() bool {
			_, text := caller(t, cfg.Data, server.AdminAddr())(0, "GET", "/metrics", "")
			return growing.MatchString(text)
		})
	})
}
