package migrate

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/testcontainers/support/bubbletest"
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

func TestAFirstMigrationLeavesTier5(t *testing.T) {
	r := Record{Route: []Side{{Tier: 5}, {Tier: 4}}, Started: time.Now()}
	r.begin(0)
	r.enter(Finished)
	require.Equal(t, Side{Tier: 4}, Control{Current: Side{Tier: 5}}.serving(&r), "tier 4 serves, with the same cache keys")
}

// slowHost takes two minutes to open a tier.
type slowHost struct{ Host }

func (slowHost) Describe() Member                           { return Member{Tier: 3} }
func (slowHost) Follow(ctx context.Context, _ Record) error { return retry.Sleep(ctx, 2*time.Minute) }

func TestAnInstanceReportsWhileItOpensATier(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ctx, reg, r := t.Context(), newWorld(1), Record{Route: []Side{{Tier: 3}, {Tier: 4}}, Step: Copying}
		reg.faulty, reg.prompt = false, true
		n, followed := NewNode("a", reg, slowHost{}, slog.New(slog.DiscardHandler)), make(chan bool, 1)
		require.NoError(t, n.heartbeat(ctx))
		go func() { followed <- n.follow(ctx, r) }()
		time.Sleep(time.Minute)
		all, err := members(ctx, reg)
		require.NoError(t, err)
		require.True(t, <-followed)
		require.Equal(t, "waiting for instance a to reach this step, which normally takes a few seconds", r.blocker(all))
		require.False(t, all[0].healthy(), "the others do its share of the copy")
	})
}
