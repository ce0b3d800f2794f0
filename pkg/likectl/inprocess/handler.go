package inprocess

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// Handler serves the API, like-button.js and a token route under a prefix, such as "/likes". The function returns the id
// of a request's signed-in user, or "". A page then needs this tag:
//
//	<script src="/likes/like-button.js" data-token-url="/likes/token"></script>
//
// Only the token route looks at your session. A like needs that token, so another site cannot forge one.
//
// For live counts, a middleware that wraps the [http.ResponseWriter] needs the method Unwrap, Flush or Hijack.
func (s *Service) Handler(prefix string, userOf func(*http.Request) string) http.Handler {
	token := s.TokenHandler(userOf)
	return http.StripPrefix(strings.TrimSuffix(prefix, "/"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/token":
			token.ServeHTTP(w, r)
		case "/healthz", "/readyz": // nothing probes the database, so they would always succeed
			http.NotFound(w, r)
		case "/v1/stream", "/v1/ws":
			s.serveStream(w, r)
		default:
			s.serve(w, r)
		}
	}))
}

func (s *Service) serve(w http.ResponseWriter, r *http.Request) {
	why := s.stopped.Load()
	if why == nil {
		s.api.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(map[string]any{ // fails only if the client has disconnected
		"type": "urn:likectl:error:unavailable", "status": http.StatusServiceUnavailable, "error": "unavailable", "detail": *why + "; nothing was applied",
	})
}

// loopback passes the client's requests to the API in memory, so that they get the same checks as on a server.
type loopback struct{ s *Service }

func (l loopback) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	w := &recorder{header: http.Header{}, status: http.StatusOK}
	l.s.serve(w, r)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(w)}, nil
}

type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }
