package drilltest_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"likectl/benchmarks/workload"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
)

// feed is a page that a user asked an instance for.
type feed struct {
	response

	instance string
	user     int64
	items    []int64
}

// click is a like or an unlike.
type click struct {
	response
	edge

	instance string
}

// traffic sends visits to the instances in turn, at a fixed rate. It takes the place of the load balancer, because the
// oracle must know which instance answered.
type traffic struct {
	service *service
	rate    int
	// stop ends the traffic, and waits for its responses. Only then may feeds and clicks be read.
	stop   func()
	feeds  []*feed
	clicks []*click
	// watchers takes a function to call after the response to the next request.
	watchers chan func()
}

func (s *service) startTraffic(ctx context.Context, rate int) *traffic {
	var running sync.WaitGroup
	sending, cancel := context.WithCancel(ctx)
	tr := &traffic{service: s, rate: rate, watchers: make(chan func())}
	tr.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(rate))
		defer tick.Stop()
		for n := 0; sending.Err() == nil; n++ {
			request := tr.nextRequest(ctx, s.instances[n%len(s.instances)].URL)
			answered := tr.nextWatcher()
			running.Go(func() {
				request()
				answered()
			})
			for _, extra := range tr.burstRequests(ctx) {
				running.Go(extra)
			}
			<-tick.C
		}
	})
	return tr
}

func (tr *traffic) nextWatcher() func() {
	select {
	case watcher := <-tr.watchers:
		return watcher
	default:
		return func() {}
	}
}

// await returns once the requests of so much time have been sent and answered. Traffic continues meanwhile.
func (tr *traffic) await(d time.Duration) {
	var pending sync.WaitGroup
	for range int(d.Seconds() * float64(tr.rate)) {
		pending.Add(1)
		tr.watchers <- pending.Done
	}
	pending.Wait()
}

// nextRequest chooses a request, and returns the function that sends it.
func (tr *traffic) nextRequest(ctx context.Context, instance string) func() {
	s := tr.service
	user := s.visitors.nextVisitor()
	switch n := s.visitors.random.IntN(workload.MixedFeeds + workload.MixedLikes + workload.MixedItems); {
	case n < workload.MixedFeeds:
		f := &feed{instance: instance, user: user, items: s.visitors.nextPage(user)}
		tr.feeds = append(tr.feeds, f)
		return func() { f.response = readFeed(ctx, instance, s.token(user, auth.User), f.items) }
	case n < workload.MixedFeeds+workload.MixedLikes:
		return tr.click(ctx, instance, s.visitors.nextClick(user))
	default:
		return func() { s.addItem(ctx, instance) }
	}
}

// click records a click, and returns the function that sends it.
func (tr *traffic) click(ctx context.Context, instance string, e edge) func() {
	c := &click{instance: instance, edge: e}
	tr.clicks = append(tr.clicks, c)
	return func() { c.response = tr.service.toggle(ctx, instance, e) }
}

func (s *service) toggle(ctx context.Context, instance string, e edge) response {
	method := http.MethodPost
	if s.has(e) {
		method = http.MethodDelete
	}
	body := fmt.Sprintf(`{"item_type":"post","item_id":%q,"counter":%q}`, itemID(e.item), e.counter)
	return send(ctx, method, instance+"/v1/like", s.token(e.user, auth.User), body)
}

// addItem stores a new item. It becomes the most popular one after visibility.cache, when all instances must know it.
func (s *service) addItem(ctx context.Context, instance string) {
	item := s.visitors.arrivals.Next()
	body := fmt.Sprintf(`{"item_type":"post","item_id":%q,"owner_id":%q,"visibility":%q,"locked":%t}`,
		itemID(item), userID(s.owner(item)), visibility(item), locked(item))
	stored := send(ctx, http.MethodPut, instance+"/v1/items", s.token(1, auth.Service), body)
	if stored.status == http.StatusOK {
		_ = retry.Sleep(ctx, time.Second)
		s.visitors.arrivals.Add(item)
	}
}
