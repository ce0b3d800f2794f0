package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/longtest"
)

// One short round of what has the most parts: that everything works, not what it says.
func TestTier3IsMeasured(t *testing.T) {
	longtest.Only(t, "benchmarks")
	l, err := openLab(t.Context(), 3)
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	l.smoke = true
	o := options{length: 2 * time.Second, rounds: 1, rate: 500, top: 3}
	r := newReport(o)
	for _, c := range []Case{{3, cpu, "hot"}, {3, knee, "write"}, {3, catchUp, "batch"}} {
		m, err := l.measure(t.Context(), c, o)
		require.NoError(t, err, c.name())
		r.add(c, m)
		require.Positive(t, m.Rate, c.name())
		switch c.kind {
		case cpu:
			for _, process := range []string{instance, aggregator, database, broker} {
				require.Positive(t, m.CPU[process], process)
			}
		case catchUp:
			require.Positive(t, m.CaughtUp)
		}
	}
	require.Contains(t, r.markdown(), "| tier 3, hot |")
}
