package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/api/widget"
	"likectl/pkg/base/admission"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/latestlikers"
	"likectl/pkg/serving/page"
	"likectl/pkg/serving/preload"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	pages "likectl/pkg/store/listing"
)

// Verifier returns the identity behind a bearer token. It fails with the errors defined in pkg/access/auth.
type Verifier interface {
	Verify(token string) (auth.Identity, error)
}

var _ Verifier = (*auth.Authority)(nil)

// Observer is called for every response. The route is a pattern, never a path, so the number of routes is bounded.
// Its kind is "read" or "write", or "other" for an unknown route.
type Observer interface {
	Request(kind, route string, status int, took time.Duration)
}

// Limits holds the limits on the size, duration and concurrency of requests.
type Limits struct {
	// MaxBody is the largest body in bytes.
	MaxBody int64
	// RequestTimeout starts once the body has been read.
	RequestTimeout time.Duration
	// MinVersionWait is how long a read waits for the writes named in Like-Min-Version to become visible. It must not
	// exceed RequestTimeout.
	MinVersionWait time.Duration
	// MaxInFlight limits concurrent reads, and sets the number of concurrent writes. Further reads wait for up to MaxWait.
	MaxInFlight int
	MaxWait     time.Duration
	// MaxWriteWait limits a write's wait for its turn, and MaxWaitingWrites the number that wait. A large body counts as
	// several writes.
	MaxWriteWait     time.Duration
	MaxWaitingWrites int
}

// DefaultLimits returns the default limits. The body limit of 1 MiB is several times the size of the largest batch,
// which has 1000 operations of about 150 bytes each.
func DefaultLimits() Limits {
	return Limits{
		MaxBody: 1 << 20, RequestTimeout: 5 * time.Second, MinVersionWait: 200 * time.Millisecond,
		MaxInFlight: 1024, MaxWait: time.Second, MaxWriteWait: 20 * time.Second, MaxWaitingWrites: 8192,
	}
}

// Config holds the API's dependencies and settings. Demo, Observer, Abuse and Tracer may be nil. Other dependencies are
// required unless their comments say otherwise.
type Config struct {
	Service likes.Service
	// ByTime lists the likes of Service by time.
	ByTime pages.ByTime
	// Guard checks visibility. If it is nil, everything is public.
	Guard *visibility.Guard
	// Preload, if not nil, reads what the caches of IDs, Guard and Service lack for a page.
	Preload *preload.Loader
	// Catalog stores items, blocks and follows. If it is nil, the API has no routes for them, and lists of likers
	// include blocked users.
	Catalog  store.Catalog
	Auth     Verifier
	Versions *versiontoken.Codec
	Types    likes.ItemTypes
	// IDs converts text ids to the integer keys that the store uses. IDs and Auth must agree on whether
	// user ids are text.
	IDs      ids.Codec
	Counters []Counter
	// Likers says, for each counter, who may list an item's likers. The default is ServiceOnly for saves and votes, and
	// Everyone for other counters.
	Likers map[likes.Counter]Audience
	// RefuseOwn are the counters that users cannot set on their own items. It needs a Guard that caches rows.
	RefuseOwn []likes.Counter
	// PublicOwners shows an owner's top list to everyone, not only to that owner and to services.
	PublicOwners bool
	// Writer applies all writes. The default writer calls Service. It also ensures that a user sets at most one counter
	// of each group on an item; see [Counter].
	Writer *writerules.Writer
	// Deferrer stores a like for later if its text ids cannot be resolved. If Deferrer is nil, such a request gets 503.
	Deferrer Deferrer
	// MergeTargets maps each given item that was merged to the item that has its likes, or to the zero Item while they
	// are being moved. It may be nil.
	MergeTargets func(context.Context, []likes.Item) (map[likes.Item]likes.Item, error)
	// CheckCatalog returns an error while the stored items, blocks and follows must not be used. It may be nil.
	CheckCatalog func(context.Context) error
	// LateRegions returns the regions from which replication is delayed, for the Like-Late-Regions header. It may be nil.
	LateRegions func() string
	// Erase lets service tokens erase users. If it is nil, requests to erase a user get 403.
	Erase EraseFunc
	Activity
	// Live holds the limits on streams. The zero value selects [DefaultLive].
	Live Live
	// Demo is served at /demo, if it is set.
	Demo   http.Handler
	Health *Health
	Limits Limits
	// Reads is told of every read, so that the service's writes can give way too. It may be nil.
	Reads *admission.Reads
	Rates Rates
	// Abuse rejects fake likes. DeviceHeader is the name of the header with the device id. OwnerOf looks up an item's
	// owner. If OwnerOf is nil, the abuse rules treat all items as having no owner.
	Abuse        *abuse.Guard
	DeviceHeader string
	OwnerOf      abuse.OwnerFunc
	CORS         CORS
	// BasePath, such as /likes, is stripped from request paths. It is for proxies that cannot rewrite paths.
	BasePath string
	// Gzip compresses large responses for clients that accept it.
	Gzip     bool
	Observer Observer
	Tracer   trace.Tracer
	// UserHash returns a keyed hash of a user id. The hash is logged instead of the id, because ids must never appear
	// in the log. If UserHash is nil, users are not logged.
	UserHash func(likes.UserID) string
	Logger   *slog.Logger
}

