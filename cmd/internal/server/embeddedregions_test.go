package server

import (
	"bytes"
	"log/slog"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

type logWatcher func(line []byte)

func (w logWatcher) Write(line []byte) (int, error) {
	w(line)
	return len(line), nil
}

// Any outgoing connection may be given the port, at any moment.
func TestARegionStartsIfItsPortIsTakenWhileItOpens(t *testing.T) {
	free, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	wanted := free.Addr().String()
	require.NoError(t, free.Close())

	cfg, err := config.Load("", map[string]any{
		"tier": 5, "embedded": true, "data": t.TempDir(), "listen": "127.0.0.1:0", "admin_listen": "127.0.0.1:0",
		"kafka.partitions": 4, "kafka.stripes": 2,
	})
	require.NoError(t, err)
	cfg.Listen = wanted
	take := sync.OnceFunc(func() {
		if l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", portAfter(wanted, 1)); err == nil { // or it is taken already
			t.Cleanup(func() { _ = l.Close() })
		}
	})
	all, err := Open(t.Context(), cfg, slog.New(slog.NewTextHandler(logWatcher(func(line []byte) {
		if bytes.Contains(line, []byte("region="+cfg.Regions[1].Name)) {
			take()
		}
	}), nil)), false)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() { ended <- all.Serve(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	require.NotEqual(t, portAfter(wanted, 1), all.regions()[1].Addr())
}
