package redis_test

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
)

func TestScriptsDoNotDependOnTheServersLocale(t *testing.T) {
	t.Parallel()
	addr, ctx := containers.StartRedisInReversedLocale(t).Addr(), t.Context()
	require.EqualValues(t, 1, direct(t, addr).Eval(ctx, "return 'b' < 'a'", nil).Val())
	for _, perItem := range []bool{false, true} {
		c := config(addr)
		c.KeyPerItem = perItem
		s := settled(t, c)
		s.ChooseLayout(0)
		for n, v := range []store.CellValue{{Version: 0xa9}, {Version: 0xaa}, {Version: 0xb4}, {Version: 1 << 53}, {Version: 1<<53 + 1}, {Epoch: 1}, {Epoch: 2}} {
			v.N = int64(n)
			s.fill(v, counter(1))
			s.fill(value(0xa8, 100), counter(1))
			require.Equal(t, v.N, s.one(counter(1)).N, "%+v", v)
		}
	}

	c := config(addr)
	s, keys := settled(t, c), []store.CellKey{edge(1, 1)}
	s.Recents().Note(ctx, keys, []store.CellValue{value(0xaa, 1)}, make([]error, 1))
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
