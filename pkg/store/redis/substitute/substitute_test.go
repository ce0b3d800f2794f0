package substitute_test

import (
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/substitute"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestItHoldsCells: the protocol of cells works over it, expiries included.
func TestItHoldsCells(t *testing.T) {
	server, err := substitute.Start(t.Context())
	require.NoError(t, err)
	defer server.Close()
	c := configtest.Redis(server.Addr())
	c.CounterTTL, c.RecentTTL = 2*time.Second, 2*time.Second
	c.Timeout = 10 * time.Second // the machine may be busy
	cells, err := redis.Open(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, cells.Close()) }()
	keys := []store.CacheKey{{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}}
	values := []store.CacheValue{{Epoch: 1, Version: 7, N: 3}}
	errs, got := make([]error, 1), make([]store.CacheEntry, 1)
	cells.TakeLeases(t.Context(), store.LeaseID{1}, keys, errs)
	require.NoError(t, errs[0])
	cells.Put(t.Context(), store.LeaseID{1}, keys, values, errs)
	require.NoError(t, errs[0])
	cells.Get(t.Context(), keys, got)
	require.Equal(t, store.CacheEntry{CacheValue: values[0], Present: true}, got[0])
	require.Eventually(t, func() bool {
		cells.Get(t.Context(), keys, got)
		return !got[0].Present
	}, time.Minute, 50*time.Millisecond, "it expires")
}

func TestItIsNoCluster(t *testing.T) {
	s, err := substitute.Start(t.Context())
	require.NoError(t, err)
	defer s.Close()
	client := driver.NewClient(&driver.Options{Addr: s.Addr(), ReadTimeout: time.Minute})
	defer func() { require.NoError(t, client.Close()) }()
	require.ErrorContains(t, client.ClusterSlots(t.Context()).Err(), "cluster support disabled") //nolint:staticcheck // the store sends this command
}
