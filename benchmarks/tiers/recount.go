package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/harness/runner"
	"likectl/pkg/base/retry"
)

// feedResponse is a response of /v1/reactions.
type feedResponse struct {
	Counts map[string]map[string]int64
	Mine   map[string][]string
}

// call sends one request to the API, and decodes its response into answer unless that is nil.
func (a *audience) call(ctx context.Context, method, path, token, body string, answer any) error {
	text, err := send(ctx, method, "http://"+a.address+path, token, body)
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

// recount checks the server's responses against the reactions and views that were sent. It reads the feeds of 100 users, and the
// counts of the items up to last and of those that were added. After a mismatch it waits and checks once more, because
// cached counts may be stale.
func (a *audience) recount(ctx context.Context, last int64) error {
	if a.compare(ctx, last) == nil {
		return nil
	}
	const staleness = 3 * time.Second
	if err := retry.Sleep(ctx, staleness); err != nil {
		return err
	}
	return a.compare(ctx, last)
}

// bounds holds the range of each count of an item. It is one number unless a like had no response.
type bounds struct{ least, most [len(reactions)]int32 }

// Beyond the first alwaysChecked items, a recount reads all that have reactions, and one in emptyEvery of the others.
const alwaysChecked, emptyEvery = 30_000, 101

// compare makes one attempt of [audience.recount].
func (a *audience) compare(ctx context.Context, last int64) error {
	step := max(1, a.active/100) // the feeds of every step-th user are read
	own := map[int64][]int64{}   // by user, the items that the feed has besides the popular ones
	want := map[int64]bounds{}   // by item
	for r, acknowledged := range a.sent {
		if r.user%step == 0 && len(own[r.user]) < 10 {
			own[r.user] = append(own[r.user], r.item)
		}
		if a.isOld(r) {
			continue
		}
		b := want[r.item]
		b.most[r.counter]++
		if acknowledged {
			b.least[r.counter]++
		}
		want[r.item] = b
	}

	// Choose the items whose counts are read.
	all := slices.Clone(a.arrivals.All())
	for item := int64(1); item <= min(last, a.Items); item++ {
		if item <= alwaysChecked || item%emptyEvery == 0 || want[item] != (bounds{}) {
			all = append(all, item)
		}
		if user := a.Owner(item) + 1; user%step == 0 && a.blocks(user) && len(own[user]) < 12 {
			own[user] = append(own[user], item) // the block must hide it
		}
	}

	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(http.DefaultMaxIdleConnsPerHost)
	checks.Go(func() error { return a.compareViews(ctx, last) })
	for items := range slices.Chunk(all, pageSize) {
		checks.Go(func() error { return a.compareFeed(ctx, 0, items, want) })
	}

	popular := make([]int64, pageSize)
	for i := range popular {
		popular[i] = int64(1 + i)
	}
	for user := step; user <= a.active; user += step {
		checks.Go(func() error { return a.compareFeed(ctx, user, slices.Concat(popular, own[user]), want) })
	}
	return checks.Wait()
}

// compareFeed checks one response. User 0 is the service, who sees every item.
func (a *audience) compareFeed(ctx context.Context, user int64, items []int64, want map[int64]bounds) error {
	token := a.serviceToken
	if user > 0 || token == "" {
		user = max(user, 1)
		token = a.userTokens[user]
	}
	var got feedResponse
	if err := a.call(ctx, http.MethodGet, string(a.appendPath(nil, feed, items)), token, "", &got); err != nil {
		return err
	}
	for _, item := range items {
		key := "post:" + a.Item(item)
		counts, shown := got.Counts[key]
		right := shown == (user == 0 || a.sees(user, item))
		for c := 0; shown && c < len(reactions); c++ {
			n, mine := counts[reactions[c]], slices.Contains(got.Mine[key], reactions[c])
			if c == 0 {
				n -= int64(a.histories.Count(item))
			}
			acknowledged, sent := a.stateOf(reaction{user, item, c})
			right = right && int64(want[item].least[c]) <= n && n <= int64(want[item].most[c]) && (mine == acknowledged || mine == sent)
		}
		if !right {
			return fmt.Errorf("%w: user %d gets %v and %v for item %d, whose counts are %v", runner.ErrWrong, user, counts, got.Mine[key], item, want[item].least)
		}
	}
	return nil
}

func (a *audience) isOld(r reaction) bool { return r.counter == 0 && a.histories.Has(r.user, r.item) }

// stateOf reports whether a reaction must be stored, and whether it may be.
func (a *audience) stateOf(r reaction) (acknowledged, sent bool) {
	if a.isOld(r) {
		return true, true
	}
	acknowledged, sent = a.sent[r]
	return acknowledged, sent
}

// keptFeed is a visitor's request with its response.
type keptFeed struct {
	user  int64
	items []int64
	body  []byte
}

func (c *crowd) keep(f keptFeed, body []byte) {
	f.body = bytes.Clone(body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.feeds = append(c.feeds, f)
}

// checkFeeds requires that each kept feed shows its user's old likes, and no like that was never sent.
func (c *crowd) checkFeeds() error {
	for _, f := range c.feeds {
		var got feedResponse
		if err := json.Unmarshal(f.body, &got); err != nil {
			return err
		}
		for _, item := range f.items {
			r := reaction{user: f.user, item: item}
			mine := slices.Contains(got.Mine["post:"+c.Item(item)], reactions[0])
			_, sent := c.stateOf(r)
			denied := !mine && c.isOld(r) && c.sees(f.user, item)
			invented := mine && !sent
			if denied || invented {
				return fmt.Errorf("%w: a feed says %t for whether user %d likes item %d", runner.ErrWrong, mine, f.user, item)
			}
		}
	}
	return nil
}
