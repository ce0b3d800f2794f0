package tiertest

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
)

const (
	// inFlight and maxWait are the server's http.max_in_flight and http.max_wait.
	inFlight, maxWait = 1024, time.Second
	// forbearance is how long a simulated user waits for a free connection.
	forbearance = 100 * time.Millisecond
	// onset is the unmeasured start of an overload, while clients connect and the queue builds up.
	onset = 2 * time.Second
	// overloadSets is how often a measurement may be made before it fails.
	overloadSets = 5
	// maxResident is the most memory that the server may have had, in kB.
	maxResident = 512 << 10
)

// overloads lists multiples of the server's capacity, each with the fraction of throughput that must remain.
var overloads = []struct{ factor, least float64 }{{2, 0.7}, {5, 0.5}}

// crowd returns the number of connections for an overload: enough to fill the service and overflow its queue. It
// scales with the server's capacity, so that the result does not depend on the machine.
func crowd(knee float64) int { return min(inFlight+int(0.75*knee*maxWait.Seconds()), 4000) }

// OverloadTarget is a server to overload.
type OverloadTarget struct {
	LikeLoad
	// Server is the process.
	Server *Server
}

// Overload tests a CPU-limited server beyond its capacity. At twice its capacity it must keep 70% of its throughput,
// and at five times it must not collapse. Rejections must have Retry-After, memory must stay bounded, and it must
// recover within two seconds.
//
// Capacity is measured before and after each overload. The upper quartile of the ratios is used, since noise only
// lowers them. LIKECTL_TEST_OVERLOAD sets each step's duration.
func Overload(t *testing.T, target OverloadTarget) {
	t.Helper()
	length := 3 * time.Second
	if text := os.Getenv("LIKECTL_TEST_OVERLOAD"); text != "" {
		var err error
		length, err = time.ParseDuration(text)
		require.NoError(t, err)
	}
	o := &overload{T: t, length: length, load: target.LikeLoad}
	o.knee() // the first likes find everything cold
	for _, of := range overloads {
		o.keeps(of.factor, of.least)
	}
	for set := 1; !o.recovers(); set++ {
		require.Less(t, set, overloadSets, "it is slow for too long after an overload")
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", target.Server.PID()))
	require.NoError(t, err)
	most := readStatus(t, string(status), "VmHWM")
	t.Logf("the server had %d MB at most, and has %d MB", most>>10, readStatus(t, string(status), "VmRSS")>>10)
	require.Less(t, most, maxResident)
}

// keeps requires that a share of the knee is left at a multiple of it.
func (o *overload) keeps(factor, least float64) {
	var left []float64
	knee := o.knee()
	for set := 1; ; set++ {
		for range 2 {
			good, after := o.overloaded(factor, knee), o.knee()
			left, knee = append(left, good/((knee+after)/2)), after
		}
		share := quarterDown(left)
		o.Logf("%.0fx: %.0f %% of the best goodput is left; %.2f", factor, 100*share, left)
		if share >= least {
			return
		}
		require.Less(o, set, overloadSets, "less than %.0f %% are left at %.0f times the knee", 100*least, factor)
	}
}

// quarterDown returns the upper quartile.
func quarterDown(all []float64) float64 {
	sorted := slices.Sorted(slices.Values(all))
	return sorted[len(sorted)-1-len(sorted)/4]
}

// overload is the state of one overload test.
type overload struct {
	*testing.T
	load   LikeLoad
	length time.Duration
}

// knee is how many likes a second are answered at best: by 256 connections.
func (o *overload) knee() float64 { return o.goodput(o.load.Run(o.T, 0, 256, o.length, 0, 0), 0) }

// goodput is how many likes a second were answered with success, in the whole seconds of
// a step that begins so long after the warm-up.
func (o *overload) goodput(r load.Result, from time.Duration) float64 {
	var ok int64
	seconds := 0
	for _, in := range r.Intervals {
		if in.At > from+time.Second && in.At < from+o.length {
			ok += in.OK
			seconds++
		}
	}
	return float64(ok) / float64(max(seconds, 1))
}

// overloaded is the goodput at a multiple of the knee.
func (o *overload) overloaded(factor, knee float64) float64 {
	length := onset + o.length
	r := o.load.Run(o.T, factor*knee, crowd(knee), length, 0, forbearance)
	of, drained := r.Kinds[ColdLike], r.Took-length
	for fault := range of.Errors {
		if strings.HasPrefix(fault, "202 ") {
			continue // a backend timed out, and the like was spooled
		}
		require.Equal(o, "503 "+refused, fault, "a refusal says when to come again, and nothing else goes wrong")
	}
	good := o.goodput(r, onset)
	a := func(n int64) float64 { return float64(n) / length.Seconds() }
	o.Logf("%.0fx of %.0f/s: %.0f/s good, %.0f/s refused, %.0f/s found no connection; P50 %v, P99 %v; the last answer %v after the load",
		factor, knee, good, a(of.Errors["503 "+refused]), a(r.Unsent), at(r, 50), at(r, 99), drained.Round(time.Millisecond))
	require.Less(o, drained, 5*time.Second, "nobody waits for ever")
	return good
}

// recovers reports whether P99 is back to normal two seconds after a fivefold overload. A slow server also gets time
// to drain its queue.
func (o *overload) recovers() bool {
	knee := o.knee()
	before := at(o.load.Run(o.T, knee/2, 256, o.length, 0, forbearance), 99)
	over := o.load.Run(o.T, 5*knee, crowd(knee), o.length, 0, forbearance)
	drained := over.Took - o.length
	after := at(o.load.Run(o.T, knee/2, 256, o.length, 0, forbearance), 99)
	o.Logf("at half the knee P99 is %v, and after 5x, %v for the last answers and %v more, %v", before, drained.Round(time.Millisecond), WarmUp, after)
	last := maxWait + time.Duration(inFlight/knee*float64(time.Second))
	return drained <= max(2*time.Second-WarmUp, last) && after <= 2*before+10*time.Millisecond
}

// at returns a latency percentile, measured from when requests were due.
func at(r load.Result, q float64) time.Duration {
	return time.Duration(r.Kinds[ColdLike].Latency.ValueAtQuantile(q)) * time.Microsecond
}

// readStatus returns a number of kB from /proc/PID/status (proc(5)).
func readStatus(t *testing.T, status, name string) int {
	t.Helper()
	for line := range strings.Lines(status) {
		if rest, found := strings.CutPrefix(line, name+":"); found {
			n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(rest), " kB"))
			require.NoError(t, err)
			return n
		}
	}
	require.FailNow(t, "no "+name)
	return 0
}
