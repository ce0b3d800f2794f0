package spool_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

func TestAFullSpoolSaysSoOnceAMinute(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var log logtest.Buffer
		s := open(t, spool.PathIn(t.TempDir()), spool.Config{MaxEntries: 1, MaxBytes: 1 << 20, Log: slog.New(slog.NewTextHandler(&log, nil))})
		ms := []likes.Mutation{view(1)}
		require.NoError(t, s.Append(t.Context(), ms))
		require.Empty(t, log.String(), "nothing was refused yet")
		for _, want := range []int{1, 1, 1, 2, 2} { // it hovers at full
			require.ErrorIs(t, s.Append(t.Context(), ms), likes.ErrOverloaded)
			require.Equal(t, want, strings.Count(log.String(), `level=ERROR msg="the spool is full`))
			drain(t, s, new(taker).apply)
			require.NoError(t, s.Append(t.Context(), ms))
			time.Sleep(20 * time.Second)
		}
	})
}

func TestOpenSaysWhatWasLeft(t *testing.T) {
	var log logtest.Buffer
	cfg, path := roomy, spool.PathIn(t.TempDir())
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	s := open(t, path, cfg)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(1), view(2)}))
	require.NoError(t, s.Close(t.Context()))
	require.Empty(t, log.String(), "nothing was left in a new one")
	open(t, path, cfg)
	require.Regexp(t, `^\S+ level=INFO .*earlier run.* operations=2 .*moved_aside=0 .*\n$`, log.String())
}

func TestAFailingReplayIsLoggedOnceUntilTheSpoolIsEmpty(t *testing.T) {
	var log logtest.Buffer
	cfg := roomy
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	s := open(t, spool.PathIn(t.TempDir()), cfg)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(1), view(2)}))
	for _, result := range []error{likes.ErrUnavailable, nil, likes.ErrUnavailable, nil} {
		_, err := s.Drain(t.Context(), 1, func(context.Context, []likes.Mutation) []likes.Result { return []likes.Result{{Err: result}} })
		require.ErrorIs(t, err, result)
	}
	require.Regexp(t, `^.*WARN.*job=spool.*\n.*recovered.* failures=2\n$`, log.String())
}
