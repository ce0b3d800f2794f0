package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/ids"
)

// The loads that have one kind of request.
const (
	feed runner.Traffic = "feed"
	page runner.Traffic = "page"
	// feedLikers is a feed with the two latest likers of each item.
	feedLikers runner.Traffic = "feed with likers"
	like       runner.Traffic = "like"
)

// Among reads, one request in 200 is a like.
const likeEvery = 200

// audience plays the users of one server, which is likectl or a yardstick, and remembers their reactions.
type audience struct {
	*dataset

	address string
	// serviceToken is empty for a yardstick.
	serviceToken string
	arrivals     *workload.Arrivals
	// written is the number of acknowledged likes and views.
	written atomic.Int64
	views   *workload.Written

	mu sync.Mutex
	// sent holds every reaction sent. The value is true if it was acknowledged, and false if its outcome is unknown.
	sent map[reaction]bool
}

func newAudience(d *dataset) audience {
	return audience{dataset: d, arrivals: &workload.Arrivals{After: d.Items}, views: workload.NewWritten()}
}

func newRand() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

var feedPath = "/v1/reactions?counter_types=" + strings.Join(reactions[:], ",") + "&"

func (a *audience) appendPath(b []byte, load runner.Traffic, items []int64) []byte {
	path := feedPath
	if load == page {
		path = "/v1/counts?"
	}
	if load == feedLikers {
		path += "likers=2&"
	}
	b = append(append(b, path...), "item_type=post&item_ids="...)
	for _, item := range items {
		b = append(a.Append(b, ids.Items, item), ',')
	}
	return b[:len(b)-1]
}

func (a *audience) appendRead(b []byte, load runner.Traffic, user int64, items []int64) []byte {
	b = append(append(a.appendPath(append(b, "GET "...), load, items), " HTTP/1.1\r\nHost: "...), a.address...)
	return append(append(append(b, "\r\nAuthorization: Bearer "...), a.userTokens[user]...), "\r\n\r\n"...)
}

func goodRead(status int, body []byte) bool {
	return status == http.StatusOK && workload.OnlyHidden(body)
}

func hasLikers(status int, body []byte) bool {
	return goodRead(status, body) && bytes.Contains(body, []byte(`"likers":{"`))
}

// browse sends n feeds, which go through the active users and through the items in order.
func (a *audience) browse(ctx context.Context, n, size int64) error {
	var next atomic.Int64
	_, _, err := runner.Drive(ctx, runner.Load{Address: a.address, Connections: 16, Duration: time.Hour, Requests: n, Script: func(int) runner.Script {
		items := make([]int64, size)
		return runner.Script{Good: goodRead, Next: func(b []byte) ([]byte, int64) {
			n := next.Add(1) - 1
			for i := range size {
				items[i] = 1 + (n*size+i)%a.Items
			}
			return a.appendRead(b, feed, 1+n%a.active, items), 1
		}}
	}})
	return err
}

// warmCaches gives every active user a feed. Together they read 400,000 items of the large dataset.
func (a *audience) warmCaches(ctx context.Context) error {
	return a.browse(ctx, a.active, min(workload.FeedSize, 1+a.Items/a.active))
}

// likeScript returns a script in which random users like items that are visible to them.
func (a *audience) likeScript(int) runner.Script { return a.likerOf(a.drawItem) }

func (a *audience) likerOf(draw func(*rand.Rand) int64) runner.Script {
	pick, r := newRand(), reaction{}
	var body []byte
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) {
			for r.item = 0; r.item == 0 || !a.sees(r.user, r.item); {
				r = reaction{user: 1 + pick.Int64N(a.active), item: draw(pick)}
			}
			a.remember(r, false)
			body = a.appendItem(body[:0], r.item, "")
			return runner.Post(b, a.address, "/v1/like", "\r\nAuthorization: Bearer "+a.userTokens[r.user], body), 1
		},
		Good: func(status int, _ []byte) bool {
			if status == http.StatusOK {
				a.remember(r, true)
				a.written.Add(1)
			}
			return status == http.StatusOK
		},
	}
}

// remember records a reaction for the recount.
func (a *audience) remember(r reaction, acknowledged bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent[r] = acknowledged || a.sent[r]
}

// appendItem appends a JSON object that names an item and has more members.
func (a *audience) appendItem(b []byte, item int64, more string) []byte {
	b = a.Append(append(b, `{"item_type":"post","item_id":"`...), ids.Items, item)
	return append(append(append(b, '"'), more...), '}')
}

// describe returns the body of a request that adds an item.
func (a *audience) describe(item int64) []byte {
	return a.appendItem(nil, item, fmt.Sprintf(`,"owner_id":%q,"visibility":%q`, a.User(a.Owner(item)), a.level(item)))
}

// authorToken returns a token that may add items.
func (a *audience) authorToken() string { return cmp.Or(a.serviceToken, a.userTokens[1]) }

// author returns a script that adds items.
func (a *audience) author() runner.Script {
	var item int64
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) {
			item = a.arrivals.Next()
			headers := "\r\nAuthorization: Bearer " + a.authorToken()
			return runner.Request(b, http.MethodPut, a.address, "/v1/items", headers, a.describe(item)), 1
		},
		Good: func(status int, _ []byte) bool {
			if status == http.StatusOK {
				a.arrivals.Add(item)
			}
			return status == http.StatusOK
		},
	}
}

// oneOf returns a script that lets another one send each request.
func oneOf(choose func() runner.Script) runner.Script {
	var chosen runner.Script
	return runner.Script{
		Next: func(b []byte) ([]byte, int64) { chosen = choose(); return chosen.Next(b) },
		Good: func(status int, body []byte) bool { return chosen.Good(status, body) },
	}
}

// readLoad returns a closed loop of pages or feeds.
func (a *audience) readLoad(load runner.Traffic, d time.Duration) runner.Load {
	return runner.Load{Connections: batches, Duration: d, Script: func(int) runner.Script { return a.readScript(load) }}
}

func (a *audience) readScript(load runner.Traffic) runner.Script {
	pick := newRand()
	reader := a.readerOf(load, a.drawItem)
	liker := a.likeScript(0)
	return oneOf(func() runner.Script {
		if pick.IntN(likeEvery) == 0 {
			return liker
		}
		return reader
	})
}

// readerOf returns a script in which random users read pages or feeds.
func (a *audience) readerOf(load runner.Traffic, draw func(*rand.Rand) int64) runner.Script {
	size, good := workload.FeedSize, goodRead
	if load == page {
		size = pageSize
	}
	if load == feedLikers {
		good = hasLikers
	}
	pick, items := newRand(), make([]int64, 0, size)
	return runner.Script{Good: good, Next: func(b []byte) ([]byte, int64) {
		items = drawDifferent(items[:0], pick, draw)
		return a.appendRead(b, load, 1+pick.Int64N(a.active), items), 1
	}}
}

// drawDifferent fills items up to its capacity.
func drawDifferent(items []int64, pick *rand.Rand, draw func(*rand.Rand) int64) []int64 {
	for len(items) < cap(items) {
		if item := draw(pick); !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}
