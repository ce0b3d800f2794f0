package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/workload"
)

const onlyViews runner.Traffic = "views"

// impression is the items that one request reports as seen by a user.
type impression struct {
	user  int64
	items []int64
}

// viewerOf returns a script that sends impressions.
func (a *audience) viewerOf(next func() impression) runner.Script {
	var seen impression
	var body []byte
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) {
			seen = next()
			a.views.View(seen.items)
			body = a.appendViews(body[:0], seen.items)
			return runner.Post(b, a.address, "/v1/views", "\r\nAuthorization: Bearer "+a.userTokens[seen.user], body), 1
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

func (a *audience) appendViews(b []byte, items []int64) []byte {
	eventID := fmt.Sprintf(`,"event_id":"%s"`, workload.AppendEventID(nil, rand.Uint64(), rand.Uint64()))
	b = append(b, `{"items":[`...)
	for _, item := range items {
		b = append(a.appendItem(b, item, ""), ',')
	}
	return append(b[:len(b)-1], "]"+eventID+"}"...)
}

// scroll draws a user and a feed, and returns its first ten items that the user may see.
func (a *audience) scroll(pick *rand.Rand) (seen impression) {
	for len(seen.items) < workload.ViewsPerFeed {
		user := 1 + pick.Int64N(a.active)
		items := drawDifferent(make([]int64, 0, workload.FeedSize), pick, a.drawNewest)
		seen = impression{user, slices.DeleteFunc(items, func(item int64) bool { return !a.sees(user, item) })}
	}
	seen.items = seen.items[:workload.ViewsPerFeed]
	return seen
}

// viewsAlone measures batches of views at full load.
func (s *site) viewsAlone(ctx context.Context, d time.Duration) (runner.Sample, error) {
	script := func(int) runner.Script {
		pick := newRand()
		return s.viewerOf(func() impression { return s.scroll(pick) })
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
