package httpapi

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/rs/cors"

	"likectl/pkg/likes"
)

// CORS lists the origins whose pages may call the API
// (https://fetch.spec.whatwg.org/#http-cors-protocol). The zero value allows
// none and adds no header. Browser credentials such as cookies are never
// allowed; a page sends its token explicitly.
type CORS struct {
	// Origins are exact origins, such as https://app.example.com, patterns for all
	// subdomains, such as https://*.example.com, or "*" alone for every page.
	Origins []string
	// MaxAge is how long a browser may remember a preflight's answer, in whole
	// seconds; browsers cap it (Chromium at 2 hours).
	MaxAge time.Duration
}

// Check returns ErrInvalid for a malformed origin or an out-of-range MaxAge.
func (c CORS) Check() error {
	for i, o := range c.Origins {
		switch {
		case o == "*" && len(c.Origins) > 1:
			return likes.Errorf(likes.ErrInvalid, `origins[%d]: "*" allows every origin and stands alone`, i)
		case o != "*" && !isOrigin(o) && !isPattern(o) && !isAnyLocalPort(o):
			return likes.Errorf(likes.ErrInvalid, "origins[%d]: %q: want an origin as browsers send it, such as https://app.example.com, a pattern such as https://*.example.com, or \"*\" alone", i, o)
		}
	}
	if len(c.Origins) > 0 && (c.MaxAge < time.Second || c.MaxAge > maxPreflight) {
		return likes.Errorf(likes.ErrInvalid, "max age %v, want %v to %v", c.MaxAge, time.Second, maxPreflight)
	}
	return nil
}

// maxPreflight is the longest that any browser remembers a preflight (Firefox).
const maxPreflight = 24 * time.Hour

// isOrigin reports whether text is an origin as browsers send it: lower-case
// scheme and host, no default port, no path. It rejects "null", which any
// sandboxed page sends.
func isOrigin(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || u.Host == "" || text != u.Scheme+"://"+u.Host {
		return false
	}
	port := u.Port()
	return text == strings.ToLower(text) && !strings.ContainsAny(text, "*, ") && !strings.HasSuffix(u.Host, ":") &&
		(u.Scheme != "https" || port != "443") && (u.Scheme != "http" || port != "80")
}

// isPattern reports whether text is a wildcard origin below a registered domain, such as https://*.example.com or
// https://pr-*.example.com.
func isPattern(text string) bool {
	head, domain, ok := strings.Cut(text, "*.")
	owned := strings.Contains(domain, ".") || strings.HasPrefix(domain, "localhost")
	return ok && owned && strings.Contains(head, "://") && !strings.Contains(head, ".") && isOrigin(head+"x."+domain)
}

// isAnyLocalPort reports whether text stands for every port of the browser's own machine, as http://localhost:* does.
func isAnyLocalPort(text string) bool {
	return text == "http://localhost:*" || text == "http://127.0.0.1:*" || text == "http://[::1]:*"
}

// corsHandler adds CORS to a handler. It answers preflights itself, without
// authentication or rate limits. It allows any request header, because tracing
// libraries add their own and the API ignores unknown ones.
func corsHandler(c CORS, methods []string, log *slog.Logger, next http.Handler) http.Handler {
	if len(c.Origins) == 0 {
		return logUnlisted(log, func(*http.Request) bool { return false }, next)
	}
	policy := cors.New(cors.Options{
		AllowedOrigins: c.Origins,
		AllowedMethods: methods,
		AllowedHeaders: []string{"*"},
		ExposedHeaders: []string{
			"ETag", "Like-Cleared-Versions", "Like-Late-Regions", "Like-Mode", "Like-Version",
			"RateLimit", "RateLimit-Policy", "Retry-After", "X-Request-Id", "X-Stale-Data",
		},
		MaxAge: int(c.MaxAge / time.Second),
	})
	return logUnlisted(log, policy.OriginAllowed, policy.Handler(next))
}

// maxUnlisted limits the origins that are logged, because any client can invent them.
const maxUnlisted = 20

// logUnlisted warns once of each origin whose pages cannot read the responses. Otherwise only the browser would know.
func logUnlisted(log *slog.Logger, allowed func(*http.Request) bool, next http.Handler) http.Handler {
	var mu sync.Mutex
	logged := map[string]bool{}
	warn := func(origin string) {
		mu.Lock()
		defer mu.Unlock()
		if !logged[origin] && len(logged) < maxUnlisted {
			logged[origin] = true
			log.Warn("browsers block a page's requests; if the page is yours, add its origin to http.cors.origins", "origin", origin)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isCrossOrigin(r) && !allowed(r) {
			warn(fmt.Sprintf("%.200s", r.Header.Get("Origin")))
		}
		next.ServeHTTP(w, r)
	})
}

func isCrossOrigin(r *http.Request) bool {
	_, host, sent := strings.Cut(r.Header.Get("Origin"), "://")
	if !sent || r.Header.Get("Sec-Fetch-Site") == "same-origin" {
		return false
	}
	return !strings.EqualFold(host, r.Host) && !strings.EqualFold(host, r.Header.Get("X-Forwarded-Host"))
}

// checkOrigin accepts a WebSocket request if its origin is the API's own host, or is allowed by the CORS settings.
// Browsers do not apply CORS to WebSockets, so the server has to refuse other origins.
func (c *call) checkOrigin() error {
	origin := c.r.Header.Get("Origin")
	if origin == "" || c.w.Header().Get("Access-Control-Allow-Origin") != "" {
		return nil
	}
	_, host, _ := strings.Cut(origin, "://")
	public, _, _ := strings.Cut(c.r.Header.Get("X-Forwarded-Host"), ",")
	proxied := public != "" && within(c.api.cfg.Rates.Proxies, parseAddr(c.r.RemoteAddr))
	if strings.EqualFold(host, c.r.Host) || proxied && strings.EqualFold(host, public) {
		return nil
	}
	return &problemError{kind: errScope, detail: "the page's origin is not this API's host: add it to http.cors.origins, " +
		"or have a proxy of limits.trusted_proxies pass Host or X-Forwarded-Host"}
}
