package server

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type spooled int

func (n spooled) Len() int            { return int(n) }
func (spooled) Oldest() time.Duration { return time.Minute }
func (spooled) Full() bool            { return false }

// Stopping an instance during an outage warns that its spool is not empty.
func TestStoppedWithOperationsInTheSpool(t *testing.T) {
	var log bytes.Buffer
	cfg := byFolder(t.TempDir())
	cfg.Listen, cfg.AdminListen = "127.0.0.1:0", "127.0.0.1:0"
	s, err := Open(t.Context(), cfg, slog.New(slog.NewTextHandler(&log, nil)), false)
	require.NoError(t, err)
	s.assembly().Tier.Spool = spooled(3)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	require.NoError(t, s.Serve(ctx))
	require.Contains(t, log.String(), "keep the data folder")
	require.Contains(t, log.String(), "operations=3 data="+cfg.Data)
	require.NotContains(t, log.String(), "every acknowledged write")
}
