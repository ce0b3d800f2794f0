package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
)

// The loads with views. The first two are mixed with ten views for each feed, and the last has only batches.
const (
	singleViews  runner.Traffic = "single views"
	batchedViews runner.Traffic = "batched views"
	onlyViews    runner.Traffic = "only views"
)

var viewsPart = part{
	name: "views", optional: true, rounds: someRounds,
	about: "*single views* and *batched views* are *mixed* at a fixed rate with ten views for each feed; their rates and CPU times " +
		"are for a feed with its views and its share of likes, and the other figures for a request. *only views* is a closed loop, in requests of ten views.",
}

// impression is the items that one request reports as seen by a user.
type impression struct {
	user  int64
	items []int64
}

// viewerOf returns a script that sends impressions. One of several items is a batch.
func (a *audience) viewerOf(next func() impression) runner.Script {
	var seen impression
	var body []byte
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) {
			seen = next()
			a.views.View(seen.items)
			var path string
			path, body = a.viewRequest(body[:0], seen.items)
			return runner.Post(b, a.address, path, "\r\nAuthorization: Bearer "+a.userTokens[seen.user], body), 1
		},
		Good: func(status int, body []byte) bool {
			good := runner.EveryEntry(status, body)
			if good {
				a.views.Acknowledge(seen.items)
				a.written.Add(int64(len(seen.items)))
			}
			return good
		},
	}
}

func (a *audience) viewRequest(b []byte, items []int64) (path string, body []byte) {
	eventID := fmt.Sprintf(`,"event_id":"%s"`, workload.AppendEventID(nil, rand.Uint64(), rand.Uint64()))
	if len(items) == 1 {
		return "/v1/view", a.appendItem(b, items[0], eventID)
	}
	b = append(b, `{"items":[`...)
	for _, item := range items {
		b = append(a.appendItem(b, item, ""), ',')
	}
	return "/v1/views", append(b[:len(b)-1], "]"+eventID+"}"...)
}

// scroll draws a user and a feed. It also returns the first ten items of the feed that the user may see.
func (a *audience) scroll(pick *rand.Rand) (items []int64, seen impression) {
	for len(seen.items) < workload.ViewsPerFeed {
		user := 1 + pick.Int64N(a.active)
		items = drawDifferent(make([]int64, 0, workload.FeedSize), pick, a.drawNewest)
		seen = impression{user, slices.DeleteFunc(slices.Clone(items), func(item int64) bool { return !a.sees(user, item) })}
	}
	seen.items = seen.items[:workload.ViewsPerFeed]
	return items, seen
}

// viewDelay is the number of feeds that are sent between a feed and its views. It is fixed, so that a run has ten views for
// each feed however slow the responses are.
const viewDelay = 20

// scrolling is mixed with views.
type scrolling struct {
	*audience

	perRequest int

	mu      sync.Mutex
	pending []impression
	feeds   int64
}

// rate returns the rate of all requests at which those of mixed come at the given rate.
func (s *scrolling) rate(ofMixed float64) float64 {
	const feedShare = float64(workload.MixedFeeds) / (workload.MixedFeeds + workload.MixedLikes + workload.MixedItems)
	return ofMixed * (1 + feedShare*workload.ViewsPerFeed/float64(s.perRequest))
}

func (s *scrolling) script(int) runner.Script {
	var due impression
	others := s.mixedWith(s.reader())
	viewer := s.viewerOf(func() impression { return due })
	return oneOf(func() runner.Script {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.pending)*s.perRequest <= viewDelay*workload.ViewsPerFeed {
			return others
		}
		due = s.pending[0]
		s.pending = s.pending[1:]
		return viewer
	})
}

// reader returns a script of feeds that also show view counts, and that queues their views.
func (s *scrolling) reader() runner.Script {
	pick := newRand()
	return runner.Script{Good: goodRead, Next: func(b []byte) ([]byte, int64) {
		items, seen := s.scroll(pick)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.feeds++
		for some := range slices.Chunk(seen.items, s.perRequest) {
			s.pending = append(s.pending, impression{seen.user, some})
		}
		return s.appendRead(b, feedWithViews, seen.user, items), 1
	}}
}

// amongFeeds measures mixed with views, of which a request has the given number. Its figures are for one feed.
func (s *site) amongFeeds(load runner.Traffic, perRequest int) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		traffic := &scrolling{audience: &s.audience, perRequest: perRequest}
		got, err := s.untilCounted(ctx, load, d, func(d time.Duration) runner.Load {
			traffic.feeds = 0 // those of the warm-up do not count
			return runner.Load{Connections: batches, Duration: d, Rate: traffic.rate(s.visitRate), Script: traffic.script}
		})
		if err != nil {
			return got, err
		}
		requests := float64(got.Done) / float64(max(1, traffic.feeds))
		got.Rate /= requests
		for name := range got.CPU {
			got.CPU[name] *= requests
		}
		delete(got.Extra, runner.Accepted) // it is in requests
		got.Set("requests_a_feed", requests)
		return got, nil
	}
}

// viewsAlone measures batches of views at full load.
func (s *site) viewsAlone(ctx context.Context, d time.Duration) (runner.Sample, error) {
	script := func(int) runner.Script {
		pick := newRand()
		return s.viewerOf(func() impression {
			_, seen := s.scroll(pick)
			return seen
		})
	}
	return s.untilCounted(ctx, onlyViews, d, func(d time.Duration) runner.Load {
		return runner.Load{Connections: batches, Duration: d, Script: script}
	})
}

// compareViews checks the view counts of the viewed items up to last, and of those that were added.
func (a *audience) compareViews(ctx context.Context, last int64) error {
	want := a.views.Views()
	var all []int64
	for item := range want {
		if item <= last || item > a.Items {
			all = append(all, item)
		}
	}
	for items := range slices.Chunk(all, pageSize) {
		names := make([]string, len(items))
		for i, item := range items {
			names[i] = a.Item(item)
		}
		var got feedResponse
		path := "/v1/counts?counter_types=views&item_type=post&item_ids=" + strings.Join(names, ",")
		if err := a.call(ctx, http.MethodGet, path, a.serviceToken, "", &got); err != nil {
			return err
		}
		for i, item := range items {
			if n := got.Counts["post:"+names[i]]["views"]; !want[item].Allows(n) {
				return fmt.Errorf("%w: item %d has %d views, after %+v", runner.ErrWrong, item, n, want[item])
			}
		}
	}
	return nil
}
