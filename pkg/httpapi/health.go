package httpapi

import (
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"

	"likectl/pkg/ladder"
)

// Health answers /healthz and /readyz.
type Health struct {
	// Tier is sent with /readyz as the header Like-Tier, unless it is 0. Set it before the first request.
	Tier int

	log      *slog.Logger
	ladder   *ladder.Ladder
	stopping atomic.Bool
	warming  atomic.Bool
}

// NewHealth returns the health checks for a process. l supplies the state of the backends, and may be nil.
func NewHealth(log *slog.Logger, l *ladder.Ladder) *Health { return &Health{log: log, ladder: l} }

// Mode returns the current degradation mode.
func (h *Health) Mode() ladder.Mode { return h.ladder.Mode() }

// spools reports whether writes may go to the spool: a backend is down, or some are there already.
func (h *Health) spools() bool { return h.Mode() > ladder.Full || h.ladder.Status().Spooled > 0 }

// NewAdmin returns the mux of the admin listener with the health checks on it.
// The caller adds metrics and profiles.
func NewAdmin(h *Health) *http.ServeMux {
	mux := http.NewServeMux()
	h.register(mux)
	return mux
}

func (h *Health) register(mux *http.ServeMux) {
	mux.HandleFunc("GET /healthz", h.live)
	mux.HandleFunc("GET /readyz", h.readyz)
}

// live handles /healthz, and always responds with 200. A failed liveness check gets the process restarted, which would
// not fix a backend, so backends are not checked.
func (h *Health) live(w http.ResponseWriter, _ *http.Request) {
	h.write(w, http.StatusOK, []byte(`{"status":"ok"}`))
}

// Stopping makes /readyz return 503 from now on, so that load balancers drain the instance. Requests are still served.
func (h *Health) Stopping() { h.stopping.Store(true) }

// Warming sets whether the instance is warming up. During warm-up, /readyz returns 503 but requests are still served.
func (h *Health) Warming(is bool) { h.warming.Store(is) }

// readyz responds with the degradation mode and the state of each backend. It uses the results of the latest background
// probes, so it adds no load to the backends.
//
// The status is 200 if the process can serve requests, even in a degraded mode. It is 503 if the process
// is stopping or warming up, or if it needs the spool and the spool is full. As in Kubernetes,
// ?exclude=NAME makes the check ignore a backend.
func (h *Health) readyz(w http.ResponseWriter, r *http.Request) {
	if h.Tier != 0 {
		w.Header().Set("Like-Tier", strconv.Itoa(h.Tier))
	}

	s := h.ladder.Status()
	status, b := http.StatusOK, []byte(`{"status":"ready"`)
	if h.stopping.Load() || h.warming.Load() || !s.Ready(r.URL.Query()["exclude"]...) {
		status, b = http.StatusServiceUnavailable, []byte(`{"status":"not_ready"`)
	}
	if h.warming.Load() {
		b = append(b, `,"warming":true`...)
	}
	b = strconv.AppendInt(append(b, `,"mode":`...), int64(s.Mode), 10)
	if h.ladder != nil {
		b = appendTime(append(b, `,"since":`...), s.Since)
	}

	b = append(b, `,"dependencies":{`...)
	for i, backend := range s.Backends {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendString(b, backend.Name), `:{"ok":`...)
		b = appendTime(append(strconv.AppendBool(b, backend.Up), `,"since":`...), backend.Since)
		if !backend.Up {
			b = appendString(append(b, `,"means":`...), backend.Means)
		}
		b = append(b, '}')
	}
	b = append(b, '}')

	if s.Spooled > 0 || s.Full {
		b = strconv.AppendInt(append(b, `,"spool":{"operations":`...), int64(s.Spooled), 10)
		b = strconv.AppendInt(append(b, `,"oldest_seconds":`...), int64(s.Oldest.Seconds()), 10)
		if s.Full {
			b = append(b, `,"full":true`...)
		}
		b = append(b, '}')
	}
	h.write(w, status, append(b, '}'))
}

func (h *Health) write(w http.ResponseWriter, status int, body []byte) {
	head := w.Header()
	head["Content-Type"], head["Cache-Control"], head["X-Content-Type-Options"] = jsonType, noStore, noSniff
	w.WriteHeader(status)
	if _, err := w.Write(body); err != nil {
		h.log.Debug("health not sent", "error", err)
	}
}