// API is the handler of the public listener.
type API struct {
	cfg         Config
	contract    likes.Contract
	mux         *http.ServeMux
	entry       http.Handler // the mux, wrapped for CORS if that is enabled
	methods     []string     // all methods that routes use
	ids         requestIDs
	reads       *admission.Gate
	reactions   *admission.Queue
	management  *admission.Queue
	spooled     atomic.Int64            // when a write last got 202, in Unix nanoseconds
	calls       sync.Pool               // holds *call values
	proxy       sync.Once               // warns once about an untrusted proxy
	logThrottle [len(table)]logThrottle // a log throttle for each kind of error
	hub         *hub
	loader      *page.Loader
	latest      *latestlikers.Finder
	refusals    refusals
}

var _ http.Handler = (*API)(nil)

// access is the kind of token that a route requires.
type access uint8

const (
	// public is for routes that need no token, and ignore any token sent.
	public access = iota
	// anyone is for routes where the token is optional. An invalid token is still rejected.
	anyone
	caller
	service
)

// route is one method of one path.
type route struct {
	method, path string
	effect       effect
	access       access
	input        input
	serve        func(context.Context, *call) error
}

// New returns the API. It returns ErrInvalid if a limit is out of range.
func New(cfg Config) (*API, error) {
	switch {
	case cfg.Limits.MaxBody < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "max body %d, want at least 1 byte", cfg.Limits.MaxBody)
	case cfg.Limits.RequestTimeout <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "request timeout %v, want more than 0", cfg.Limits.RequestTimeout)
	case cfg.Limits.MaxWriteWait <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "max write wait %v, want more than 0", cfg.Limits.MaxWriteWait)
	case cfg.Limits.MinVersionWait <= 0 || cfg.Limits.MinVersionWait > cfg.Limits.RequestTimeout:
		return nil, likes.Errorf(likes.ErrInvalid, "min version wait %v, want more than 0 and at most the request timeout %v",
			cfg.Limits.MinVersionWait, cfg.Limits.RequestTimeout)
	}
	if err := cfg.CORS.Check(); err != nil {
		return nil, fmt.Errorf("cors: %w", err)
	}
	contract := cfg.Service.Contract()
	reads, err := admission.New(cfg.Limits.MaxInFlight, cfg.Limits.MaxWait)
	if err != nil {
		return nil, fmt.Errorf("requests in flight: %w", err)
	}

	for _, c := range cfg.Counters {
		likes.DeclareCounter(c.Counter, c.Name)
	}
	if cfg.Writer == nil {
		cfg.Writer = &writerules.Writer{Next: cfg.Service.Apply, Groups: counters(cfg.Counters).groups()}
	}
	if cfg.Reads == nil {
		cfg.Reads = new(admission.Reads)
	}
	if cfg.Live == (Live{}) {
		cfg.Live = DefaultLive()
	}
	doc, err := newDocument(&cfg, contract)
	if err != nil {
		return nil, err
	}
	cfg.DeviceHeader = http.CanonicalHeaderKey(cfg.DeviceHeader)

	a := &API{cfg: cfg, contract: contract, mux: http.NewServeMux(), ids: newRequestIDs(), reads: reads}
	a.openQueues()
	a.hub = newHub(a)
	a.loader = page.New(page.Config{Service: cfg.Service, IDs: cfg.IDs, Guard: cfg.Guard, Records: cfg.Preload, Adjust: a.adjustCounts})
	a.latest = latestlikers.New(cfg.ByTime, cfg.IDs)
	a.calls.New = func() any { return &call{api: a, json: new(decoder)} }

	routes := []route{
		{"POST", "/v1/like", reacting, caller, jsonBody, a.mutate(likeShape, likes.Likes, likes.Set)},
		{"DELETE", "/v1/like", reacting, caller, bodyOrQuery, a.mutate(likeShape, likes.Likes, likes.Clear)},
		{"POST", "/v1/save", reacting, caller, jsonBody, a.mutate(saveShape, likes.Saves, likes.Set)},
		{"DELETE", "/v1/save", reacting, caller, bodyOrQuery, a.mutate(saveShape, likes.Saves, likes.Clear)},
		{"POST", "/v1/view", reacting, anyone, beacon, a.tally(viewShape, likes.Views)},
		{"POST", "/v1/views", reacting, anyone, beacon, a.views},
		{"POST", "/v1/share", reacting, caller, jsonBody, a.tally(shareShape, likes.Shares)},
		{"GET", "/v1/count", readOnly, anyone, noBody, a.count},
		{"GET", "/v1/counts", readOnly, anyone, noBody, a.counts(false)},
		{"POST", "/v1/counts", readOnly, anyone, jsonBody, a.counts(false)},
		{"GET", "/v1/reactions", readOnly, anyone, noBody, a.counts(true)},
		{"POST", "/v1/reactions", readOnly, anyone, jsonBody, a.counts(true)},
		{"GET", "/v1/stream", readOnly, anyone, noBody, a.stream},
		{"POST", "/v1/stream", readOnly, anyone, jsonBody, a.stream},
		{"GET", "/v1/ws", readOnly, anyone, noBody, a.webSocket},
		{"GET", "/v1/has_liked", readOnly, caller, noBody, a.hasLiked},
		{"POST", "/v1/has_liked", readOnly, caller, jsonBody, a.hasLiked},
		{"GET", "/v1/likers", readOnly, caller, noBody, a.likers},
		{"GET", "/v1/me/likes", readOnly, caller, noBody, a.likedBy},
		{"GET", "/v1/followed_likers", readOnly, caller, noBody, a.followedLikers},
		{"GET", "/v1/top", readOnly, anyone, noBody, a.top},
		{"GET", "/v1/history", readOnly, anyone, noBody, a.history},
		{"GET", "/v1/changes", polling, service, noBody, a.changes},
		{"POST", "/v1/likes:batch", reacting, service, jsonBody, a.batch},
		{"GET", "/openapi.json", readOnly, public, noBody, a.serveDocument(doc, jsonType)},
		{"GET", "/like-button.js", readOnly, public, noBody, a.serveDocument(documentOf(widget.Script), scriptType)},
	}
	if cfg.Catalog != nil {
		routes = append(routes, a.catalogRoutes()...)
	}
	a.register(routes)
	if cfg.Demo != nil {
		a.mux.Handle("GET /demo", cfg.Demo)
	}
	a.entry = corsHandler(cfg.CORS, a.methods, cfg.Logger, http.HandlerFunc(a.dispatch))
	return a, nil
}

