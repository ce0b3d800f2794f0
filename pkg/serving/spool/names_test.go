package spool_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

func TestADeferredUnlikeSortsAfterAnAcknowledgedLike(t *testing.T) {
	t.Parallel()
	s, _ := newSpool(t)
	d := spool.Deferrer{Spool: s, Clock: clock.New(1), Margin: 100 * time.Millisecond}
	require.NoError(t, d.Clock.Measure(t.Context(), func(context.Context) (time.Time, error) { return time.Now(), nil }))

	like := likes.ClockAt(d.Clock.Time().Add(d.Margin-time.Millisecond), 2) // from an instance whose clock is ahead
	unlike := op(likes.Clear, 1, 1, 0)
	require.NoError(t, d.Defer(t.Context(), []likes.Mutation{unlike}, ids.Known{}))
	spooled, ok := s.Latest(unlike.Edge)
	require.True(t, ok)
	require.Greater(t, spooled.Fixed, like)
	require.Greater(t, d.Clock.Now(), spooled.Fixed, "the next write sorts after it")
}
