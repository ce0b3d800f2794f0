package redis_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

func openHosted(t *testing.T, c redis.Config) *redis.Store {
	t.Helper()
	s, err := redis.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func patient(addrs ...string) redis.Config {
	c := configtest.Redis(addrs...)
	c.Timeout = 15 * time.Second
	return c
}

// requireCaches waits until a count that is filled in can be read back.
func requireCaches(t *testing.T, s *redis.Store, id int) {
	t.Helper()
	keys, errs, got := []store.CacheKey{counter(id)}, make([]error, 1), make([]store.CacheEntry, 1)
	require.Eventually(t, func() bool {
		mark := newMark()
		s.TakeLeases(t.Context(), mark, keys, errs)
		s.Put(t.Context(), mark, keys, []store.CacheValue{value(1, 7)}, errs)
		s.Get(t.Context(), keys, got)
		return got[0].Present && got[0].N == 7
	}, time.Minute, 20*time.Millisecond)
}

func TestWithoutTheCommandsThatServicesDisable(t *testing.T) {
	t.Run("renamed", func(t *testing.T) {
		requireWorksWith(t, "--rename-command", "CLIENT", "", "--rename-command", "CLUSTER", "", "--rename-command", "CONFIG", "", "--rename-command", "COMMAND", "")
	})
	t.Run("forbidden", func(t *testing.T) { requireWorksWith(t, "-command") })
}

func requireWorksWith(t *testing.T, settings ...string) {
	server := containers.StartRedis(t, append([]string{"--user", "app", "on", ">secret", "~*", "+@all", "-@admin"}, settings...)...)
	c := patient(server.Addr())
	c.Username, c.Password = "app", "secret"
	s := openHosted(t, c)
	requireCaches(t, s, 1)
	require.NoError(t, s.Ping(t.Context()))
	_, err := s.Inspect(t.Context())
	require.NoError(t, err)

	shared := limits.Default(make([]byte, 32))
	shared.Timeout = time.Minute
	counts, err := limits.Start(s.Client(), shared)
	require.NoError(t, err)
	defer func() { require.NoError(t, counts.Close(context.Background())) }()
	burst := ratelimit.Request{Bucket: "like", Key: "user", Limits: []ratelimit.Limit{{Max: 10, Window: 24 * time.Hour, Burst: 2}}}
	for call := range 3 {
		usage, err := counts.Take(t.Context(), burst)
		require.NoError(t, err)
		require.Equal(t, call < 2, usage.Allowed)
	}

	refusals := func() (n int) {
		_, count, _ := strings.Cut(s.Client().Info(t.Context(), "stats").Val(), "total_error_replies:")
		_, err := fmt.Sscan(count, &n)
		require.NoError(t, err)
		return n
	}
	before := refusals()
	for range 100 {
		_, err := s.DeniedBlockCommands(t.Context()) // a script, which the driver routes
		require.NoError(t, err)
	}
	require.Less(t, refusals()-before, 50, "only new connections try disabled commands")

	s.PutTies(t.Context(), []string{"b"}, []string{"value"})
	values, err := s.GetTies(t.Context(), []string{"a", "b"})
	require.NoError(t, err)
	require.Equal(t, []string{"", "value"}, values)
	require.Positive(t, s.Client().TTL(t.Context(), "v:b").Val())
}

// movable is an address whose new connections go to the server that to names.
func movable(t *testing.T, to *atomic.Value) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	pipe := func(dst, src net.Conn) { _, _ = io.Copy(dst, src); _ = dst.Close() }
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			addr, _ := to.Load().(string)
			if server, err := net.Dial("tcp", addr); err == nil {
				go pipe(server, client)
				go pipe(client, server)
			}
		}
	}()
	return l.Addr().String()
}

func TestAnAddressThatMovesToANewPrimary(t *testing.T) {
	t.Parallel()
	old, next := containers.StartRedis(t), containers.StartRedis(t)
	var to atomic.Value
	to.Store(old.Addr())
	s := openHosted(t, patient(movable(t, &to)))
	requireCaches(t, s, 1)

	ip, err := next.IP(t.Context())
	require.NoError(t, err)
	require.NoError(t, direct(t, old.Addr()).Do(t.Context(), "replicaof", ip, 6379).Err())
	require.ErrorContains(t, s.Ping(t.Context()), "replica", "/readyz tells")
	to.Store(next.Addr())
	requireCaches(t, s, 2)
	require.NoError(t, s.Ping(t.Context()))
}

func TestSentinelFindsTheNewMaster(t *testing.T) {
	t.Parallel()
	old := containers.StartRedis(t, "--repl-diskless-sync-delay", "0")
	ip, err := old.IP(t.Context())
	require.NoError(t, err)
	next := containers.StartRedis(t, "--replicaof", ip, "6379")
	require.Eventually(t, func() bool {
		return strings.Contains(direct(t, next.Addr()).Info(t.Context(), "replication").Val(), "master_link_status:up")
	}, time.Minute, 20*time.Millisecond)
	sentinel := containers.StartSentinel(t, "cache", ip, "sentinels")

	c := patient(sentinel.Addr())
	c.Password = "sentinels"
	_, err = redis.Open(t.Context(), c)
	require.ErrorContains(t, err, "redis.sentinel.master")
	c = patient("127.0.0.1:1", sentinel.Addr()) // one is down
	c.SentinelMaster, c.SentinelPassword = "other", "sentinels"
	_, err = redis.Open(t.Context(), c)
	require.ErrorContains(t, err, "No such master")

	c.SentinelMaster = "cache"
	s := openHosted(t, c)
	requireCaches(t, s, 1)
	require.Eventually(t, func() bool { // once it knows the replica
		_, err := sentinel.Exec(t.Context(), "redis-cli", "-e", "-a", "sentinels", "sentinel", "failover", "cache")
		return err == nil
	}, time.Minute, 100*time.Millisecond)
	promoted, err := next.IP(t.Context())
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		found, err := s.Inspect(t.Context())
		return err == nil && found.Nodes[0].Addr == promoted+":6379"
	}, time.Minute, 20*time.Millisecond)
	requireCaches(t, s, 2)
}

func TestAPrivateAuthorityAndAClientCertificate(t *testing.T) {
	pki := containers.NewCertificate(t)
	c := patient(containers.StartRedisTLS(t, pki).Addr())
	c.TLS = true
	_, err := redis.Open(t.Context(), c)
	require.ErrorContains(t, err, "x509")
	c.CAFile, c.CertFile, c.KeyFile = pki.Cert, pki.Cert, pki.Key
	requireCaches(t, openHosted(t, c), 1)
}
