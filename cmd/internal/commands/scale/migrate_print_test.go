package scale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
)

var (
	three = migrate.Side{Tier: 3, Topic: "likes"}
	four  = migrate.Side{Tier: 4, Topic: "likes-4", File: "/missing/tier4.yaml"}
)

func statusAt(step migrate.Step, route ...migrate.Side) *migrate.Status {
	started := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	r := migrate.Record{Route: route, Rung: len(route) - 2, Step: step, Goal: migrate.Finished, Started: started, Ended: started.Add(252 * time.Second)}
	return &migrate.Status{Tier: r.Side(r.Serving()).Tier, Phase: r.Phase(), Record: r, Instances: []migrate.Member{{Name: "a", Aggregates: true}}}
}

func textOf(t *testing.T, s *migrate.Status) string {
	var out strings.Builder
	require.NoError(t, printStatus(&out, migrateOptions{}, s))
	require.NotRegexp(t, `.{101}`, out.String())
	return out.String()
}

func TestALogGetsFewLines(t *testing.T) {
	var out strings.Builder
	w, s, began := watcher{out: &out}, statusAt(migrate.Copying, three, four), time.Now()
	const polls = 3000 // five minutes
	for i := range int64(polls) {
		left := time.Duration(polls-i) * pollEvery
		s.Record.Progress = migrate.Progress{Work: "copying edges", Pass: 1, Done: i, Total: polls, Rate: 10, Left: left}
		if i%100 > 50 {
			s.Record.Progress.Waiting = fmt.Sprintf("slowed by the target, which has %d records to write", i)
		}
		if i == 2000 {
			s.Record.Progress.Problem = "timeout"
		}
		w.show(s, began.Add(time.Duration(i)*pollEvery))
	}
	require.Equal(t, `tier 3 -> 4
step 1 of 8: copying edges to tier 4
  1% of about 3000 rows, 10/s, about 4m55s left
  slowed by the target, which has 71 records to write
  5% of about 3000 rows, 10/s, about 4m45s left
  11% of about 3000 rows, 10/s, about 4m25s left
  25% of about 3000 rows, 10/s, about 3m45s left
  51% of about 3000 rows, 10/s, about 2m25s left
  retrying after: timeout
`, out.String())
}

func TestATerminalKeepsOnlyTheSteps(t *testing.T) {
	var out strings.Builder
	w, s := watcher{out: &out, terminal: true}, statusAt(migrate.Prepared, three, four)
	for pass := 1; pass <= 2; pass++ {
		for done := range int64(100) {
			s.Record.Progress = migrate.Progress{Work: "comparing edges", Pass: pass, Done: done, Total: 100}
			w.show(s, time.Now())
		}
	}
	w.erase()
	require.Equal(t, 3, strings.Count(out.String(), "\n"))
	require.Contains(t, out.String(), "99% of about 100 rows"+clearLine+"step 3 of 8: comparing tier 4's edges with tier 3\n")
	require.True(t, strings.HasSuffix(out.String(), clearLine))
}

func TestStepsBetweenTwoPollsArePrinted(t *testing.T) {
	var out strings.Builder
	w, s := watcher{out: &out}, statusAt(migrate.Starting, migrate.Side{Tier: 1}, migrate.Side{Tier: 2}, three)
	s.Record.Rung = 0
	w.show(s, time.Now())
	s.Record.Rung = 1
	for _, s.Record.Step = range []migrate.Step{migrate.MixedOld, migrate.MixedNew} {
		w.show(s, time.Now())
	}
	s.Record.Step = migrate.Finished
	w.catchUp(&s.Record)
	const steps = "step 1 of 4: preparing the new tier\nstep 2 of 4: recounting tier %d\nstep 3 of 4: switching\nstep 4 of 4: closing the old tier\n"
	require.Equal(t, fmt.Sprintf("tier 1 -> 2 (on the way to tier 3)\n"+steps+"tier 2 -> 3\n"+steps, 1, 2), out.String())
}

func TestStalledWorkHasNoEstimate(t *testing.T) {
	s := statusAt(migrate.Copying, three, four)
	s.Record.Progress = migrate.Progress{Work: "copying edges", Done: 50, Total: 100, Rate: 25, Left: 2 * time.Second}
	require.Contains(t, textOf(t, s), "step 1 of 8: copying edges to tier 4\n  50% of about 100 rows, 25/s, about 2s left\n")
	s.Instances[0].Down = "cassandra"
	s.Record.Progress.Waiting = "slowed"
	require.Contains(t, textOf(t, s), "  50% of about 100 rows\n  instance a cannot reach cassandra\n  slowed\n")
}

func TestTheSummaryHasOnlyWhatApplies(t *testing.T) {
	s := statusAt(migrate.Finished, three, four)
	s.Record.Verified = &migrate.Verification{Checked: 2200, Counts: 200, Edges: 1000}
	require.Equal(t, `tier 3 -> 4: finished after 4m12s.
Tier 4 serves.
Verified 1000 edges and their counts in both tiers: 0 differences.
Deleted tier 3's edges and counts in Postgres.
No restart is needed; start likectl with `+"`-c /missing/tier4.yaml --tier 4`"+` from now on (kafka.topic
is likes-4).
`, textOf(t, s))

	text := textOf(t, statusAt(migrate.RolledBack, three, four))
	require.Contains(t, text, "rolled back after 4m12s.\nTier 3 serves.\nDeleted tier 4's edges in Cassandra")
	require.Contains(t, text, "nodetool clearsnapshot")
	require.NotContains(t, text, "from now on")

	text = textOf(t, statusAt(migrate.Finished, three, migrate.Side{Tier: 3, Topic: "wider"}))
	require.Contains(t, text, "tier 3, topic likes -> wider: finished")
	require.NotContains(t, text, "Delete")

	text = textOf(t, statusAt(migrate.Finished, migrate.Side{Tier: 1, Embedded: true}, migrate.Side{Tier: 1}))
	require.Contains(t, text, "tier 1, SQLite -> Postgres: finished")
	require.Contains(t, text, "Delete likes.db")
}

func TestThePlanNamesWhatFinishDeletes(t *testing.T) {
	p := &migrate.Plan{Route: migrate.Route(migrate.Side{Tier: 2}, four), MaxRate: migrate.DefaultMaxRate}
	p.Explain()
	text := planText(p, "likectl migrate --to 4 --execute")
	require.Regexp(t, `close tier 2 .*\n +deletes nothing\n`, text)
	require.Regexp(t, `close tier 3 .*\n +deletes tier 3's edges and counts in Postgres\n`, text)
	require.NotRegexp(t, `.{101}`, text)
}
