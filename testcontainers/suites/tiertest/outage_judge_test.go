package tiertest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutagesAssertAvailability(t *testing.T) {
	traffic := func(read call) []call {
		return slices.Repeat([]call{read, {write: true, mode: read.mode}}, steadyReads)
	}
	failed := call{mode: 1, failure: errors.New("503")}
	good := traffic(call{mode: 1})
	for name, c := range map[string]struct {
		outage         Outage
		calls          []call
		stalled, wrong bool
	}{
		"all is answered":              {calls: good},
		"one read fails":               {calls: append(good, failed), wrong: true},
		"one read fails in a stall":    {calls: append(good, failed), stalled: true},
		"one read fails and may":       {outage: Outage{Fails: true}, calls: append(good, failed)},
		"all reads fail and some may":  {outage: Outage{Fails: true}, calls: traffic(failed), wrong: true},
		"all reads fail in a stall":    {calls: traffic(failed), stalled: true, wrong: true},
		"reads stay stale":             {calls: traffic(call{mode: 1, stale: true}), wrong: true},
		"reads stay stale and may":     {outage: Outage{Stale: true, Modes: []int{4}}, calls: traffic(call{mode: 4, stale: true})},
		"another mode shows":           {calls: traffic(call{mode: 4}), wrong: true},
		"its mode does not show":       {outage: Outage{Modes: []int{4}}, calls: good, wrong: true},
		"reads fail once it has shown": {outage: Outage{Modes: []int{4}, Fails: true}, calls: append(good, traffic(call{mode: 4, failure: failed.failure})...), wrong: true},
	} {
		err := errors.Join(c.outage.unmet(c.calls), c.outage.violations(c.calls, func(part) bool { return c.stalled }))
		require.Equal(t, c.wrong, err != nil, "%s: %v", name, err)
	}
}

func TestOnlyReadsThatOverlapALagMayBeLate(t *testing.T) {
	s, g := int64(time.Second), edgeOf(1, 1)
	judge := func(lag part) error {
		events := []Event{{Kind: KindLike, Edge: g, Call: 10 * s, Return: 10 * s}, {Kind: KindHas, Edge: g, Call: 15 * s, Return: 15 * s}}
		(&watchdog{lags: []part{lag}}).allow(events, 3*time.Second, KindHas)
		return CheckEdges(events, 3*time.Second)
	}
	require.NoError(t, judge(part{10 * s, 13 * s}))
	require.Error(t, judge(part{12 * s, 13 * s}), "the lag is too short")
	require.Error(t, judge(part{0, 9 * s}), "the lag was over")
}
