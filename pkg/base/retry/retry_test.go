package retry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

func TestDo(t *testing.T) {
	away := likes.Errorf(likes.ErrUnavailable, "away")
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		errs  []error // one per attempt; later attempts succeed
		tries int
		want  error
	}{
		"at once":          {nil, 1, nil},
		"after a while":    {[]error{away, away, away}, 4, nil},
		"never":            {[]error{away, away, away, away, away, away, away}, 6, away},
		"fails for good":   {[]error{broken}, 1, broken},
		"fails in the end": {[]error{away, broken}, 2, broken},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				tries, began := 0, time.Now()
				err := retry.Do(t.Context(), func() error {
					tries++
					if tries <= len(c.errs) {
						return c.errs[tries-1]
					}
					return nil
				})
				require.Equal(t, c.want, err)
				require.Equal(t, c.tries, tries)
				require.Less(t, time.Since(began), 7*time.Second)
			})
		})
	}
}

func TestTheContextEndsAPause(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := retry.Do(ctx, func() error {
		cancel()
		return likes.Errorf(likes.ErrUnavailable, "away")
	})
	require.ErrorIs(t, err, context.Canceled)
}

func TestPolicy_PausesGrowUpToTheGreatestAndAreJittered(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		p := retry.Policy{Retries: 5, Base: 10 * time.Millisecond, Max: 100 * time.Millisecond}
		away := likes.Errorf(likes.ErrUnavailable, "away")
		differ := map[time.Duration]bool{}
		for range 100 {
			var at []time.Time
			err := p.Do(t.Context(), retry.Temporary, func(context.Context) error {
				at = append(at, time.Now())
				return away
			})
			require.Equal(t, away, err)
			require.Len(t, at, 6)
			for i, ms := range []int{10, 20, 40, 80, 100} {
				most := time.Duration(ms) * time.Millisecond
				pause := at[i+1].Sub(at[i])
				require.LessOrEqual(t, pause, most)
				require.GreaterOrEqual(t, pause, most/2)
			}
			differ[at[1].Sub(at[0])] = true
		}
		require.Greater(t, len(differ), 50)
	})
}

func TestPolicy_NoPauseLastsBeyondTheDeadline(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 220*time.Millisecond)
		defer cancel()
		tries, began := 0, time.Now()
		away := likes.Errorf(likes.ErrUncertain, "no answer")
		err := retry.Policy{Retries: 9, Base: 100 * time.Millisecond, Max: 100 * time.Millisecond}.Do(ctx, retry.Temporary, func(context.Context) error {
			tries++
			return away
		})
		require.Equal(t, away, err, "the step's own error, and not that the time is over")
		require.Greater(t, tries, 2)
		require.Less(t, time.Since(began), 220*time.Millisecond)
	})
}

func TestPolicy_OutOfRange(t *testing.T) {
	require.NoError(t, retry.Policy{Retries: 1, Base: 1, Max: 1}.Check())
	for _, p := range []retry.Policy{{}, {Retries: 1}, {Retries: 1, Base: -1}, {Retries: 1, Base: 2, Max: 1}, {Base: 1, Max: 1}} {
		require.ErrorIs(t, p.Check(), likes.ErrInvalid)
	}
}
