package httpapi

import (
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"likectl/pkg/base/breaker"
)

// Health answers /healthz and /readyz.
type Health struct {
	// Tier is sent with /readyz as the header Like-Tier, unless it is 0. Set it before the first request.
	Tier int

	log      *slog.Logger
	monitor  *breaker.Monitor
	stopping atomic.Bool
	warming  atomic.Bool
}

// NewHealth returns the health checks for a process. l supplies the state of the backends, and may be nil.
func NewHealth(log *slog.Logger, l *breaker.Monitor) *Health { return &Health{log: log, monitor: l} }

// Mode returns the current degradation mode.
func (h *Health) Mode() breaker.Mode { return h.monitor.Mode() }

// spools reports whether writes may go to the spool: a backend is down, or some are there already.
func (h *Health) spools() bool { return h.Mode() > breaker.Full || h.monitor.Status().Spooled > 0 }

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

	s := h.monitor.Status()
	status := http.StatusOK
	body := readiness{Status: "ready", Warming: h.warming.Load(), Mode: int(s.Mode), Dependencies: map[string]dependency{}}
	if h.stopping.Load() || body.Warming || !s.Ready(r.URL.Query()["exclude"]...) {
		status, body.Status = http.StatusServiceUnavailable, "not_ready"
	}
	if h.monitor != nil {
		body.Since = s.Since.UTC()
	}

	for _, backend := range s.Backends {
		d := dependency{OK: backend.Up, Since: backend.Since.UTC()}
		if !backend.Up {
			d.Means = backend.Means
		}
		body.Dependencies[backend.Name] = d
	}
	if s.Spooled > 0 || s.Full {
		body.Spool = &spoolState{Operations: s.Spooled, OldestSeconds: int64(s.Oldest.Seconds()), Full: s.Full}
	}
	h.write(w, status, appendJSON(nil, &body))
}

// readiness is the response of /readyz.
type readiness struct {
	Status       string                `json:"status"`
	Warming      bool                  `json:"warming,omitzero"`
	Mode         int                   `json:"mode"`
	Since        time.Time             `json:"since,omitzero"`
	Dependencies map[string]dependency `json:"dependencies"`
	Spool        *spoolState           `json:"spool,omitzero"`
}

type dependency struct {
	OK    bool      `json:"ok"`
	Since time.Time `json:"since"`
	Means string    `json:"means,omitzero"`
}

type spoolState struct {
	Operations    int   `json:"operations"`
	OldestSeconds int64 `json:"oldest_seconds"`
	Full          bool  `json:"full,omitzero"`
}

func (h *Health) write(w http.ResponseWriter, status int, body []byte) {
	head := w.Header()
	head["Content-Type"], head["Cache-Control"], head["X-Content-Type-Options"] = jsonType, noStore, noSniff
	w.WriteHeader(status)
	if _, err := w.Write(body); err != nil {
		h.log.Debug("health not sent", "error", err)
	}
}
