package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/ids"
)

// The kinds of traffic that only the simulated applications receive.
const (
	feed runner.Traffic = "feed"
	like runner.Traffic = "like"
)

// The read benchmarks include a few writes. One request in 200 is a like. In the "product" configuration, one request
// in 2000 adds an item.
const likeEvery, itemEvery = 200, 2000

// siteTiers omits tier 5, because each of its regions works like tier 4.
var siteTiers = tiers[:4]

// sites returns the benchmarks that simulate an application with signed-in users, at tiers 1 to 4.
func (l *lab) sites() (parts []part) {
	var tier1 *site
	for _, tier := range siteTiers {
		reads := part{name: tierName(tier) + " with signed-in readers", rounds: fewRounds, timeout: 10 * time.Minute, about: "Closed loop; rates in requests. docs/performance.md describes the set-ups and loads."}
		writes := reads
		writes.name = tierName(tier) + " with signed-in likers"
		reading, writing := &systemGroup{lab: l}, &systemGroup{lab: l}
		add := func(p *part, on *systemGroup, s *site, load runner.Traffic, run measure) {
			if p.add(s.title(), load, on, run); l.only.MatchString(p.cases[len(p.cases)-1].Name()) && !slices.Contains(on.systems, s.system) {
				on.systems = append(on.systems, s.system)
			}
		}
		full := l.site(tier, product)
		all := []*site{l.site(tier, deleted), l.site(tier, bare), full}
		for _, load := range []runner.Traffic{page, feed} {
			for _, s := range all {
				add(&reads, reading, s, load, s.reads(load))
			}
		}
		reads.add(siteName(tier, plain), feed, reading, l.plainFeed)
		for _, s := range all {
			add(&writes, writing, s, like, s.likeClosedLoop)
		}
		parts = append(parts, reads, writes)
		switch tier {
		case 1:
			tier1 = full
		case 2:
			parts = append(parts, l.itemSpace(full))
		default:
			parts = append(parts, l.halfLoad(full, tier1))
		}
	}
	return parts
}

var feedPath = "/v1/reactions?counter_types=" + strings.Join(reactions, ",") + "&"

func (s *site) appendPath(b []byte, load runner.Traffic, items []int64) []byte {
	path := "/v1/counts?"
	if load == feed {
		path = feedPath
	}
	b = append(append(b, path...), "item_type=post&item_ids="...)
	for _, item := range items {
		b = append(s.Append(b, ids.Items, item), ',')
	}
	return b[:len(b)-1]
}

func (s *site) appendRead(b []byte, load runner.Traffic, user int64, items []int64) []byte {
	b = append(append(s.appendPath(append(b, "GET "...), load, items), " HTTP/1.1\r\nHost: "...), s.api.Addr...)
	return append(append(append(b, "\r\nAuthorization: Bearer "...), s.userTokens[user]...), "\r\n\r\n"...)
}

func goodRead(status int, body []byte) bool {
	return status == http.StatusOK && workload.OnlyHidden(body)
}

// warm fills the caches by sending a read request for every user. Each request includes a private item, and together
// the requests cover all items.
func (s *site) warm(ctx context.Context, load runner.Traffic) error {
	if s.warmed == s.api {
		return nil
	}
	s.warmed = s.api
	var next atomic.Int64
	passes := int64(1)
	if load == feed && s.tier >= 2 { // a new process gives its first cache entries a short TTL
		passes = 2
	}
	_, err := s.read(ctx, runner.Load{Connections: 16, Duration: 3 * time.Minute, Requests: passes * s.of.Users, Script: func(int) runner.Script {
		return runner.Script{Good: goodRead, Next: func(b []byte) ([]byte, int64) {
			n := next.Add(1) % s.of.Users
			return s.appendRead(b, load, 1+n, []int64{pageSize, 1 + 2*n%s.of.Items, 1 + (2*n+1)%s.of.Items}), 1
		}}
	}})
	return err
}

// likeScript returns a script in which random users like items that are visible to them.
func (s *site) likeScript(int) runner.Script {
	pick, r := runner.NewPicker(runner.Spread), reaction{}
	note := func(acknowledged bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sent[r] = s.sent[r] || acknowledged
	}
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) {
			for r.item = 0; r.item == 0 || !s.of.Sees(r.user, r.item); {
				r = reaction{user: 1 + pick.Int64N(s.of.Users), item: drawItem(pick, s.of)}
			}
			note(false)
			return runner.Post(b, s.api.Addr, "/v1/like", "\r\nAuthorization: Bearer "+s.userTokens[r.user], []byte(s.itemBody(r.item, ""))), 1
		},
		Good: func(status int, _ []byte) bool {
			note(status == http.StatusOK)
			return status == http.StatusOK
		},
	}
}

func (s *site) itemBody(item int64, more string) string {
	return `{"item_type":"post","item_id":"` + s.Item(item) + `"` + more + "}"
}

// newItem returns an unused item id, outside the range that the benchmark's pages and feeds read.
func (s *site) newItem() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newItems++
	return 2*s.of.Items + s.newItems
}

func (s *site) readScript(load runner.Traffic) runner.Script {
	pick, liker, good := runner.NewPicker(runner.Spread), s.likeScript(0), goodRead
	items := make([]int64, map[runner.Traffic]int{page: pageSize, feed: workload.FeedSize}[load])
	return runner.Script{Good: func(status int, body []byte) bool { return good(status, body) }, Next: func(b []byte) ([]byte, int64) {
		user := 1 + pick.Int64N(s.of.Users)
		switch good = goodRead; {
		case pick.IntN(likeEvery) == 0:
			good = liker.Good
			return liker.Next(b)
		case s.setup == product && pick.IntN(itemEvery) == 0:
			body := fmt.Appendf(nil, `{"ops":[%s]}`, s.itemBody(s.newItem(), `,"owner_id":"`+s.User(user)+`"`))
			return runner.Post(b, s.api.Addr, "/v1/items:batch", "\r\nAuthorization: Bearer "+s.Token, body), 1
		}
		for i := range items {
			items[i] = drawItem(pick, s.of)
		}
		return s.appendRead(b, load, user, items), 1
	}}
}

// reads measures pages or feeds with warm caches.
func (s *site) reads(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
		l := runner.Load{Connections: batches, Duration: warmup, Script: func(int) runner.Script { return s.readScript(load) }}
		if s.tier >= 2 {
			l.Duration = refreshAfterUse
		}
		s.unchecked = true
		if err = s.warm(ctx, feed); err == nil {
			_, err = s.read(ctx, l)
		}
		if l.Duration = d; err == nil {
			err = s.profiled(ctx, load, d, func() (err error) { got, err = s.read(ctx, l); return err })
		}
		return got, err
	}
}

// refreshAfterUse is how long an instance keeps refreshing a cached count after its last use. Cases wait this long before
// they measure, so that refreshes caused by the previous case do not slow them down.
const refreshAfterUse = 4 * time.Second

func (s *site) likeClosedLoop(ctx context.Context, d time.Duration) (runner.Sample, error) {
	if err := s.warm(ctx, page); err != nil {
		return runner.Sample{}, err
	}
	s.script = s.likeScript
	return s.closedLoop(like)(ctx, d)
}
