package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/trace"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/api/httpserver"
	"likectl/pkg/base/breaker"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
)

// call holds the state of one request. Calls are pooled to reuse their buffers. Never pass those buffers to the
// service as input, because a write queue may keep its input after the request ends.
type call struct {
	api    *API
	w      http.ResponseWriter
	r      *http.Request
	route  string
	id     string
	caller auth.Identity
	user   likes.UserID // the user on whose behalf the request runs; 0 until known

	names names
	found page.Page // the result of the last call of read

	json *decoder
	in   []byte // the request body
	out  []byte // the response body

	taken   []ratelimit.Decision // rate limit decisions, for the response headers
	cleared []likes.Version      // of the reactions that a vote has replaced

	// detached is true if a stream has taken over the connection.
	detached bool
	// hungUp is true if the request has failed because its client closed the connection.
	hungUp bool
	// waited is the time that a long poll spent idle. It is subtracted from the reported latency.
	waited time.Duration

	status int
	media  []string // value of the Content-Type header
	cache  []string // value of the Cache-Control header
	vary   []string
	like   string // value of the Like-Version header
	etag   string
	stale  bool

	only [1]write // backing array for writeOne, so that a single write needs no allocation
}

// maxPooled limits the size of pooled buffers, so that a few large bodies do not hold memory forever.
const maxPooled = 64 << 10

// Header values that never change; net/http only reads them.
var (
	jsonType    = []string{"application/json"}
	scriptType  = []string{"text/javascript; charset=utf-8"}
	problemType = []string{"application/problem+json"}
	noSniff     = []string{"nosniff"}
	closing     = []string{"close"}
	staleData   = []string{"true"}
	likeModes   = [...][]string{breaker.ReadOnly: {"2"}, breaker.Degraded: {"3"}, breaker.CacheOnly: {"4"}, breaker.Static: {"5"}}
	noStore     = []string{"no-store"}
	private     = []string{"private, no-store"}
	// Shared caches, such as a CDN, may serve a response for one second. They may serve it for another second while
	// they revalidate it, and for a minute while the server fails.
	shared = []string{"public, s-maxage=1, stale-while-revalidate=1, stale-if-error=60"}
	// A cached response must not be served to a client that requires a newer
	// version or has different permissions.
	varyCount = []string{"Authorization, Like-Min-Version"}
)

// isShared reports whether shared caches, such as a CDN, may store the response.
func (c *call) isShared() bool { return strings.HasPrefix(c.cache[0], "public") }

func (c *call) begin(w http.ResponseWriter, r *http.Request, route string) {
	c.w, c.r, c.route, c.status, c.cache = w, r, route, http.StatusOK, private
	c.media, c.names.text = jsonType, c.api.cfg.IDs.Text
	c.id = c.api.ids.of(r)
}

func (c *call) release() {
	if cap(c.in) > maxPooled {
		c.in, c.json = nil, new(decoder)
	}
	if cap(c.out) > maxPooled {
		c.out = nil
	}
	*c = call{
		api: c.api, json: c.json, in: c.in[:0], out: c.out[:0], taken: c.taken[:0],
		found: c.found.Reset(), names: c.names.reset(),
	}
	c.api.calls.Put(c)
}

// authorise identifies the caller and checks the route's required scope.
func (c *call) authorise(a access) error {
	if a == public {
		return nil
	}
	token, err := c.bearer()
	if a == anyone && errors.Is(err, auth.ErrNoToken) {
		return nil
	}
	if err != nil {
		return err
	}
	caller, err := c.api.cfg.Auth.Verify(token)
	if err != nil {
		return err
	}
	c.identify(caller)
	if a == service && c.caller.Scope < auth.Service {
		return errScope
	}
	return nil
}

func (c *call) identify(caller auth.Identity) {
	c.caller = caller
	if caller.Scope >= auth.Service {
		return
	}
	c.user = caller.User
	if caller.Name != "" {
		c.names.remember(ids.Users, int64(caller.User), caller.Name)
	}
}

// decoder returns a decoder of the body.
func (c *call) decoder() *decoder {
	d := c.json
	d.types, d.names, d.counters = &c.api.cfg.Types, &c.names, c.api.cfg.Counters
	d.begin(c.in)
	return d
}

// actor returns the user that the request acts for. A user token acts for its own user. A service token must name a user.
func (c *call) actor(named likes.UserID) (likes.UserID, error) {
	switch {
	case c.caller.Scope >= auth.Service && named == 0:
		return 0, likes.Errorf(likes.ErrInvalid, "user_id: missing: a %s token acts for the user it names", c.caller.Scope)
	case c.caller.Scope >= auth.Service:
		c.user = named
		return named, nil
	case named != 0:
		return 0, likes.Errorf(likes.ErrInvalid, "user_id: not allowed here: the user is the token's own")
	default:
		return c.caller.User, nil
	}
}

// readBody reads the body into c.in.
func (c *call) readBody(limit int64) error {
	if c.r.ContentLength > limit {
		return c.tooLarge(limit)
	}
	if want := int(c.r.ContentLength) + 1; want > cap(c.in) { // one extra byte, to detect EOF
		c.in = make([]byte, 0, min(max(want, 512), maxPooled))
	}
	for {
		if len(c.in) == cap(c.in) {
			c.in = append(c.in, 0)[:len(c.in)]
		}
		n, err := c.r.Body.Read(c.in[len(c.in):cap(c.in)])
		c.in = c.in[:len(c.in)+n]
		switch {
		case int64(len(c.in)) > limit:
			return c.tooLarge(limit)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			c.w.Header()["Connection"] = closing
			return errSlow
		case err != nil:
			c.w.Header()["Connection"] = closing
			return likes.Errorf(likes.ErrInvalid, "body: cut off after %d bytes", len(c.in))
		}
	}
}

// tooLarge rejects an oversized body and closes the connection.
func (c *call) tooLarge(limit int64) error {
	c.w.Header()["Connection"] = closing
	return &problemError{kind: errTooLarge, detail: fmt.Sprintf("the body has more than %d bytes", limit)}
}

// maxVersions is the number of version tokens that a request may carry.
const maxVersions = 16

// versions decodes the version tokens in the given headers. A header may be repeated, or hold a comma-separated list.
func (c *call) versions(headers ...string) ([]likes.Version, error) {
	var seen []likes.Version
	for _, name := range headers {
		for _, value := range c.r.Header[name] {
			for token := range strings.SplitSeq(value, ",") {
				v, err := c.api.cfg.Versions.Decode(strings.TrimSpace(token))
				if err != nil {
					return nil, likes.Errorf(likes.ErrInvalid, "header %s: %w", name, err)
				}
				seen = append(seen, v)
				if len(seen) > maxVersions {
					return nil, likes.Errorf(likes.ErrInvalid, "header %s: more than %d version tokens", name, maxVersions)
				}
			}
		}
	}
	return seen, nil
}

// seen returns the versions that the client sent in Like-Min-Version. A read must reflect the writes with these versions.
func (c *call) seen() ([]likes.Version, error) { return c.versions("Like-Min-Version") }

// after returns the highest timestamp in the request's version tokens. A write must get a later timestamp.
func (c *call) after() (likes.Clock, error) {
	seen, err := c.versions("Like-Version", "Like-Min-Version")
	var clock likes.Clock
	for _, v := range seen {
		clock = max(clock, v.Clock)
	}
	return clock, err
}

// answer sends c.out, or a problem document if err is not nil.
func (c *call) answer(ctx context.Context, err error) {
	h := c.w.Header()
	mediaType := c.media
	if err != nil {
		mediaType = problemType
		c.problem(ctx, h, err)
	}

	values := new([4]string) // one allocation for all header values of this response
	values[0] = c.id
	h["X-Request-Id"] = values[0:1:1]
	if c.vary != nil {
		addVary(h, c.vary)
	}
	if c.status != http.StatusNotModified { // a 304 has no body
		values[1] = strconv.Itoa(len(c.out))
		h["Content-Type"] = mediaType
		h["Content-Length"] = values[1:2:2]
	}
	if c.etag != "" {
		values[3] = c.etag
		h["Etag"] = values[3:4:4]
	}
	if c.like != "" {
		values[2] = c.like
		h["Like-Version"] = values[2:3:3]
	}
	h["X-Content-Type-Options"] = noSniff
	h["Cache-Control"] = c.cache

	// Report the rate limits and any degradation.
	c.rateHeaders(h)
	if c.stale {
		h["X-Stale-Data"] = staleData
	}
	if late := c.api.cfg.LateRegions; late != nil {
		if regions := late(); regions != "" {
			h["Like-Late-Regions"] = []string{regions}
		}
	}
	if mode := c.api.cfg.Health.Mode(); mode > breaker.Full {
		h["Like-Mode"] = likeModes[mode]
	}

	c.send()
}

// recovered sends an error response for a request whose handler panicked. Handlers only fill a buffer, so the client
// has not received any part of another response. The exception is a panic while that buffer is being sent.
func (c *call) recovered(ctx context.Context, p any) {
	if err, ok := p.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(p)
	}
	c.answer(ctx, fmt.Errorf("%w: %v\n%s", errPanic, p, httpserver.Stack()))
}

// log records error details that are hidden from the client. It logs every internal error. Warnings are limited to
// one line per second for each kind of error, and that line says how many were skipped.
func (c *call) log(ctx context.Context, what string, status int, row *row, err error) {
	level := slog.LevelWarn
	switch {
	case row.status < 500:
		return
	case row.status == http.StatusInternalServerError:
		level = slog.LevelError
	case errors.Is(err, likes.ErrOverloaded), errors.Is(err, likes.ErrNotYet):
		level = slog.LevelDebug // metrics count these errors; logging each would add to the load
	}
	var skipped int64
	if level == slog.LevelWarn {
		var ok bool
		if skipped, ok = c.api.logThrottle[row.index()].allow(time.Now()); !ok {
			return
		}
	}
	attrs := make([]slog.Attr, 0, 9)
	attrs = append(attrs, slog.String("request_id", c.id), slog.String("route", c.route), slog.Int("status", status),
		slog.String("code", row.code), slog.Any("error", err), slog.Int64("not_logged_before", skipped))
	if hash := c.api.cfg.UserHash; hash != nil && c.user != 0 {
		attrs = append(attrs, slog.String("user", hash(c.user)))
	}
	if span := trace.SpanContextFromContext(ctx); span.IsSampled() {
		attrs = append(attrs, slog.String("trace_id", span.TraceID().String()))
	}
	c.api.cfg.Logger.LogAttrs(context.WithoutCancel(ctx), level, what, attrs...)
}
