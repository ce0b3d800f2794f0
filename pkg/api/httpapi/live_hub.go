package httpapi

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
)

// Live holds the limits for the streams that push count updates to clients.
type Live struct {
	// Interval is the pause between two readings of the watched counts.
	Interval time.Duration
	// MaxWatchers limits the number of streams. MaxItems limits the number of distinct items that they watch.
	MaxWatchers, MaxItems int
	// WriteTimeout limits how long sending a message may block on a client that does not read. It also limits how long
	// a client may take to finish sending its own message.
	WriteTimeout time.Duration
}

// DefaultLive returns the default limits.
func DefaultLive() Live {
	return Live{Interval: 500 * time.Millisecond, MaxWatchers: 10_000, MaxItems: 20_000, WriteTimeout: 10 * time.Second}
}

// topic is an item that a stream watches. It includes the item's text id, which may have no stored key yet.
type topic struct {
	likes.Item
	text string
}

// interest holds the items and counters that a stream watches.
type interest struct {
	topics   []topic
	counters []likes.Counter
	viewer   likes.UserID
	// viewerText is the viewer's text id, if user ids are text. In that case viewer is a temporary number, not a stored key.
	viewerText string
}

// round holds the results of one poll of all watched items. It must not change after it is stored in hub.latest.
type round struct {
	number  int64
	items   map[topic]*reading
	viewers map[string]likes.UserID // keys of viewers with text ids, if visibility needs them
	// viewersErr is the error from looking up the keys in the viewers map.
	viewersErr error
	// superseded is closed when the results of the next poll are available.
	superseded chan struct{}
}

// reading holds one item's counts and visibility from one poll.
type reading struct {
	item     likes.Item
	counts   map[likes.Counter]likes.Count
	audience *visibility.Audience
	err      error
}

// hub polls the counts of all watched items, and shares the results among the open streams. Polling works at every
// tier, and sees writes from every instance, region and import. The hub runs only while there are streams.
type hub struct {
	api    *API
	latest atomic.Pointer[round]
	// largeMessages is a semaphore for receiving large WebSocket messages.
	largeMessages chan struct{}
	// ended cuts the pause after a poll short, so that the hub does not outlast its service.
	ended chan struct{}

	mu       sync.Mutex
	watchers map[*watcher]struct{}
	topics   map[topic]map[likes.Counter]int // number of streams per item and counter
	viewers  map[string]int
	clients  map[streamClient]int // number of items that each client watches, over all its streams
	begun    int64                // sequence number of the latest poll that has started
	running  bool
}

// streamClient identifies a client for the per-client limit on watched items.
type streamClient struct {
	caller  auth.Identity
	address string // only for anonymous clients
}

// watcher is the hub's state for one open stream.
type watcher struct {
	end    context.CancelFunc
	client streamClient
	// The fields below are guarded by hub.mu. Only this watcher's own stream changes them.
	interest
	// since is the number of the last poll that started before the stream chose its current items. Only later polls are
	// sure to include those items.
	since int64
}

func newHub(a *API) *hub {
	h := &hub{api: a, watchers: map[*watcher]struct{}{}, topics: map[topic]map[likes.Counter]int{}, viewers: map[string]int{}}
	h.clients = map[streamClient]int{}
	h.largeMessages = make(chan struct{}, maxLargeMessages)
	h.ended = make(chan struct{}, 1)
	h.latest.Store(&round{superseded: make(chan struct{})})
	return h
}

// Watching returns the number of open streams, and of the items that they watch.
func (a *API) Watching() (streams, items int) {
	a.hub.mu.Lock()
	defer a.hub.mu.Unlock()
	return len(a.hub.watchers), len(a.hub.topics)
}

// EndStreams disconnects the streams that are open. Their clients reconnect.
func (a *API) EndStreams() {
	a.hub.mu.Lock()
	defer a.hub.mu.Unlock()
	for w := range a.hub.watchers {
		w.end()
		delete(a.hub.watchers, w)
	}
	if a.hub.running && len(a.hub.ended) == 0 {
		a.hub.ended <- struct{}{}
	}
}

// join registers a stream. Calling the watcher's end function cancels the returned context and unregisters the stream.
func (h *hub) join(client streamClient, want interest) (context.Context, *watcher, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.watchers) >= h.api.cfg.Live.MaxWatchers {
		return nil, nil, &problemError{kind: likes.ErrOverloaded, detail: "this instance has as many streams as live.max_watchers allows"}
	}
	w := &watcher{client: client}
	if err := h.replace(w, want); err != nil {
		return nil, nil, err
	}
	ctx, end := context.WithCancel(context.Background()) //nolint:forbidigo // a stream outlives its request
	w.end, h.watchers[w] = end, struct{}{}
	context.AfterFunc(ctx, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.watchers, w)
		h.count(w.client, &w.interest, -1)
	})
	if !h.running {
		h.running = true
		go h.run(context.WithoutCancel(ctx))
	}
	return ctx, w, nil
}

// change replaces what a stream watches.
func (h *hub) change(w *watcher, want interest) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := h.watchers[w]; !ok {
		return context.Canceled
	}
	return h.replace(w, want)
}

func (h *hub) replace(w *watcher, want interest) error {
	before := len(h.topics)
	h.count(w.client, &w.interest, -1)
	h.count(w.client, &want, 1)
	if detail := h.overLimit(w.client); detail != "" && len(h.topics) > before {
		h.count(w.client, &want, -1)
		h.count(w.client, &w.interest, 1)
		return &problemError{kind: likes.ErrOverloaded, detail: detail}
	}
	w.interest, w.since = want, h.begun
	return nil
}

