package tiertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/longtest"
)

// outageRun is the state of a running outage suite.
type outageRun struct {
	fleet   Fleet
	http    *http.Client
	h       *History
	items   []likes.ItemID
	clients int
	dog     *watchdog
	outages []inForce

	mu         sync.Mutex
	report     OutageReport
	now        *Phase
	took       map[*Phase][]time.Duration
	violations []error
	calls      []call
}

// inForce is an outage and its time.
type inForce struct {
	Outage
	part
}

// pace returns the pause between a client's calls. Only at night do they load the machine.
func pace(nightly time.Duration) time.Duration { return longtest.Pick(8*nightly, nightly) }

func newOutageRun(t *testing.T, fleet Fleet) *outageRun {
	t.Helper()
	r := &outageRun{
		fleet: fleet, http: newHTTPClient(), h: NewHistory(), clients: orDefault(fleet.Clients, longtest.Pick(6, 16)),
		report: OutageReport{Seed: Seed()}, took: map[*Phase][]time.Duration{},
	}
	t.Cleanup(r.http.CloseIdleConnections)
	r.http.Timeout = patience
	for i := range crashItems {
		r.items = append(r.items, likes.ItemID(1+i))
	}
	return r
}

func (r *outageRun) violation(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.violations = append(r.violations, err)
	}
}

// between returns the calls that began and ended within a time, by their ends.
func (r *outageRun) between(p part) (calls []call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.calls {
		if p.from <= c.from && c.to <= p.to {
			calls = append(calls, c)
		}
	}
	return calls
}

