package adminapi

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/store"
)

const (
	// heartbeat is the interval between progress reports.
	heartbeat = time.Second
	// sendTimeout is how long a client may take to read a line.
	sendTimeout = 30 * time.Second
)

// reconcile streams a scan's findings as JSON lines. The scan stops if the client disconnects.
func (h *Handler) reconcile(w http.ResponseWriter, r *http.Request) {
	var request reconcileRequest
	if !h.read(w, r, &request) {
		return
	}
	if request.All == (len(request.Keys) > 0) {
		h.refuse(w, http.StatusBadRequest, "want either all or keys")
		return
	}
	c := reconcile.Config{DryRun: request.DryRun, PerSecond: request.PerSecond, Start: request.Start, Keys: make([]store.Key, len(request.Keys))}
	for i, k := range request.Keys {
		c.Keys[i] = k.store()
	}
	if err := c.Validate(); err != nil {
		h.refuse(w, http.StatusBadRequest, "%v", err)
		return
	}

	// Only one scan runs at a time.
	select {
	case h.reconciling <- struct{}{}:
	default:
		h.refuse(w, http.StatusConflict, "a reconcile is running already; wait for it to end")
		return
	}

	c.RightAt = h.rightAt
	c.Cache = h.config.Cache
	c.Votes = h.config.Votes
	c.Uncache = h.config.Uncache
	c.IDs = h.config.ScanIDs
	c.Checkpoints = h.config.Checkpoints

	// The scan sends its events to this goroutine, which alone writes the response.
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	events := make(chan event)
	send := func(e event) error {
		select {
		case events <- e:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	c.Notify = func(text string) { _ = send(event{Notice: text}) } // the scan sees an ended context itself
	walk, err := reconcile.New(h.config.Auditor, c, func(f reconcile.Found) error {
		if h.config.Drifted != nil {
			h.config.Drifted(f)
		}
		return send(event{Found: newFound(f)})
	})
	if err != nil { // cannot happen after the validation above
		<-h.reconciling
		h.refuse(w, http.StatusBadRequest, "%v", err)
		return
	}

	go func() {
		defer close(events)
		sum, err := h.run(ctx, walk, c)
		<-h.reconciling // release the semaphore first: the client may start another scan right after the summary
		_ = send(event{Summary: &sum, Error: newFault(err)})
	}()
	h.stream(w, walk, events)
	cancel()
	for range events {
		// drain until the scan has ended
	}
}

// run performs the scan and returns its summary. If a full scan leaves all counters correct, run saves its start time.
func (h *Handler) run(ctx context.Context, walk *reconcile.Walk, c reconcile.Config) (reconcile.Summary, error) {
	sum, err := walk.Run(ctx)
	if err == nil && len(c.Keys) == 0 && sum.Drifted == sum.Repaired && sum.Busy == 0 {
		h.rightAt = walk.Began()
	}
	if h.config.Reconciled != nil {
		h.config.Reconciled(c, sum, err)
	}
	return sum, err
}

// stream sends the scan's events to the client, along with periodic progress reports. It returns when the channel is
// closed or a write to the client fails.
func (h *Handler) stream(w http.ResponseWriter, walk *reconcile.Walk, events <-chan event) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	// A scan can outlast the server's timeouts, so override them. Errors from setting a deadline are ignored: they only
	// mean that the connection does not support deadlines.
	rc, enc := http.NewResponseController(w), json.NewEncoder(w)
	_ = rc.SetReadDeadline(time.Time{})
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for {
		var e event
		select {
		case next, ok := <-events:
			if !ok {
				return
			}
			e = next
		case <-tick.C:
			checked, estimate := walk.Progress()
			e.Progress = &progress{checked, estimate, walk.Status()}
		}
		_ = rc.SetWriteDeadline(time.Now().Add(sendTimeout))
		if err := enc.Encode(e); err != nil {
			return
		}
		if err := rc.Flush(); err != nil {
			return
		}
	}
}