// overLimit returns the reason why a client may not watch more items, or "" if it may. Many visitors can share one IP
// address and so count as one client. To avoid rejecting them needlessly, the per-client limit applies only when more
// than half of MaxItems is in use.
func (h *hub) overLimit(client streamClient) string {
	switch watched, limit := len(h.topics), h.api.cfg.Live.MaxItems; {
	case watched > limit:
		return "this instance watches as many items as live.max_items allows"
	case watched > limit-limit/10 && client.caller == auth.Identity{}:
		return "the last tenth of live.max_items is reserved for streams with a token"
	case watched > limit/2 && client.caller.Scope < auth.Service && h.clients[client] > max(limit/10, likes.MaxRead):
		return "this user or address watches more than its share of live.max_items; close some streams"
	}
	return ""
}

func (h *hub) count(client streamClient, in *interest, n int) {
	adjust(h.clients, client, n*len(in.topics))
	for _, t := range in.topics {
		if h.topics[t] == nil {
			h.topics[t] = map[likes.Counter]int{}
		}
		for _, c := range in.counters {
			adjust(h.topics[t], c, n)
		}
		if len(h.topics[t]) == 0 {
			delete(h.topics, t)
		}
	}
	if in.viewerText != "" {
		adjust(h.viewers, in.viewerText, n)
	}
}

func adjust[K comparable](m map[K]int, key K, n int) {
	m[key] += n
	if m[key] == 0 {
		delete(m, key)
	}
}

func (h *hub) run(ctx context.Context) {
	for {
		r, viewers := h.begin()
		if r == nil {
			return
		}
		limited, cancel := context.WithTimeout(ctx, h.api.cfg.Limits.RequestTimeout)
		h.read(limited, r, viewers)
		cancel()
		close(h.latest.Swap(r).superseded)
		select {
		case <-h.ended:
		case <-time.After(h.api.cfg.Live.Interval):
		}
	}
}

// begin starts a poll. It returns an empty result to fill in, and the text ids of the users who are watching. It
// returns nil if there are no streams.
func (h *hub) begin() (*round, []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running = len(h.watchers) > 0
	if !h.running {
		return nil, nil
	}
	h.begun++
	r := &round{number: h.begun, items: make(map[topic]*reading, len(h.topics)), superseded: make(chan struct{})}
	for t, counters := range h.topics {
		r.items[t] = &reading{item: t.Item, counts: make(map[likes.Counter]likes.Count, len(counters))}
		for c := range counters {
			r.items[t].counts[c] = likes.Count{}
		}
	}
	return r, slices.Collect(maps.Keys(h.viewers))
}

// read fetches the counts and then the visibility of all items in r. In the opposite order, an item could be hidden
// between the two steps, and clients would get a count from after it was hidden.
func (h *hub) read(ctx context.Context, r *round, viewers []string) {
	cfg := &h.api.cfg
	all := make([]*reading, 0, len(r.items))
	byCounter := map[likes.Counter][]*reading{}
	for _, one := range r.items {
		all = append(all, one)
		for c := range one.counts {
			byCounter[c] = append(byCounter[c], one)
		}
	}

	if cfg.IDs.Items {
		h.findItems(ctx, r)
	}
	for c, readings := range byCounter {
		for part := range slices.Chunk(readings, likes.MaxRead) {
			items := itemsOf(part)
			counts := cfg.Service.Counts(ctx, c, items, nil)
			h.api.addStartingTotals(ctx, c, items, counts)
			for i, n := range counts {
				if n.Err == nil && !h.api.validCount(n.N) {
					n = likes.Count{Err: errImpossible}
				}
				part[i].counts[c] = n
			}
		}
	}

	// Look the viewers up only if some item's visibility depends on the viewer.
	audiences := cfg.Guard.Audiences(ctx, itemsOf(all))
	personal := false
	for i, one := range all {
		one.audience = &audiences[i]
		personal = personal || audiences[i].Personal()
	}
	if personal && len(viewers) > 0 {
		r.viewers, r.viewersErr = h.findViewers(ctx, viewers)
	}
}

// requestFor returns a request for watched items.
func requestFor(topics []topic) page.Request {
	r := page.Request{Items: make([]likes.Item, len(topics)), Texts: &ids.Known{{}, {}}}
	for i, t := range topics {
		r.Items[i] = t.Item
		r.Texts[ids.Items][int64(t.ID)] = t.text
	}
	return r
}

// findItems looks up the keys of the items' text ids.
func (h *hub) findItems(ctx context.Context, r *round) {
	var p page.Page
	for topics := range slices.Chunk(slices.Collect(maps.Keys(r.items)), likes.MaxRead) {
		h.api.loader.Resolve(ctx, &p, requestFor(topics))
		for i, t := range topics {
			id := &p.Items[i].ID
			r.items[t].item.ID = likes.ItemID(id.Key())
			r.items[t].err = id.Err
		}
	}
}

func (h *hub) findViewers(ctx context.Context, texts []string) (map[string]likes.UserID, error) {
	names := make([]ids.Name, len(texts))
	for i, text := range texts {
		names[i] = ids.Name{Kind: ids.Users, Text: text}
	}
	keys, err := h.api.cfg.IDs.Keys(ctx, names, ids.Cached)
	found := make(map[string]likes.UserID, len(keys))
	for i, key := range keys {
		if key != 0 {
			found[texts[i]] = likes.UserID(key)
		}
	}
	return found, err
}

func itemsOf(readings []*reading) []likes.Item {
	items := make([]likes.Item, len(readings))
	for i, one := range readings {
		items[i] = one.item
	}
	return items
}
