package drilltest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/harness/oldstore"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

const (
	// At burstRate, a sixth of the requests are clicks. A burst multiplies those for burstLength.
	burstRate, burstLength = 600, 15 * time.Second
	// The store is a quarter of the old store of the benchmarks, and has a quarter of its memory.
	burstUsers, burstItems, burstBuffers = oldstore.Users / 4, oldstore.Items / 4, "shared_buffers=50MB"
	burstVisitors                        = 500
	// viralItem is public, and has no blocks.
	viralItem = 1
)

// burstDisk takes about half of the likes of a tenfold burst, and fewer beside the feeds.
var burstDisk = containers.DiskSpeed{Latency: time.Millisecond, IOPS: 1000}

func TestBurstsOnAnOldStore(t *testing.T) {
	longtest.Only(t, "bursts")
	factors := map[int][]int{1: {10}, 2: {10}, 3: {10, 20}}
	for tier := 1; tier <= 3; tier++ {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			postgres := containers.StartPostgresOnModelDisk(t, burstBuffers, "max_wal_size=4GB", "checkpoint_timeout=15min")
			s := newAgedService(t, postgres, tier, 1, oldstore.Lengths(burstUsers), burstItems).service
			query(t, postgres.DSN("postgres"), "checkpoint")
			s.endureBursts(t, postgres.Disk, burstRate, factors[tier]...)
		})
	}
}

func TestBurstsBehindAPooler(t *testing.T) {
	longtest.Only(t, "bursts")
	const sessions = 20 // PgBouncer's default, which is fewer than two instances may open
	postgres := containers.StartPostgresOnModelDisk(t, burstBuffers, "max_wal_size=4GB", "checkpoint_timeout=15min")
	s := newAgedService(t, postgres, 1, 1, oldstore.Lengths(burstUsers), burstItems)
	query(t, s.dsn, "checkpoint")
	s.config["postgres"] = keys{"dsn": containers.StartPgBouncer(t, postgres.Addr(), sessions).Through(t, s.dsn)}
	s.endureBursts(t, postgres.Disk, burstRate, 10)
}

// Tier 4 has a lower rate and a small store, because Cassandra needs most of a core.
func TestBurstsAtTier4(t *testing.T) {
	longtest.Only(t, "bursts")
	postgres := containers.StartPostgresOnModelDisk(t, burstBuffers)
	s := newService(t, 4, newDataset(fleetItems), keys{"dsn": postgres.DSN("postgres")})
	s.importCatalog(t)
	s.importRows(t, "likes", s.reactionRows())
	s.endureBursts(t, postgres.Disk, burstRate/3, 20)
}

// endureBursts sends two instances a burst for each factor, repeats the last one on a single item, and recounts.
func (s *service) endureBursts(t *testing.T, disk *containers.ModelDisk, rate int, factors ...int) {
	t.Helper()
	s.config["counters"] = keys{
		"heart": keys{"id": 10, "kind": "set"},
		"up":    keys{"id": 11, "kind": "set", "group": "vote"},
		"down":  keys{"id": 12, "kind": "set", "group": "vote"},
	}
	s.visitors = newCrowd(s.dataset, burstVisitors)
	s.visitors.forgetsHistory = true
	s.start(t, 2)
	if s.tier >= 4 {
		s.awaitFilters(t)
	}
	s.readAllItems(t)
	s.endure(t, rate, uneventful("warming up", 10*time.Second), rightAnswers)

	var voters []*voter
	for _, factor := range factors {
		voters = append(voters, s.endureBurst(t, disk, rate, &burst{factor: factor})...)
	}
	voters = append(voters, s.endureBurst(t, disk, rate, &burst{factor: slices.Max(factors), viral: true})...)
	s.recountVotes(t, voters, s.recount(t))
}

// burst is clicks on top of the usual traffic. Only the goroutine of the traffic uses it while that runs.
type burst struct {
	factor int
	// viral puts all of them on one item. They are then the first likes of new users.
	viral bool

	began     time.Time
	perSecond float64
	sent      int
	voters    []*voter
}

// endureBurst sends a burst while the disk is slow, and logs the worst second. The disk stays slow for some seconds more.
func (s *service) endureBurst(t *testing.T, disk *containers.ModelDisk, rate int, b *burst) []*voter {
	t.Helper()
	b.perSecond = float64((b.factor - 1) * rate / 6)
	event := uneventful(fmt.Sprintf("%d-fold", b.factor), 5*time.Second)
	if b.viral {
		event.name += " on one item"
	}
	event.warmUp = 5 * time.Second
	event.begin = func(testing.TB) {
		b.began = time.Now()
		s.burst.Store(b)
	}
	event.observe = func(tb testing.TB) {
		wait(tb, burstLength)
		s.burst.Store(nil)
	}
	event.end = func(tb testing.TB) { require.NoError(tb, disk.SetSpeed(containers.DiskSpeed{})) }

	require.NoError(t, disk.SetSpeed(burstDisk))
	o := s.endure(t, rate, event, burstIsAbsorbed)
	o.logBurst(t, span{b.began, b.began.Add(burstLength)})
	for _, v := range b.voters {
		if !v.acknowledged() {
			t.Errorf("a vote fails: %s then %s", v.votes[0].text, v.votes[1].text)
			break
		}
	}
	return b.voters
}

// burstIsAbsorbed promises every feed and every click.
func burstIsAbsorbed(_ *oracle, during *outage, found *findings) {
	for _, f := range during.allFeeds {
		if f.outcome() == failed || f.outcome() == partial {
			found.addFeed("a feed fails", f, f.items[0], "")
		}
	}
	for _, c := range during.allClicks {
		if c.outcome() == failed {
			found.addClick("a click fails", c)
		}
	}
}

func (o *outage) logBurst(t *testing.T, period span) {
	t.Helper()
	var slowestFeed, slowestClick time.Duration
	for from := period.from; from.Before(period.to); from = from.Add(time.Second) {
		second := span{from, from.Add(time.Second)}
		slowestFeed = max(slowestFeed, percentileOf(t, o.allFeeds, second, 50))
		slowestClick = max(slowestClick, percentileOf(t, o.allClicks, second, 50))
	}

	feeds := slices.DeleteFunc(slices.Clone(o.allFeeds), func(f *feed) bool { return !f.beginsIn(period) })
	t.Logf("in the worst second, the median feed took %v and the median click %v; %d of the burst's %d feeds lack own reactions",
		slowestFeed, slowestClick, countOutcomes(feeds)[countsOnly], len(feeds))
}

// burstRequests returns the requests that a running burst has due, as functions that send them.
func (tr *traffic) burstRequests(ctx context.Context) (requests []func()) {
	s := tr.service
	b := s.burst.Load()
	for ; b != nil && float64(b.sent) < time.Since(b.began).Seconds()*b.perSecond; b.sent++ {
		instance := s.instances[b.sent%len(s.instances)].URL
		switch kind := b.sent % 21; {
		case kind == 0:
			v := s.newVoter(b.viral)
			b.voters = append(b.voters, v)
			requests = append(requests, func() { s.vote(ctx, v) })
		case b.viral:
			requests = append(requests, tr.click(ctx, instance, edge{count{viralItem, "likes"}, s.visitors.newUser()}))
		case kind <= 2:
			requests = append(requests, tr.click(ctx, instance, s.visitors.nextUnlike(s.visitors.nextVisitor())))
		default:
			requests = append(requests, tr.click(ctx, instance, s.visitors.nextClick(s.visitors.nextVisitor())))
		}
	}
	return requests
}
