package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

// Config holds the handler's dependencies.
type Config struct {
	Service likes.Service
	Auditor store.Auditor
	Walker  store.Walker
	Hot     hot.Rates
	// Ranking, if not nil, adds counts to the list of hot items.
	Ranking Ranking
	// Shards is nil if the tier does not shard hot counters.
	Shards hot.Shards
	// Transfer is nil if only edges can be imported and exported.
	Transfer store.Transfer
	// Cache, if not nil, lets reconciliation check the cached counts too.
	Cache reconcile.Cache
	// Uncache is [reconcile.Config.Uncache].
	Uncache func(context.Context, []store.Key) error
	// Votes, if not nil, is checked during reconciliation.
	Votes reconcile.Votes
	// ScanIDs, if not nil, runs during a full reconciliation.
	ScanIDs reconcile.IDScan
	// Checkpoints, if not nil, lets a full reconciliation resume.
	Checkpoints *reconcile.Checkpoints
	// Erasures is the store's erasure registry.
	Erasures erase.Registry
	// Spool is nil if the server has no spool.
	Spool Spool
	// StoreName, if not nil, names the store for the output of commands.
	StoreName func() string
	// Types are the configured item types.
	Types map[string]int
	// Counters returns the service's counters. If it is nil, the default counters are used.
	Counters func() likes.CounterNames
	Groups   writerules.Groups
	IDs      ids.Codec
	// MergeItems is nil where items cannot be merged.
	MergeItems func(context.Context, itemmerge.Request) ([]itemmerge.Moved, error)
	// Authorize returns nil if the request comes from an administrator. ErrForbidden results in status 403, and any
	// other error in 401. See [AdminOnly].
	Authorize func(*http.Request) error
	Log       *slog.Logger

	// Drifted is called for each counter that differs from its number of edges. Reconciled is called after each
	// reconciliation. Both may be nil.
	Drifted    func(reconcile.Found)
	Reconciled func(reconcile.Config, reconcile.Summary, error)
}

// ErrForbidden means that the token is valid but lacks the admin scope.
var ErrForbidden = errors.New("forbidden")

// AdminOnly authorizes requests with a token of scope admin.
func AdminOnly(a *auth.Authority) func(*http.Request) error {
	return func(r *http.Request) error {
		token, err := auth.Bearer(r.Header.Values("Authorization"))
		if err != nil {
			return err
		}
		id, err := a.Verify(token)
		if err != nil {
			return err
		}
		if id.Scope != auth.Admin {
			return fmt.Errorf("%w: the token has the scope %v, this call needs admin", ErrForbidden, id.Scope)
		}
		return nil
	}
}

// Handler serves the routes listed in the package comment.
type Handler struct {
	config Config
	mux    *http.ServeMux
	// reconciling is a semaphore that allows one reconciliation at a time. Running two would only double the load.
	reconciling chan struct{}
	// rightAt is the start time of the last reconciliation that left all counters correct, or zero. Only the holder of
	// the reconciling semaphore may use it.
	rightAt time.Time
}

var _ http.Handler = (*Handler)(nil)