// catalogRoutes returns the routes that exist only if Config.Catalog is set.
func (a *API) catalogRoutes() []route {
	return []route{
		{"PUT", "/v1/items", managing, service, jsonBody, a.putItem},
		{"DELETE", "/v1/items", managing, service, bodyOrQuery, a.deleteItem},
		{"PUT", "/v1/blocks", managing, service, jsonBody, a.relation(store.BlocksTable, true)},
		{"DELETE", "/v1/blocks", managing, service, bodyOrQuery, a.relation(store.BlocksTable, false)},
		{"PUT", "/v1/follows", managing, service, jsonBody, a.relation(store.FollowsTable, true)},
		{"DELETE", "/v1/follows", managing, service, bodyOrQuery, a.relation(store.FollowsTable, false)},
		{"POST", "/v1/items:batch", managing, service, jsonBody, a.catalogBatch(store.ItemsTable)},
		{"POST", "/v1/blocks:batch", managing, service, jsonBody, a.catalogBatch(store.BlocksTable)},
		{"POST", "/v1/follows:batch", managing, service, jsonBody, a.catalogBatch(store.FollowsTable)},
		{"GET", "/v1/users/{id}/totals", readOnly, service, noBody, a.userTotals},
		{"DELETE", "/v1/users/{id}", managing, service, noBody, a.eraseUser},
	}
}

// register adds the routes and the health checks to the mux. A known path with the wrong method gets 405, and an
// unknown path gets 404.
func (a *API) register(routes []route) {
	allow := map[string][]string{}
	for _, r := range routes {
		pattern := r.method + " " + r.path
		a.mux.HandleFunc(pattern, func(w http.ResponseWriter, req *http.Request) { a.serve(w, req, pattern, &r) })
		allow[r.path] = append(allow[r.path], r.method)
		if r.method == http.MethodGet {
			allow[r.path] = append(allow[r.path], http.MethodHead)
		}
	}
	a.cfg.Health.register(a.mux)
	a.methods = slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(allow))...))))
	allow["/healthz"] = []string{http.MethodGet, http.MethodHead}
	allow["/readyz"] = allow["/healthz"]
	for path, methods := range allow {
		wrong := refuse(&problemError{kind: errMethod, allow: strings.Join(methods, ", ")})
		a.mux.HandleFunc(path, func(w http.ResponseWriter, req *http.Request) { a.serve(w, req, "other "+path, wrong) })
	}
	a.mux.HandleFunc("/", a.notFound)
}

