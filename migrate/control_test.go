package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommandAfterAnInterruptedRunStopsWhereItSays(t *testing.T) {
	for _, c := range []struct {
		step   Step
		action Action
		want   Goal
	}{
		{Copying, ActionStart, Prepared},
		{Copying, ActionCutover, Switched},
		{Copying, ActionResume, Finished},
		{Switched, ActionCutover, Switched},
		{Switched, ActionStart, Finished},
		{Closing, ActionCutover, Finished},
	} {
		r := Record{Route: []Side{{Tier: 3}, {Tier: 4}}, Step: c.step, Goal: Finished}
		require.NoError(t, r.applyRequest(Request{Action: c.action}))
		require.Equal(t, c.want, r.Goal, "%s while %s", c.action, c.step)
	}
}
