package breaker_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

var errDisk = likes.Errorf(likes.ErrUnavailable, "the disk is full")

func TestWrites_ProbesOnlyWhereNothingElseTells(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		probes := 0
		w := breaker.NewWriteProbe(func(context.Context) error { probes++; return nil })
		require.NoError(t, w.Check(t.Context()))
		require.Equal(t, 1, probes, "at first nothing is known")
		for range 9 {
			time.Sleep(time.Second)
			require.NoError(t, w.Check(t.Context()))
		}
		require.Equal(t, 1, probes)
		time.Sleep(time.Second)
		require.NoError(t, w.Check(t.Context()))
		require.Equal(t, 2, probes, "an idle process asks once in ten seconds")
		for range 60 { // one that writes never does
			time.Sleep(time.Second)
			w.Done(nil)
			require.NoError(t, w.Check(t.Context()))
		}
		require.Equal(t, 2, probes)
	})
}

func TestWrites_AFailedTransactionCountsUntilAWriteGoesThrough(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var broken error
		w := breaker.NewWriteProbe(func(context.Context) error { return broken })
		require.NoError(t, w.Check(t.Context()))
		for _, err := range []error{errDisk, likes.Errorf(likes.ErrUncertain, "no answer")} {
			w.Done(err)
			require.NoError(t, w.Check(t.Context()), "an outage is over as soon as a small write goes through")
			w.Done(err)
			require.Equal(t, err, w.Check(t.Context()), "unless that has just proved nothing")
			w.Done(nil)
			require.NoError(t, w.Check(t.Context()), "a real one that goes through ends it at once")
		}
		// While batches fail, a small write that would go through is no comfort.
		w.Done(errDisk)
		require.NoError(t, w.Check(t.Context()))
		for range 5 {
			w.Done(errDisk)
			time.Sleep(time.Second)
			require.Equal(t, errDisk, w.Check(t.Context()))
		}
		// Without any, the probe decides.
		broken = errors.New("still")
		time.Sleep(time.Second)
		require.Equal(t, broken, w.Check(t.Context()))
		time.Sleep(time.Hour)
		require.Equal(t, broken, w.Check(t.Context()), "it does not get well by waiting")
		broken = nil
		require.NoError(t, w.Check(t.Context()))
	})
}

func TestWrites_AskBelievesNothingFromBefore(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var broken error
		w := breaker.NewWriteProbe(func(context.Context) error { return broken })
		w.Done(nil)
		broken = errDisk
		require.NoError(t, w.Check(t.Context()))
		require.Equal(t, errDisk, w.Ask(t.Context()))
		w.Done(likes.ErrUncertain)
		broken = nil
		require.NoError(t, w.Ask(t.Context()))
		w.Done(likes.ErrUncertain)
		require.Equal(t, likes.ErrUncertain, w.Ask(t.Context()), "a small write is no comfort right after a batch has failed again")
		time.Sleep(2 * time.Second)
		require.NoError(t, w.Ask(t.Context()))
	})
}

func TestWrites_ErrorsThatAreNotTheStoresDoNotCount(t *testing.T) {
	w := breaker.NewWriteProbe(func(context.Context) error { return nil })
	require.NoError(t, w.Check(t.Context()))
	for _, err := range []error{likes.ErrOverloaded, likes.ErrInvalid, likes.ErrFenced, likes.ErrErased, errors.New("a defect")} {
		w.Done(err)
		require.NoError(t, w.Check(t.Context()))
	}
}

func TestWrites_AFailureDuringTheProbeIsNotForgotten(t *testing.T) {
	var w *breaker.WriteProbe
	w = breaker.NewWriteProbe(func(context.Context) error { w.Done(errDisk); return nil })
	require.Equal(t, errDisk, w.Check(t.Context()))
}
