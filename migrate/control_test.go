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

func TestAnEmbeddedRollbackAvoidsRetiredTopics(t *testing.T) {
	for embedded, want := range map[bool]string{true: "a-r1", false: "a"} {
		r := Record{Step: Closing, Route: []Side{
			{Tier: 3, Topic: "a", Embedded: embedded}, {Tier: 4, Topic: "b", Embedded: embedded}, {Tier: 5, Topic: "b", Embedded: embedded},
		}}
		r.endMove()
		r.Step = Aborting
		r.endMove()
		require.Equal(t, "b", r.Side(Source).Topic)
		require.Equal(t, want, r.Side(Target).Topic)
	}
}
