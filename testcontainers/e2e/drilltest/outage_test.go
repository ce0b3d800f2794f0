package drilltest_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

// fault is one way for a primary to fail and come back, or another event that visitors should not notice.
type fault struct {
	name       string
	begin, end func(testing.TB)
	// prepare and observe are optional. They run under traffic, just before and after begin.
	prepare, observe func(testing.TB)
	// warmUp is further traffic before the fault.
	warmUp time.Duration
	// length is the traffic that must be answered in between.
	length time.Duration
	// aftermath is further traffic once the service has recovered.
	aftermath time.Duration
	// unnoticed is how long instances may go on sending commits to the failed server.
	unnoticed time.Duration
	// keepsCaches is false if the fault ends with a start or a promotion, after which instances discard their caches.
	keepsCaches bool
}

func restarted(pair *containers.PostgresPair) fault {
	shutdown := func(tb testing.TB) { require.NoError(tb, pair.Primary.Shutdown(tb.Context())) }
	return fault{name: "restarted", begin: shutdown, end: pair.StartPrimary}
}

func stopped(primary *containers.Postgres, start func(testing.TB)) fault {
	return fault{name: "stopped", begin: primary.Kill, end: start, length: 4 * time.Second}
}

func hung(primary *containers.Postgres) fault {
	return fault{name: "hung", begin: primary.Pause, end: primary.Unpause, length: 5 * time.Second, unnoticed: 4 * time.Second, keepsCaches: true}
}

func failedOver(pair *containers.PostgresPair) fault {
	return fault{name: "failed over", begin: pair.Primary.Kill, end: pair.Promote, length: time.Second}
}

// outage is the record of a fault.
type outage struct {
	fault

	// During onset, the fault may cut a commit off. During down, the primary certainly does not answer.
	onset, down span
	recovered   time.Time
	// unready has the responses of the instances that were not ready at the end of down.
	unready []string
	// These are the requests that overlap the time from the onset to the recovery.
	feeds  []*feed
	clicks []*click
	// These also have those before and after.
	allFeeds  []*feed
	allClicks []*click
}

// calm is the traffic before each fault. It fills the caches.
const calm = 3 * time.Second

// endure sends visits through a fault, and checks all responses.
func (s *service) endure(t *testing.T, rate int, f fault, promised promise) *outage {
	t.Helper()
	visits := s.startTraffic(t.Context(), rate)
	defer visits.stop()
	visits.await(f.warmUp)
	visits.await(calm)
	s.awaitBackends(t)
	during := s.inflict(t, f, visits)
	visits.await(f.aftermath)
	visits.stop()
	during.allFeeds = visits.feeds
	during.allClicks = visits.clicks

	found := newFindings(during.onset.from)
	affected := span{during.onset.from, during.recovered}
	for _, c := range visits.clicks {
		s.recordClick(c)
		s.checkClick(c, found)
		if c.overlaps(affected) {
			during.clicks = append(during.clicks, c)
		}
	}
	for _, page := range visits.feeds {
		s.recordFeed(page)
		s.checkFeed(page, found)
		if page.overlaps(affected) {
			during.feeds = append(during.feeds, page)
		}
	}
	require.NotEmpty(t, during.feeds)
	require.NotEmpty(t, s.served)
	promised(s.oracle, during, found)
	t.Logf("%-11s %s", f.name, during.summary())
	found.report(t)
	if !f.keepsCaches {
		clear(s.served)
	}
	return during
}

func (s *service) inflict(t *testing.T, f fault, visits *traffic) *outage {
	t.Helper()
	o := outage{fault: f}
	if f.prepare != nil {
		f.prepare(t)
	}
	o.onset.from = time.Now()
	f.begin(t)
	o.down.from = time.Now()
	o.onset.to = o.down.from.Add(f.unnoticed)
	if f.observe != nil {
		f.observe(t)
	}
	visits.await(f.length)
	for _, instance := range s.instances {
		ready := send(t.Context(), http.MethodGet, instance.URL+"/readyz", "", "")
		if ready.status != http.StatusOK {
			o.unready = append(o.unready, ready.text)
		}
	}
	o.down.to = time.Now()
	f.end(t)
	s.awaitHealth(t)
	o.recovered = time.Now()
	return &o
}

func (o *outage) summary() string {
	feeds := countOutcomes(o.feeds)
	clicks := countOutcomes(o.clicks)
	return fmt.Sprintf("repair began at %.1f s, recovered at %.1f s; ", o.down.to.Sub(o.onset.from).Seconds(), o.recovered.Sub(o.onset.from).Seconds()) +
		fmt.Sprintf("feeds: %d whole, %d counts only, %d partial, %d failed; ", feeds[whole], feeds[countsOnly], feeds[partial], feeds[failed]) +
		fmt.Sprintf("clicks: %d answered, %d accepted, %d failed; ", clicks[whole], clicks[accepted], clicks[failed]) +
		fmt.Sprintf("longest pause between feeds: %.2f s", o.longestPause().Seconds())
}

// longestPause shows whether the machine has stood still, since feeds are sent at a fixed rate.
func (o *outage) longestPause() (longest time.Duration) {
	for i := 1; i < len(o.feeds); i++ {
		longest = max(longest, o.feeds[i].from.Sub(o.feeds[i-1].from))
	}
	return longest
}

// p99 returns the 99th percentile of the response times of the feeds that were sent in a period.
func (o *outage) p99(t *testing.T, period span) time.Duration {
	t.Helper()
	return o.percentile(t, period, 99)
}

func (o *outage) percentile(t *testing.T, period span, percent int) time.Duration {
	t.Helper()
	return percentileOf(t, o.allFeeds, period, percent)
}

func (s span) beginsIn(period span) bool {
	return s.from.After(period.from) && s.from.Before(period.to)
}

type timed interface {
	beginsIn(period span) bool
	length() time.Duration
}

func percentileOf[R timed](t *testing.T, requests []R, period span, percent int) time.Duration {
	t.Helper()
	var times []time.Duration
	for _, r := range requests {
		if r.beginsIn(period) {
			times = append(times, r.length())
		}
	}
	require.NotEmpty(t, times)
	slices.Sort(times)
	return times[len(times)*percent/100].Round(100 * time.Microsecond)
}

func countOutcomes[R interface{ outcome() string }](requests []R) map[string]int {
	n := map[string]int{}
	for _, r := range requests {
		n[r.outcome()]++
	}
	return n
}
