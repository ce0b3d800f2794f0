package app

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/tiers"
)

type spooled int

func (n spooled) Len() int            { return int(n) }
func (spooled) Oldest() time.Duration { return time.Minute }
func (spooled) Full() bool            { return false }

// Stopping an instance during an outage warns that its spool is not empty.
func TestStoppedWithOperationsInTheSpool(t *testing.T) {
	var log bytes.Buffer
	s := &Server{log: slog.New(slog.NewTextHandler(&log, nil))}
	s.host.serving.Store(&stack{tier: &Tier{Tier: &tiers.Tier{Spool: spooled(3)}}})
	s.cfg.Data = "here"
	ctx, stop := context.WithCancel(t.Context())
	stop()
	require.NoError(t, s.Serve(ctx))
	require.Contains(t, log.String(), "keep the data folder")
	require.Contains(t, log.String(), "operations=3 data=here")
	require.NotContains(t, log.String(), "every acknowledged write")
}
