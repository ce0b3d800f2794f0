package redis_test

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
)

func TestScriptsDoNotDependOnTheServersLocale(t *testing.T) {
	t.Parallel()
	addr, ctx := containers.StartRedisInReversedLocale(t).Addr(), t.Context()
	require.EqualValues(t, 1, direct(t, addr).Eval(ctx, "return 'b' < 'a'", nil).Val())
	c := config(addr)
	s := settled(t, c)
	for _, k := range []store.CacheKey{counter(1), edge(2, 1)} {
		for _, v := range []store.CacheValue{{Version: 0xa9}, {Version: 0xaa}, {Version: 0xb4}, {Version: 1 << 53}, {Version: 1<<53 + 1}, {Epoch: 1}, {Epoch: 2}} {
			v.N = 1
			s.fill(v, k)
			s.fill(value(0xa8, 1), k)
			require.Equal(t, v, s.one(k).CacheValue, "%+v", v)
		}
	}

	keys := []store.CacheKey{edge(1, 1)}
	s.Recents().Note(ctx, keys, []store.CacheValue{value(0xaa, 1)}, make([]error, 1))
	shortenedBy := func(w store.Write) bool {
		s.ShortenRecents(ctx, []store.Write{w}, time.Minute)
		return s.Client().PTTL(ctx, c.Prefix+"r:e:1:1:1:1").Val() <= time.Minute
	}
	require.False(t, shortenedBy(store.Write{Edge: keys[0], Clock: 0xa9}))
	require.True(t, shortenedBy(store.Write{Edge: keys[0], Clock: 0xb4}))
}

// rewriting returns the address of a proxy that replaces a text in both directions.
func rewriting(t *testing.T, addr, from, to string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	pipe := func(dst, src net.Conn) {
		b := make([]byte, 1<<16)
		for n, err := src.Read(b); err == nil; n, err = src.Read(b) {
			_, _ = dst.Write(bytes.ReplaceAll(b[:n], []byte(from), []byte(to)))
		}
		_ = dst.Close()
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			if server, err := net.Dial("tcp", addr); err == nil {
				go pipe(server, client)
				go pipe(client, server)
			}
		}
	}()
	return l.Addr().String()
}

// Only the proxy knows the new name of INFO, so scripts cannot call it.
func TestChanges_NeedNoInfoInScripts(t *testing.T) {
	t.Parallel()
	server := containers.StartRedis(t, "--rename-command", "INFO", "ofni")
	follow(open(t, config(rewriting(t, server.Addr(), "\r\ninfo\r\n", "\r\nofni\r\n")))).requireChanges(someCounts...)
}

func TestChanges_ReportPollsThatKeepFailing(t *testing.T) {
	var log bytes.Buffer
	c := config(rewriting(t, containers.SharedRedis(t).Addr(), "'TIME'", "'NONE'"))
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s := open(t, c)
	for range 100 {
		_, _, _, err := s.Changes(t.Context(), "")
		require.Error(t, err)
	}
	require.Equal(t, 1, strings.Count(log.String(), "the log of changed counts cannot be read"))
}

// Valkey calls the field server_mode. The replacement keeps the length of the reply.
func TestAValkeySentinelIsRecognized(t *testing.T) {
	t.Parallel()
	sentinel := containers.StartSentinel(t, "cache", "127.0.0.1", "sentinels")
	c := patient(rewriting(t, sentinel.Addr(), "redis_mode:sentinel\r\nos:L", "server_mode:sentinel\r\nos:"))
	c.Password = "sentinels"
	_, err := redis.Open(t.Context(), c)
	require.ErrorContains(t, err, "redis.sentinel.master")
}

// asInTheManual creates the ACL user of docs/stores.md on each node, with further rules, and returns its configuration.
func asInTheManual(t *testing.T, c redis.Config, rules ...any) redis.Config {
	t.Helper()
	page, err := os.ReadFile("../../../docs/stores.md")
	require.NoError(t, err)
	var command []any
	for word := range bytes.FieldsSeq(regexp.MustCompile("ACL SETUSER .*").Find(page)) {
		command = append(command, string(word))
	}
	for _, addr := range c.Addrs {
		require.NoError(t, direct(t, addr).Do(t.Context(), append(command, rules...)...).Err())
	}
	c.Username, c.Password = "likectl", "PASSWORD"
	return c
}

func TestSweepUser_FindsWhatASnapshotBroughtBack(t *testing.T) {
	t.Parallel()
	server, ctx := containers.StartRedis(t), t.Context()
	c, client := config(server.Addr()), direct(t, server.Addr())
	sweep := func(rules ...any) error {
		return open(t, asInTheManual(t, c, rules...)).SweepUser(ctx, []string{"a:"}, 7)
	}
	others := []string{"a:e:1:1:7:17", "a:c:1:1:7", "the application:e:1:7"}
	for _, key := range append(others, "a:e:1:1:1:7", "a:r:e:1:1:2:7") {
		require.NoError(t, client.Set(ctx, key, 1, 0).Err())
	}
	require.NoError(t, sweep("-scan"), "it has loaded nothing")
	require.NoError(t, client.Save(ctx).Err())
	server.Kill(t)
	server.Start(t)
	require.ErrorIs(t, sweep("-scan"), likes.ErrNotYet)
	require.NoError(t, sweep())
	require.ElementsMatch(t, others, client.Keys(ctx, "*").Val())
}