// note records a call and adds it to the present phase.
func (r *outageRun) note(c call, a answer, add func(p *Phase)) {
	mode := 1
	if m, err := strconv.Atoi(a.header.Get("Like-Mode")); err == nil {
		mode = m
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.status != 0 {
		r.now.Modes[mode]++
		c.mode = mode
	}
	c.to = r.h.Now()
	r.calls = append(r.calls, c)
	add(r.now)
}

func (r *outageRun) call(ctx context.Context, url, method, path, body string, headers ...string) (answer, error) {
	return client{http: r.http, base: url, token: r.fleet.ServiceToken}.do(ctx, method, path, body, headers...)
}

// client likes, unlikes and reads for its own user until the context ends.
func (r *outageRun) client(ctx context.Context, n int) {
	rng := rand.New(rand.NewPCG(r.report.Seed, uint64(n)))
	user := likes.UserID(1 + n)
	call := context.WithoutCancel(ctx) // the last one is answered too
	tick := time.NewTicker(pace(5 * time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		switch rng.IntN(10) {
		case 0:
			r.readHas(call, n, user)
		case 1:
			r.readCounts(call, n)
		default:
			_, _ = r.write(call, r.fleet.URL, n, user, r.items[rng.IntN(len(r.items))], rng.IntN(2) == 0)
		}
	}
}

// write likes or unlikes and records it. It returns the version token of a write that
// was applied.
func (r *outageRun) write(ctx context.Context, url string, n int, user likes.UserID, item likes.ItemID, like bool) (token string, err error) {
	method, kind := http.MethodDelete, KindUnlike
	if like {
		method, kind = http.MethodPost, KindLike
	}
	body := fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"%s"}`, user, item, typeName)
	e := Event{Client: n, Kind: kind, Edge: edgeOf(user, item), Call: r.h.Begin()}
	began := time.Now()
	a, err := r.call(ctx, url, method, "/v1/like", body)
	took := time.Since(began)
	var reply reply
	if err == nil {
		reply, err = a.reply()
	}
	done := call{part: part{from: e.Call}, write: true}
	failed := done
	failed.failure = errors.Join(fmt.Errorf("%s /v1/like: %d %.200s", method, a.status, a.body), err)
	switch {
	case err == nil && a.status == http.StatusOK:
		// A load balancer may have sent it twice, so that changed and the count are
		// those of the second.
		r.h.End(&e)
		r.note(done, a, func(p *Phase) { p.Writes++; r.took[p] = append(r.took[p], took) })
		return a.header.Get("Like-Version"), nil
	case err == nil && a.status == http.StatusAccepted:
		e.Accepted = true
		r.h.End(&e)
		r.note(done, a, func(p *Phase) { p.Accepted++; r.took[p] = append(r.took[p], took) })
	case neverSent(err), err == nil && nothingApplied(reply.Error):
		r.h.End()
		r.note(failed, a, func(p *Phase) { p.Refused++ })
	case err == nil && a.status < http.StatusInternalServerError:
		r.h.End()
		r.violation(fmt.Errorf("%s of a valid like: %d %.200s", method, a.status, a.body))
	default: // the connection broke, or whoever answered does not know either
		e.Uncertain = true
		r.h.End(&e)
		r.note(failed, a, func(p *Phase) { p.Uncertain++ })
	}
	return "", err
}

// read sends a read and records how it ended. An entry of a batch that carries an error counts
// as a failure, though the others are answers.
func (r *outageRun) read(ctx context.Context, url, method, path, body string, headers ...string) (a answer, stale bool, err error) {
	c := call{part: part{from: r.h.Now()}}
	a, err = r.call(ctx, url, method, path, body, headers...)
	stale = err == nil && a.header.Get("X-Stale-Data") != ""
	if err == nil && a.status != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %.200s", method, path, a.status, a.body)
	}
	if c.stale, c.failure = stale, err; err == nil && bytes.Contains(a.body, []byte(`"error":`)) {
		c.failure = fmt.Errorf("%s %s: %.300s", method, path, a.body)
	}
	r.note(c, a, func(p *Phase) {
		p.Reads++
		switch {
		case c.failure != nil:
			p.ReadErrors++
		case stale:
			p.StaleReads++
		}
	})
	return a, stale, err
}

func (r *outageRun) readCounts(ctx context.Context, n int) {
	call := r.h.Begin()
	counts, stale, err := r.countsOf(ctx, r.fleet.URL)
	if err != nil {
		r.h.End()
		return
	}
	r.h.End(staleEvents(countEvents(n, call, counts), stale)...)
}

func (r *outageRun) readHas(ctx context.Context, n int, user likes.UserID) {
	call := r.h.Begin()
	has, stale, err := r.hasOf(ctx, r.fleet.URL, user)
	if err != nil {
		r.h.End()
		return
	}
	r.h.End(staleEvents(hasEvents(n, call, user, has), stale)...)
}

func staleEvents(events []*Event, stale bool) []*Event {
	for _, e := range events {
		e.Stale = stale
	}
	return events
}

// countsOf reads the counts of all items; those that carry an error are left out.
func (r *outageRun) countsOf(ctx context.Context, url string) (map[likes.ItemID]int64, bool, error) {
	var b bytes.Buffer
	b.WriteString(`{"items":[`)
	for i, item := range r.items {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(likeBody(item))
	}
	b.WriteString("]}")
	a, stale, err := r.read(ctx, url, http.MethodPost, "/v1/counts", b.String())
	if err != nil {
		return nil, false, err
	}
	var reply struct {
		Counts map[string]map[string]int64 `json:"counts"`
	}
	if err := json.Unmarshal(a.body, &reply); err != nil {
		return nil, false, fmt.Errorf("counts %.200q: %w", a.body, err)
	}
	out := make(map[likes.ItemID]int64, len(r.items))
	for _, item := range r.items {
		if n, ok := reply.Counts[typeName+":"+strconv.FormatInt(int64(item), 10)]["likes"]; ok {
			out[item] = n
		}
	}
	return out, stale, nil
}

// hasOf reads a user's memberships; those that carry an error are left out.
func (r *outageRun) hasOf(ctx context.Context, url string, user likes.UserID) (map[likes.ItemID]bool, bool, error) {
	ids := make([]string, len(r.items))
	for i, item := range r.items {
		ids[i] = fmt.Sprintf(`"%d"`, item)
	}
	body := fmt.Sprintf(`{"user_id":"%d","item_type":"%s","item_ids":[%s]}`, user, typeName, strings.Join(ids, ","))
	a, stale, err := r.read(ctx, url, http.MethodPost, "/v1/has_liked", body)
	if err != nil {
		return nil, false, err
	}
	reply, err := a.reply()
	if err != nil {
		return nil, false, err
	}
	out := make(map[likes.ItemID]bool, len(r.items))
	for _, item := range r.items {
		if yes, ok := reply.Liked[strconv.FormatInt(int64(item), 10)]; ok {
			out[item] = yes
		}
	}
	return out, stale, nil
}

// poll reads the count of the first item, at night 1,000 times a second.
func (r *outageRun) poll(ctx context.Context) {
	const most = 64 // in flight; beyond it polls are left out, which the report shows
	slots := make(chan struct{}, most)
	call := context.WithoutCancel(ctx)
	every := pace(time.Millisecond)
	if r.fleet.Stripes > 0 { // more polls would leave Cassandra too little of two cores to answer its probes
		every = 8 * time.Millisecond
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	var polls sync.WaitGroup
	defer polls.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		select {
		case slots <- struct{}{}:
			polls.Go(func() { r.pollOnce(call); <-slots })
		default:
		}
	}
}

func (r *outageRun) pollOnce(ctx context.Context) {
	e := Event{Client: r.clients, Kind: KindCount, Edge: edgeOf(0, r.items[0]), Call: r.h.Begin()}
	a, stale, err := r.read(ctx, r.fleet.URL, http.MethodGet, fmt.Sprintf("/v1/count?item_id=%d&item_type=%s", r.items[0], typeName), "")
	if err == nil {
		e.N, err = a.count()
	}
	if err != nil {
		r.h.End()
		return
	}
	e.Stale = stale
	r.h.End(&e)
}

// count returns the likes in an answer to GET /v1/count.
func (a answer) count() (int64, error) {
	var reply struct {
		Counts map[string]int64 `json:"counts"`
	}
	if err := json.Unmarshal(a.body, &reply); err != nil {
		return 0, fmt.Errorf("count %.200q: %w", a.body, err)
	}
	n, ok := reply.Counts["likes"]
	if !ok {
		return 0, fmt.Errorf("no likes in %.200q", a.body)
	}
	return n, nil
}
