package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
)

// heartbeat is the longest time between two messages of a stream. It keeps proxies from closing the connection as idle.
const heartbeat = 15 * time.Second

// interest returns the items and counters that a request wants to watch.
func (c *call) interest(body params) (interest, error) {
	viewer, err := c.viewer(body.user)
	want := interest{counters: orLikes(body.counters), viewer: viewer, viewerText: c.names.known[ids.Users][int64(viewer)]}
	for _, item := range unique(body.items) {
		want.topics = append(want.topics, topic{item, c.names.known[ids.Items][int64(item.ID)]})
	}
	return want, err
}

// feed builds the messages of one stream from the counts that [hub] polls. It has no queue, so a slow client skips to
// the latest values.
type feed struct {
	api *API
	*watcher
	token string // the bearer token, or "" for an anonymous client

	sent  [][]byte // the last value sent for each watched item; nil before the first message
	stale bool
}

// run sends messages until the stream ends, and returns the reason. The client can change its watched items at most
// once per polling interval.
func (f *feed) run(ctx context.Context, changes <-chan interest, send func([]byte) error) error {
	last := time.Now()
	for r := f.api.hub.latest.Load(); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.superseded:
			r = f.api.hub.latest.Load()
		}
		if f.token != "" { // the token may have expired, or its signing key may have been removed
			if _, err := f.api.cfg.Auth.Verify(f.token); err != nil {
				return err
			}
		}
		if r.number > f.since {
			if message := f.message(ctx, r, time.Since(last) >= heartbeat); message != nil {
				if err := send(message); err != nil {
					return err
				}
				last = time.Now()
			}
		}
		select {
		case want := <-changes:
			if err := f.api.hub.change(f.watcher, want); err != nil {
				return err
			}
			f.sent = nil
		default:
		}
	}
}

// message encodes the changes since the last message. Without changes it
// returns nil, unless a heartbeat is due.
func (f *feed) message(ctx context.Context, r *round, due bool) []byte {
	if f.sent == nil {
		f.sent = make([][]byte, len(f.topics))
		due = true
	}

	// Encode each item, and keep those that differ from the last message.
	var counts, errs []byte
	var scratch [128]byte
	stale := false
	decisions, failed := f.decideVisibility(ctx, r)
	for i, t := range f.topics {
		one := r.items[t]
		if one == nil { // the stream has just ended
			return nil
		}
		value, itemStale, err := f.appendCounts(scratch[:0], one, decisions[i])
		to := &counts
		err = cmp.Or(one.err, failed[i], err)
		if err != nil {
			value = appendJSON(scratch[:0], entryErrorOf(err))
			to = &errs
		}
		stale = stale || itemStale || errors.Is(err, likes.ErrUnavailable)
		if !bytes.Equal(value, f.sent[i]) {
			f.sent[i] = append(f.sent[i][:0], value...)
			*to = append(append(f.appendKey(*to, t), ':'), value...)
		}
	}
	if counts == nil && errs == nil && stale == f.stale && !due {
		return nil
	}

	b := append(append([]byte(`{"counts":{`), counts...), '}')
	if errs != nil {
		b = append(append(append(b, `,"errors":{`...), errs...), '}')
	}
	f.stale = stale
	if stale {
		b = append(b, `,"stale":true`...)
	}
	return append(b, '}')
}

func (f *feed) appendKey(b []byte, t topic) []byte {
	if len(b) > 0 {
		b = append(b, ',')
	}
	return appendString(b, f.api.cfg.Types.Name(t.Type)+":"+cmp.Or(t.text, strconv.FormatInt(int64(t.ID), 10)))
}

func (f *feed) appendCounts(b []byte, one *reading, d visibility.Decision) (_ []byte, stale bool, err error) {
	switch {
	case !d.Visible:
		return nil, d.Stale, likes.ErrNotFound
	case !d.CountsShown:
		return append(b, `{"hidden":true}`...), d.Stale, nil
	}
	b, stale = append(b, '{'), d.Stale
	for _, c := range f.counters {
		n := one.counts[c]
		b = strconv.AppendInt(append(appendString(separate(b), counters(f.api.cfg.Counters).name(c)), ':'), n.N, 10)
		stale = stale || n.Source == likes.FromStale
		err = cmp.Or(err, n.Err)
	}
	b = counters(f.api.cfg.Counters).appendScores(b, f.counters, func(i int) int64 { return one.counts[f.counters[i]].N })
	return append(b, '}'), stale, err
}

// decideVisibility decides whether the viewer may see each watched item. It uses the poll results in r where possible, and
// otherwise reads a page. In an outage, only the items without a last known decision fail.
func (f *feed) decideVisibility(ctx context.Context, r *round) (decisions []visibility.Decision, failed []error) {
	decisions = make([]visibility.Decision, len(f.topics))
	failed = make([]error, len(f.topics))
	viewer, found := r.viewers[f.viewerText]
	if !found {
		viewer = f.viewer
	}
	unresolved := !found && f.viewerText != "" && r.viewersErr != nil

	var undecided []topic
	var at []int
	for i, t := range f.topics {
		one := r.items[t]
		if one == nil {
			continue
		}
		var decided bool
		decisions[i], decided = one.audience.Decide(viewer)
		if !decided || (unresolved && one.audience.Personal()) {
			undecided = append(undecided, t)
			at = append(at, i)
		}
	}
	if len(undecided) == 0 {
		return decisions, failed
	}

	request := requestFor(undecided)
	request.Viewer = f.viewer
	request.Texts[ids.Users][int64(f.viewer)] = f.viewerText
	ctx, cancel := context.WithTimeout(f.api.cfg.IDs.WithKnown(ctx, request.Texts), f.api.cfg.Limits.RequestTimeout)
	defer cancel()
	var p page.Page
	f.api.loader.Read(ctx, &p, request)

	for n, i := range at {
		item := &p.Items[n]
		decisions[i] = item.Decision
		failed[i] = cmp.Or(item.ID.Err, item.Undecided)
		counted := r.items[undecided[n]].item.ID
		if counted != undecided[n].ID && int64(counted) != item.ID.Key() {
			failed[i] = likes.Errorf(likes.ErrUnavailable, "the item's text id was lost after its count was read")
		}
	}
	return decisions, failed
}