// refuse returns a route that always responds with an error.
func refuse(err error) *route {
	return &route{effect: undeclared, serve: func(context.Context, *call) error { return err }}
}

func (a *API) notFound(w http.ResponseWriter, r *http.Request) {
	err := errRoute
	if r.URL.Path == "/" || r.URL.Path == a.cfg.BasePath {
		err = &problemError{kind: errRoute, detail: a.directions()}
	}
	a.serve(w, r, "other", refuse(err))
}

// directions tells someone who opens the API in a browser where the pages are. Anyone can read it, so it does not reveal
// the configured admin address.
func (a *API) directions() string {
	demo := "`likectl serve --demo` adds a page of like buttons at "
	if a.cfg.Demo != nil {
		demo = "the page of --demo is at "
	}
	return "this is likectl's API, and GET " + a.cfg.BasePath + "/openapi.json lists its routes; " +
		"the dashboard is on the admin listener, by default at http://127.0.0.1:9090/dashboard; " +
		demo + a.cfg.BasePath + "/demo"
}

// Refuse implements [likectl/pkg/api/httpserver.Refuser].
func (a *API) Refuse(w http.ResponseWriter, r *http.Request, status int) {
	err := errRequest
	switch status {
	case http.StatusRequestTimeout:
		err = errSlow
	case http.StatusRequestHeaderFieldsTooLarge:
		err = errHeader
	}
	a.serve(w, r, "other", refuse(err))
}

// ServeHTTP answers a request.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.entry.ServeHTTP(w, r) }

// dispatch passes a request to its route. A path with an empty, "." or ".." segment gets 404. The mux would redirect such
// a request, but API clients do not follow redirects. Requests without a path, such as CONNECT, get 404 too.
func (a *API) dispatch(w http.ResponseWriter, r *http.Request) {
	if base := a.cfg.BasePath; base != "" {
		if rest, ok := strings.CutPrefix(r.URL.Path, base); ok && strings.HasPrefix(rest, "/") {
			r.URL.Path, r.URL.RawPath = rest, strings.TrimPrefix(r.URL.RawPath, base)
		}
	}
	if p := r.URL.EscapedPath(); !strings.HasPrefix(p, "/") || path.Clean(p) != p {
		a.notFound(w, r)
		return
	}
	a.mux.ServeHTTP(w, r)
}

// serve handles a request and sends the response. It also recovers from panics, and records the trace
// span and the metrics.
func (a *API) serve(w http.ResponseWriter, r *http.Request, name string, rt *route) {
	start := time.Now()
	c, _ := a.calls.Get().(*call)
	c.begin(w, r, name)
	ctx := r.Context()
	var span trace.Span
	if a.cfg.Tracer != nil {
		ctx, span = a.startSpan(ctx, r, name)
	}
	defer func() {
		if p := recover(); p != nil {
			c.recovered(ctx, p)
		}
		if c.hungUp {
			c.status = statusHungUp
		}
		if span != nil {
			c.endSpan(span)
		}
		if a.cfg.Observer != nil {
			a.cfg.Observer.Request(rt.effect.kind(), name, c.status, time.Since(start)-c.waited)
		}
		c.release()
	}()
	if err := a.run(ctx, c, rt); !c.detached {
		c.answer(ctx, err)
	}
}

// run performs the checks common to all routes, and then calls the route's handler. The cheapest checks come first: the
// token, the rate limit, the body, and the limit on concurrent requests. A request with a bad token counts against the
// rate limit of its IP address, and its body is not read.
func (a *API) run(ctx context.Context, c *call, rt *route) error {
	refused := c.authorise(rt.access)
	if err := c.takeRequest(ctx); err != nil {
		return err
	}
	if refused != nil {
		return refused
	}
	if err := a.checkCatalog(ctx); err != nil {
		return err
	}
	if rt.input != noBody {
		if err := c.readInput(rt.input); err != nil {
			return err
		}
	}
	return a.admit(ctx, c, rt)
}

func (a *API) checkCatalog(ctx context.Context) error {
	if a.cfg.CheckCatalog == nil {
		return nil
	}
	return a.cfg.CheckCatalog(ctx)
}
