package tiers

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestLateSteps_AreDoneOnceAndInTheirOrder(t *testing.T) {
	var log bytes.Buffer
	l := &lateSteps{log: slog.New(slog.NewTextHandler(&log, nil))}
	var did []string
	var second error
	l.add(func(context.Context) error { did = append(did, "first"); return nil })
	l.add(func(context.Context) error { did = append(did, "second"); return second })
	second = likes.Errorf(likes.ErrInvalid, "another secret")
	for range 3 {
		require.ErrorIs(t, l.do(t.Context()), second)
	}
	require.Equal(t, 1, strings.Count(log.String(), "another secret"), "somebody has to mend it, and is told once")
	second = nil
	require.NoError(t, l.do(t.Context()))
	require.NoError(t, l.do(t.Context()))
	require.Equal(t, []string{"first", "second", "second", "second", "second"}, did)
}
