package lifecycle_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/lifecycle"
)

func TestEverythingIsClosedInReverseInSpiteOfErrors(t *testing.T) {
	var s lifecycle.Stack
	var order []string
	broken := errors.New("broken")
	for _, name := range []string{"store", "tier", "listener"} {
		s.Push(name, func(context.Context) error {
			order = append(order, name)
			if name == "tier" {
				return broken
			}
			return nil
		})
	}
	err := s.Close(t.Context(), slog.New(slog.DiscardHandler))
	require.ErrorIs(t, err, broken)
	require.ErrorContains(t, err, "close tier")
	require.Equal(t, []string{"listener", "tier", "store"}, order)
	require.NoError(t, s.Close(t.Context(), slog.New(slog.DiscardHandler)), "closed twice")
	require.Len(t, order, 3)
}

func TestWorkHasEndedBeforeWhatItStandsOnIsClosed(t *testing.T) {
	var s lifecycle.Stack
	var order []string
	s.Push("store", func(context.Context) error { order = append(order, "store"); return nil })
	start, started := context.WithCancel(t.Context())
	started()
	alive := make(chan error)
	s.Go(start, "work", func(ctx context.Context) {
		alive <- ctx.Err()
		<-ctx.Done()
		order = append(order, "work")
	})
	require.NoError(t, <-alive, "it outlives the start")
	require.NoError(t, s.Close(t.Context(), slog.New(slog.DiscardHandler)))
	require.Equal(t, []string{"work", "store"}, order)
}
