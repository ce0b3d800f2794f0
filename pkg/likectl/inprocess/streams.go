package inprocess

import (
	"bufio"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"likectl/pkg/likes"
)

var errWrapped = likes.Errorf(likes.ErrInvalid, "live counts cannot pass a middleware of this program; "+
	"give the type that wraps http.ResponseWriter the method `Unwrap() http.ResponseWriter`")

// serveStream serves a route that takes over its connection. If a middleware or HTTP/2 does not allow that, events pass
// through the ResponseWriter instead.
func (s *Service) serveStream(w http.ResponseWriter, r *http.Request) {
	h := &hijacker{ResponseWriter: w, mayRelay: r.URL.Path == "/v1/stream"}
	s.serve(h, r)
	switch {
	case h.relayed != nil:
		go func(gone, shutdown <-chan struct{}) {
			select {
			case <-gone:
			case <-shutdown:
			}
			_ = h.relayed.Close()
		}(r.Context().Done(), s.shutdownOf(r))
		relay(w, h.relayed)
	case h.refused && !canFlush(w): // otherwise the button goes on with events
		s.warned.Do(func() { s.log.Warn(errWrapped.Error()) })
	}
}

// hijacker hands out a pipe in place of a connection that cannot be taken over.
type hijacker struct {
	http.ResponseWriter

	mayRelay, refused bool
	relayed           net.Conn // the other end of the pipe
}

func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffer, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err == nil {
		return conn, buffer, nil
	}
	if h.refused = !h.mayRelay || !canFlush(h.ResponseWriter); h.refused {
		return nil, nil, errWrapped
	}
	conn, h.relayed = net.Pipe()
	return conn, nil, nil
}

// canFlush does not try it, because a flush sends the status.
func canFlush(w http.ResponseWriter) bool {
	switch w := w.(type) {
	case http.Flusher, interface{ FlushError() error }:
		return true
	case interface{ Unwrap() http.ResponseWriter }:
		return canFlush(w.Unwrap())
	default:
		return false
	}
}

// relayTimeout is how long a client may take to read an event. It replaces the server's WriteTimeout where it can.
const relayTimeout = 10 * time.Second

// relay copies the HTTP response on a pipe to w, until either side ends.
func relay(w http.ResponseWriter, pipe net.Conn) {
	defer func() { _ = pipe.Close() }()
	response, err := http.ReadResponse(bufio.NewReader(pipe), nil)
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	defer func() { _ = errors.Join(pipe.Close(), response.Body.Close()) }() // in this order, since the body would be read to its end
	maps.Copy(w.Header(), response.Header)
	w.Header().Del("Connection") // over HTTP/2 it would end the page's other requests
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(flushing{w}, response.Body) // the client reconnects
}

type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(b []byte) (int, error) {
	control := http.NewResponseController(f.w)
	_ = control.SetWriteDeadline(time.Now().Add(relayTimeout)) // a middleware may hide the method
	n, err := f.w.Write(b)
	err = errors.Join(err, control.Flush())
	_ = control.SetWriteDeadline(time.Time{})
	return n, err
}

// shutdownOf returns a channel that is closed when the request's server shuts down. The server would otherwise wait for
// relayed streams for ever.
func (s *Service) shutdownOf(r *http.Request) <-chan struct{} {
	server, ok := r.Context().Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return nil
	}
	s.serversMu.Lock()
	defer s.serversMu.Unlock()
	if s.servers[server] == nil {
		shutdown := make(chan struct{})
		server.RegisterOnShutdown(sync.OnceFunc(func() { close(shutdown) }))
		s.servers[server] = shutdown
	}
	return s.servers[server]
}
