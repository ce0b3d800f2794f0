package tiers

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// timeless is a store whose clock cannot be read.
type timeless struct{ store.Edges }

func (timeless) Now(context.Context) (time.Time, error) {
	return time.Time{}, likes.Errorf(likes.ErrUnavailable, "away")
}

func TestAReferenceClockThatIsAwayIsSaidOnceAMinute(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var log bytes.Buffer
		tier := &Tier{log: slog.New(slog.NewTextHandler(&log, nil))}
		tier.followClock(t.Context(), clock.NewUnheld(), timeless{}, 2*time.Second)
		time.Sleep(5*time.Minute - time.Second)
		require.NoError(t, tier.opened.Close(t.Context(), tier.log))
		require.Equal(t, 5, strings.Count(log.String(), "reference clock not read"))
	})
}

// downUntil is a store whose clock cannot be read before a time.
type downUntil struct {
	timeless
	back time.Time
}

func (d downUntil) Now(ctx context.Context) (time.Time, error) {
	if time.Now().Before(d.back) {
		return d.timeless.Now(ctx)
	}
	return time.Now(), nil
}

func TestTheReferenceClocksRecoveryIsLoggedOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var log bytes.Buffer
		tier := &Tier{log: slog.New(slog.NewTextHandler(&log, nil))}
		tier.followClock(t.Context(), clock.NewUnheld(), downUntil{back: time.Now().Add(time.Second)}, 2*time.Second)
		time.Sleep(time.Minute)
		require.NoError(t, tier.opened.Close(t.Context(), tier.log))
		require.Equal(t, 1, strings.Count(log.String(), "the reference clock answers again"))
	})
}
