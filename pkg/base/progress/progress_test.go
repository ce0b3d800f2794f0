package progress

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNothingIsSaidOfShortWork(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		bubbletest.Run(t, func(t *testing.T) {
			var out logtest.Buffer
			r := start(&out, "lines", func() Sample { return Sample{Done: 1} }, terminal)
			time.Sleep(initialDelay - time.Millisecond)
			r.Stop()
			require.Empty(t, out.String())
		})
	}
}

func TestLinesTellRateShareAndTimeLeft(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var out logtest.Buffer
		began := time.Now()
		r := start(&out, "lines", func() Sample {
			return Sample{Done: int64(100 * time.Since(began).Seconds()), Total: 2000}
		}, false)
		time.Sleep(13 * time.Second)
		r.Stop()
		require.Equal(t, []string{
			"200 lines, 100/s, 10%, about 18s left",
			"700 lines, 100/s, 35%, about 13s left",
			"1200 lines, 100/s, 60%, about 8s left",
		}, strings.Split(strings.TrimSpace(out.String()), "\n"))
	})
}

func TestStalledWorkHasNoTimeLeft(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var out logtest.Buffer
		r := start(&out, "lines", func() Sample { return Sample{Done: 7, Total: 9, Stalled: "no route to host"} }, false)
		time.Sleep(3 * time.Second)
		r.Stop()
		require.Equal(t, "7 lines; no progress, retrying: no route to host\n", out.String())
	})
}

func TestLinesWithoutATotal(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var out logtest.Buffer
		r := start(&out, "items", func() Sample { return Sample{Done: 0} }, false)
		time.Sleep(3 * time.Second)
		r.Stop()
		require.Equal(t, "0 items, 0/s\n", out.String())
	})
}

func TestTheBarIsDrawnOnOneLineAndTakenOff(t *testing.T) {
	for total, want := range map[int64]string{
		1200: "[====                    ] 200 lines, 100/s, 17%, about 10s left",
		200:  "[========================] 200 lines, 100/s, 100%, about 0s left",
		100:  "200 lines, 100/s",
		0:    "200 lines, 100/s",
	} {
		t.Run(want, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				var out logtest.Buffer
				r := start(&out, "lines", func() Sample { return Sample{Done: 200, Total: total} }, true)
				time.Sleep(initialDelay + barEvery/2)
				r.Stop()
				require.Equal(t, clearLine+want+clearLine, out.String())
			})
		})
	}
}
