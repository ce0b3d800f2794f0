package drilltest_test

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
)

const (
	// A node's fault lasts faultLength. Its statements are counted after faultSettles.
	faultLength, faultSettles = 12 * time.Second, 4 * time.Second
	countedLength             = faultLength - faultSettles
	// usualLength is the time before a fault in which the usual CPU is measured.
	usualLength = 5 * time.Second
	// recoveryLength is the time after a fault from which response times should be as before.
	recoveryLength = 5 * time.Second
)

func wait(tb testing.TB, d time.Duration) {
	tb.Helper()
	require.NoError(tb, retry.Sleep(tb.Context(), d))
}

// statementRate counts the statements for each request during the given time, polls included, except in one database.
func (f *fleet) statementRate(t *testing.T, length time.Duration, except string) float64 {
	t.Helper()
	dsn := f.postgres.DSN("postgres")
	from := " from pg_stat_statements join pg_database on oid = dbid where datname not in ('postgres', '" + except + "')"
	f.administer(t, "select pg_stat_statements_reset()::text")
	began := time.Now()
	wait(t, length)
	statements := number(t, dsn, "select sum(calls)"+from)
	requests := time.Since(began).Seconds() * float64(f.rate)
	common := query(t, dsn, `select to_char(sum(calls), '99999 ') || left(regexp_replace(query, '\s+', ' ', 'g'), 90)`+from+
		" group by query order by sum(calls) desc limit 12")
	t.Logf("the commonest statements in %v:\n%s", length, strings.Join(slices.Sorted(maps.Keys(common)), "\n"))
	return float64(statements) / requests
}

// counted returns by which factor a fault multiplies the statements, except those of one database.
func (f *fleet) counted(t *testing.T, event fault, promised promise, except string) float64 {
	t.Helper()
	f.readAllItems(t)
	var usual, during float64
	event.prepare = func(testing.TB) { usual = f.statementRate(t, countedLength, except) }
	event.observe = func(tb testing.TB) {
		wait(tb, faultSettles)
		during = f.statementRate(t, countedLength, except)
	}
	f.endure(t, f.rate, event, promised)
	t.Logf("statements for a request: %.2f before, %.2f during, %.2f times as many", usual, during, during/usual)
	return during / usual
}

// confined runs a fault while Postgres has twice its usual CPU, and logs the response times.
func (f *fleet) confined(t *testing.T, event fault) {
	t.Helper()
	f.confinedFor(t, faultLength, event, nothingFails)
}

func (f *fleet) confinedFor(t *testing.T, length time.Duration, event fault, promised promise) {
	t.Helper()
	f.readAllItems(t)
	defer f.postgres.Confine(t, float64(runtime.NumCPU()))
	var cores float64
	event.prepare = func(tb testing.TB) {
		const least = 0.1 // the kernel's smallest quota
		used := f.postgres.CPU(tb)
		began := time.Now()
		wait(tb, usualLength)
		used = f.postgres.CPU(tb) - used
		cores = max(2*used.Seconds()/time.Since(began).Seconds(), least)
		f.postgres.Confine(tb, cores)
	}
	event.observe = func(tb testing.TB) { wait(tb, length) }
	event.aftermath = recoveryLength + 2*time.Second
	o := f.endure(t, f.rate, event, promised)

	median := func(from time.Time) time.Duration { return o.percentile(t, span{from, from.Add(time.Second)}, 50) }
	recovered := o.down.to.Add(recoveryLength)
	var medians []time.Duration
	for second := o.down.from; second.Before(recovered); second = second.Add(time.Second) {
		medians = append(medians, median(second))
	}
	t.Logf("with %.2f cores, the median feed took %v before, %v in the worst second, and %v after %v; each second: %v",
		cores, median(o.onset.from.Add(-2*time.Second)), slices.Max(medians), median(recovered), recoveryLength, medians)
	like := func(from time.Time) time.Duration {
		return percentileOf(t, o.allClicks, span{from, from.Add(2 * time.Second)}, 50)
	}
	t.Logf("the median like took %v before, and %v after %v", like(o.onset.from.Add(-3*time.Second)), like(recovered), recoveryLength)
}
