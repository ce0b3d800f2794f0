package result

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
	"likectl/benchmarks/workload"
)

// judged returns a run of likes with a P99 and a generator's delay, judged by a limit of 50 ms.
func judged(rate, p99, late float64) Run {
	r := Run{
		Wanted: rate, Achieved: rate, Late: Latency{P99: late}, Invalid: []string{}, Check: &Check{Counters: 40},
		Workload: Workload{Name: "write", Users: 1000, Items: 50, Connections: 64, Duration: 10},
		Kinds:    []Kind{{Name: "write", Sent: 100, OK: 100, Latency: Latency{P99: p99}}},
	}
	r.Judge(DefaultLimits(func(k load.Kind) bool { return k == workload.Write }))
	return r
}

func TestALateGeneratorCountsOnlyIfItDecidesTheLimit(t *testing.T) {
	for _, c := range []struct {
		p99, late         float64
		outcome, judgment string
	}{
		{8, 5, "held", "VALID, and within the limit"},
		{80, 5, "too slow", "MISSED: the P99 of likes was 80.0 ms"},
		{50.2, 0.5, "too slow", "MISSED"},
		{80, 40, "generator late", "INVALID: the P99 of likes was 80.0 ms; the generator itself was late by 40.0 ms"},
	} {
		r := judged(100, c.p99, c.late)
		require.Equal(t, c.outcome, r.Outcome(), c)
		require.Contains(t, r.Judgment(), c.judgment)
		require.Equal(t, !r.Valid(), r.Limited)

		r.Judge(nil)
		require.True(t, r.Held(), "without a limit")
		require.NotNil(t, r.Invalid, "an array in JSON")
	}
}

func TestASearchAnswersItsQuestionFirst(t *testing.T) {
	s := Search{Runs: []Run{
		judged(1000, 4, 3), judged(1600, 90, 0), judged(1600, 70, 0), judged(1300, 60, 0), judged(1300, 31, 0),
		judged(OperatingLoad*1300, 5, 0),
	}}
	s.Runs[2].Busy = 0.97
	require.Equal(t, `Tier 2 holds 1,300 requests/s

Limit      a P99 of 50 ms for likes
Gave way   at 1,600/s, the P99 of likes was 70.0 ms; the generator's machine was 97 % busy
Plan for   910/s, which is 70 % of the highest rate
Counts     exact after every run
Workload   write: 1,000 users, 50 items, 64 connections, 10 s a run

RATE/S  SERVED/S  WRITE P99  FAILED    RESULT
   910       910    5.00 ms       0      held
 1,000     1,000    4.00 ms       0      held
 1,300     1,300    31.0 ms       0      held
 1,600     1,600    70.0 ms       0  too slow
`, s.Text("Tier 2"))
}

func TestASearchSaysWhatGaveWay(t *testing.T) {
	refused := judged(200, 5, 0)
	refused.Kinds[0].OK = 60
	refused.Kinds[0].Errors = map[string]int64{"429 status": 40}
	refused.Invalid = []string{"40 of 100 requests of the kind write failed"}
	wrong := judged(100, 5, 0)
	wrong.Check.Different = 2
	wrong.Invalid = []string{wrong.Counts()}
	queued := judged(200, 500, 0)
	queued.Kinds[0].Service = Latency{Count: 100, P99: 20}
	queued.Busy = 1
	behind := judged(200, 5, 0)
	behind.Server.Lag = 4
	unsent := judged(1, 5, 0)
	unsent.Kinds[0].Name = "feed"
	good := judged(100, 5, 0)
	for want, runs := range map[string][]Run{
		"holds at least 100 requests/s":                           {good, judged(200, 60, 30)},
		"nothing up to 100/s":                                     {good},
		"held the limit at no rate":                               {refused},
		"40 of 100 likes got 429, from the server's rate limits":  {good, refused},
		"1 1 - 0 too few requests":                                {unsent},
		"mostly in the queue for 64 connections":                  {good, queued},
		"Warning after the run at 100/s, 2 of 40 counts differed": {wrong, good},
		"Warning a lower rate, 70/s, did not hold":                {good, judged(70, 90, 0)},
		"Warning at 200/s, counting was 4.00 s behind":            {good, behind},
	} {
		text := Search{Runs: runs}.Text("It")
		require.Contains(t, strings.Join(strings.Fields(text), " "), want)
		for line := range strings.SplitSeq(text, "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(line), columns, line)
		}
	}
}

func TestARunPrintsOnlyWhatItMeasured(t *testing.T) {
	r := Run{Kinds: []Kind{{Name: "write", Sent: 3}}, Server: Server{Commits: 0.999, Operations: 0.999}, Check: &Check{}}
	text := r.Measurements("It") + r.Conclusion()
	require.Contains(t, text, "1 like in 1 transaction\n")
	require.Regexp(t, `write +0 +0 +3 +- +- +- +- +-\n`, text)
	require.Contains(t, text, "none to check")
	r.Server.Operations = 0
	require.NotContains(t, r.Measurements("It"), "transaction")
}

func TestParseLimit(t *testing.T) {
	l, err := ParseLimit("feed.p999 <= 1.5s")
	require.NoError(t, err)
	require.Equal(t, Limit{Text: "feed.p999 <= 1.5s", Kind: "feed", Measure: "p999", Bound: 1500}, l)
	l, err = ParseLimit("counts.rate>=1000")
	require.NoError(t, err)
	require.True(t, l.AtLeast)
	for _, bad := range []string{"", "write.p99", "write<=1s", "write.p99<=5", "write.rate>=1s", "write.rate>=NaN", "write.errors<=Inf"} {
		_, err := ParseLimit(bad)
		require.Error(t, err, bad)
	}
}
