package runner

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stage notes its steps, and fails as told.
type stage struct {
	steps        *string
	enter, leave error
}

func (s *stage) Enter(context.Context) error { *s.steps += "("; return s.enter }
func (s *stage) Leave(context.Context) error { *s.steps += ")"; return s.leave }

func (s *stage) with(name string, fail func() error) *Case {
	return &Case{System: name, Stage: s, Run: func(context.Context, time.Duration) (Sample, error) {
		*s.steps += name
		return Sample{Rate: 1}, fail()
	}}
}

var twoRounds = Rounds{N: 2, Timeout: time.Minute, Progress: io.Discard}

func TestACaseThatFailsIsMissingAndTheRestRun(t *testing.T) {
	var steps string
	broken, works := errors.New("broken"), func() error { return nil }
	good := &stage{steps: &steps}
	cases := []*Case{
		good.with("a", func() error { return broken }), good.with("b", func() error { panic("oops") }), good.with("c", works),
		(&stage{steps: &steps, enter: broken}).with("d", works), (&stage{steps: &steps, leave: broken}).with("e", works),
	}
	require.NoError(t, twoRounds.Run(t.Context(), cases))
	require.Equal(t, "(abc)()(e)"+"(e)()(cba)", steps)
	for _, c := range cases {
		if c.System == "c" {
			require.Equal(t, []Sample{{Round: 0, Rate: 1}, {Round: 1, Rate: 1}}, c.Samples)
			continue
		}
		require.Empty(t, c.Samples, c.System)
		require.Len(t, c.Missing, 2, c.System)
	}
}

func TestWrongCountsEndTheRun(t *testing.T) {
	var steps string
	s := &stage{steps: &steps, leave: Account{Edges: 3, Counted: 4}.Settle(3, 0)}
	require.ErrorIs(t, twoRounds.Run(t.Context(), []*Case{s.with("a", func() error { return nil })}), ErrWrong)
	require.Equal(t, "(a)", steps)
}