// New returns the handler, to be mounted at /admin/v1/.
func New(c Config) *Handler {
	if c.Counters == nil {
		c.Counters = func() likes.CounterNames { return nil }
	}
	h := &Handler{config: c, mux: http.NewServeMux(), reconciling: make(chan struct{}, 1)}
	h.mux.HandleFunc("GET "+pathTypes, h.types)
	post(h, pathReplay, h.replay)
	h.mux.HandleFunc("POST "+pathReconcile, h.reconcile)
	post(h, pathWalk, h.walk)
	post(h, pathLikedBy, h.likedBy)
	post(h, pathEstimate, h.estimate)
	h.mux.HandleFunc("GET "+pathHot, h.hot)
	h.mux.HandleFunc("POST "+pathDiscard, h.discard)
	h.mux.HandleFunc("GET "+pathShards, h.shards)
	h.mux.HandleFunc("POST "+pathShards, h.shards)
	h.handleErasures()
	h.handleTransfer()
	h.handleIDs()
	if c.MergeItems != nil {
		post(h, pathMergeItems, h.mergeItems)
	}
	return h
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if !loopback(r.Host) {
		h.refuse(w, http.StatusForbidden, "the host %.100q is not a loopback address", r.Host)
		return
	}
	if err := h.config.Authorize(r); err != nil {
		status := http.StatusUnauthorized
		if errors.Is(err, ErrForbidden) {
			status = http.StatusForbidden
		} else {
			w.Header().Set("WWW-Authenticate", "Bearer")
		}
		h.refuse(w, status, "%v", err)
		return
	}
	h.mux.ServeHTTP(w, r)
}

// LocalOnly rejects requests whose Host is not a loopback address. This stops a web page in an operator's browser from
// reaching the listener by DNS rebinding.
func LocalOnly(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !loopback(r.Host) {
			http.Error(w, fmt.Sprintf("the host %.100q is not a loopback address", r.Host), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// loopback reports whether a Host header is localhost or a loopback address.
func loopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	} else if n := len(host); n > 2 && host[0] == '[' && host[n-1] == ']' {
		host = host[1 : n-1]
	}
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func (h *Handler) types(w http.ResponseWriter, _ *http.Request) {
	answer := typesAnswer{Types: h.config.Types, IDs: h.config.IDs.Text, Groups: h.config.Groups, Counters: map[string]likes.Counter{}}
	if h.config.StoreName != nil {
		answer.Store = h.config.StoreName()
	}
	names := h.config.Counters()
	for _, c := range names.All() {
		if c.IsConfigured() {
			answer.Counters[names.Name(c)] = c
		}
	}
	h.answer(w, http.StatusOK, "application/json", answer)
}

func (h *Handler) replay(ctx context.Context, request replayRequest) (replayAnswer, error) {
	if err := likes.CheckApply(len(request.Replays)); err != nil {
		return replayAnswer{}, err
	}
	ms := make([]likes.Mutation, len(request.Replays))
	for i := range ms {
		var err error
		if ms[i], err = request.Replays[i].mutation(); err != nil {
			return replayAnswer{}, likes.Errorf(likes.ErrInvalid, "replays[%d]: %w; nothing was applied", i, err)
		}
	}
	answer := replayAnswer{Results: make([]replayResult, len(ms))}
	for i, result := range h.config.Service.Apply(ctx, ms) {
		if result.Err != nil {
			answer.Results[i].Error = newFault(result.Err)
			continue
		}
		answer.Results[i].Outcome = result.Outcome.String()
	}
	return answer, nil
}

// read decodes a JSON request body, and rejects unknown fields. On failure it sends an error response and returns
// false. It requires the JSON content type to prevent cross-site requests: a browser sends that type to another origin
// only after a CORS preflight.
func (h *Handler) read(w http.ResponseWriter, r *http.Request, into any) bool {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		h.refuse(w, http.StatusUnsupportedMediaType, "the body must be application/json")
		return false
	}
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil {
		if _, err = d.Token(); errors.Is(err, io.EOF) {
			return true
		}
		err = errors.Join(errors.New("more than one JSON value"), err)
	}
	status := http.StatusBadRequest
	var long *http.MaxBytesError
	if errors.As(err, &long) {
		status = http.StatusRequestEntityTooLarge
	}
	h.refuse(w, status, "read the request: %v; nothing was applied", err)
	return false
}

func (h *Handler) refuse(w http.ResponseWriter, status int, format string, args ...any) {
	h.answer(w, status, "application/problem+json", problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)})
}

func (h *Handler) answer(w http.ResponseWriter, status int, kind string, body any) {
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		h.config.Log.Warn("admin response not sent", "error", err)
	}
}
