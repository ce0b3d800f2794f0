package main

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
	"likectl/benchmarks/workload"
	"likectl/pkg/access/auth"
)

// So many visitors are online, and each stays for so many requests on average.
const visitorsOnline, visitLength = 500, 20

// The kinds of a visit's requests.
const (
	feedRequest load.Kind = iota
	likeRequest
	itemRequest
	requestKinds = iota
)

// The ways in which a response falls short. They are also names in Sample.Extra.
const (
	failedRequests = "failed"
	partialFeeds   = "partial"
	countsOnly     = "counts_only"
)

// crowd is the visitors of one server.
type crowd struct {
	*audience

	tokens *auth.Authority
	// visitLength is a visitor's mean number of requests.
	visitLength int

	onlineMu sync.Mutex
	online   []visitor

	// With keepsFeeds, the responses are kept, to be checked after the measurement. The audience's lock guards them.
	keepsFeeds bool
	feeds      []keptFeed
}

type visitor struct {
	user    int64
	headers string
}

func (l *lab) crowd(a *audience) (*crowd, error) {
	tokens, err := auth.New(auth.Default(l.secret))
	return &crowd{audience: a, tokens: tokens, visitLength: visitLength, online: make([]visitor, visitorsOnline)}, err
}

// nextVisitor returns the sender of the next request. A new visitor has a new token.
func (c *crowd) nextVisitor(pick *rand.Rand) visitor {
	c.onlineMu.Lock()
	defer c.onlineMu.Unlock()
	v := &c.online[pick.IntN(len(c.online))]
	if v.user == 0 || pick.IntN(c.visitLength) == 0 {
		*v = c.signIn(1 + pick.Int64N(c.Users))
	}
	return *v
}

func (c *crowd) signIn(user int64) visitor {
	token, _ := c.tokens.MintText(c.User(user), auth.User, time.Hour) // without one, the requests count as failed
	return visitor{user: user, headers: "\r\nPrefer: handling=lenient\r\nAuthorization: Bearer " + token}
}

// visitSource sends a crowd's requests over one connection.
type visitSource struct {
	*crowd

	// feedWeight is the number of feeds for workload.MixedLikes likes.
	feedWeight int

	pick     *rand.Rand
	newItems runner.Script
	lastLike reaction
	lastFeed keptFeed
}

func (c *crowd) source(int) load.Source {
	return &visitSource{crowd: c, feedWeight: workload.MixedFeeds, pick: newRand(), newItems: c.author()}
}

// writeSource is like source, but sends no feeds.
func (c *crowd) writeSource(int) load.Source {
	return &visitSource{crowd: c, pick: newRand(), newItems: c.author()}
}

// Next implements [load.Source].
func (s *visitSource) Next(b []byte) ([]byte, load.Kind) {
	switch n := s.pick.IntN(s.feedWeight + workload.MixedLikes + workload.MixedItems); {
	case n < s.feedWeight:
		return s.appendFeed(b, s.nextVisitor(s.pick)), feedRequest
	case n < s.feedWeight+workload.MixedLikes:
		return s.appendLike(b, s.nextVisitor(s.pick)), likeRequest
	default:
		b, _ = s.newItems.Next(b)
		return b, itemRequest
	}
}

func (s *visitSource) popularItem() int64 { return s.arrivals.Ranked(s.drawItem(s.pick)) }

func (s *visitSource) appendFeed(b []byte, v visitor) []byte {
	items := make([]int64, 0, workload.FeedSize)
	for len(items) < workload.FeedSize {
		item := s.popularItem()
		if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	s.lastFeed = keptFeed{user: v.user, items: items}
	b = s.appendPath(append(b, "GET "...), feed, items)
	return append(b, " HTTP/1.1\r\nHost: "+s.address+v.headers+"\r\n\r\n"...)
}

func (s *visitSource) appendLike(b []byte, v visitor) []byte {
	item := s.popularItem()
	for !s.sees(v.user, item) {
		item = s.popularItem()
	}
	return s.appendLikeOf(b, v, item)
}

func (s *visitSource) appendLikeOf(b []byte, v visitor, item int64) []byte {
	s.lastLike = reaction{user: v.user, item: item}
	s.remember(s.lastLike, false)
	return runner.Post(b, s.address, "/v1/like", v.headers, s.appendItem(nil, item, ""))
}

// Answered implements [load.Source].
func (s *visitSource) Answered(kind load.Kind, status int, body []byte) string {
	switch {
	case status != http.StatusOK && status != http.StatusAccepted:
		return failedRequests
	case kind == likeRequest:
		s.remember(s.lastLike, true)
	case kind == itemRequest:
		s.newItems.Good(status, body)
	case !workload.OnlyHidden(body):
		return partialFeeds
	case bytes.Contains(body, []byte(`"mine_unknown"`)):
		return countsOnly
	case s.keepsFeeds:
		s.keep(s.lastFeed, body)
	}
	return ""
}

// addShortfalls adds the numbers of a run's incomplete responses to a sample.
func addShortfalls(to *runner.Sample, run load.Result) {
	to.Set(failedRequests, to.Extra[failedRequests]+float64(run.Unsent))
	for _, kind := range run.Kinds {
		partial := kind.Errors["200 "+partialFeeds]
		withoutOwn := kind.Errors["200 "+countsOnly]
		failed := kind.Sent - kind.OK - partial - withoutOwn
		for name, n := range map[string]int64{partialFeeds: partial, countsOnly: withoutOwn, failedRequests: failed} {
			to.Set(name, to.Extra[name]+float64(n))
		}
	}
}

// at returns the crowd's load on one address.
func (c *crowd) at(address string, rate float64, d time.Duration) load.Config {
	return load.Config{
		Network: "tcp", Address: address, Connections: batches, Rate: rate, Poisson: true, Duration: d,
		Patience: 10 * time.Second, Timeout: 30 * time.Second, Seed: rand.Uint64(), Kinds: requestKinds, Source: c.source,
	}
}

// measure sends visits at a fixed rate. The sample's own latencies are those of feeds.
func (c *crowd) measure(ctx context.Context, pids map[string]int, rate float64, d time.Duration) (got runner.Sample, err error) {
	meter := runner.NewMeter(false, pids)
	run, err := load.Run(ctx, c.at(c.address, rate, d))
	if err != nil {
		return got, err
	}

	got = visitSample(run)
	got.CPU = meter.PerLike(run.Due)
	return got, nil
}

// visitSample returns the rate, the latencies and the incomplete responses of a run of visits.
func visitSample(run load.Result) (got runner.Sample) {
	millis := func(kind load.Kind, percentile float64) float64 {
		return float64(run.Kinds[kind].Latency.ValueAtQuantile(percentile)) / 1000
	}

	got.Done = run.Due
	got.Rate = float64(run.Due) / run.Took.Seconds()
	got.P50 = millis(feedRequest, 50)
	got.P99 = millis(feedRequest, 99)
	got.Set(median, got.P50)
	got.Set("like_median_ms", millis(likeRequest, 50))
	got.Set(likeP99, millis(likeRequest, 99))
	addShortfalls(&got, run)
	return got
}
