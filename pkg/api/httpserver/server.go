package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"likectl/pkg/likes"
)

// ServerConfig limits the resources that clients can hold. All fields are
// required.
type ServerConfig struct {
	// ReadHeaderTimeout limits receiving the headers and the first body byte. ReadTimeout limits receiving the rest.
	// Slower clients are disconnected.
	ReadHeaderTimeout, ReadTimeout time.Duration
	// WriteTimeout limits the time to send a response. On the admin listener it
	// starts when the request headers are read.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection without a request is kept.
	IdleTimeout time.Duration
	// MaxHeader is the maximum size of the request line and headers, in bytes. Each open connection to the API holds a
	// buffer of that size.
	MaxHeader int
	// MaxConns limits open connections. A further one replaces an idle one, or is closed. It
	// is lowered to fit the process's limit on open files.
	MaxConns int
}

func (c ServerConfig) check() error {
	for _, d := range []struct {
		name string
		d    time.Duration
	}{
		{"read header timeout", c.ReadHeaderTimeout},
		{"read timeout", c.ReadTimeout},
		{"write timeout", c.WriteTimeout},
		{"idle timeout", c.IdleTimeout},
	} {
		if d.d <= 0 {
			return likes.Errorf(likes.ErrInvalid, "%s %v, want more than 0", d.name, d.d)
		}
	}
	switch {
	case c.MaxHeader < 1:
		return likes.Errorf(likes.ErrInvalid, "max header %d, want at least 1 byte", c.MaxHeader)
	case c.MaxConns < 1:
		return likes.Errorf(likes.ErrInvalid, "max connections %d, want at least 1", c.MaxConns)
	case c.WriteTimeout <= c.ReadTimeout:
		return likes.Errorf(likes.ErrInvalid, "write timeout %v counts from the headers and must be more than the read timeout %v", c.WriteTimeout, c.ReadTimeout)
	}
	return nil
}

// withinFileLimit validates the limits, and lowers MaxConns to fit the limit on open files.
func (c ServerConfig) withinFileLimit(log *slog.Logger) (ServerConfig, error) {
	if err := c.check(); err != nil {
		return c, err
	}
	files, err := openFiles()
	if err != nil {
		return c, err
	}
	if conns := connsWithin(c.MaxConns, files); conns < c.MaxConns {
		log.Warn("connections are capped by the limit of open files; raise it (ulimit -n, LimitNOFILE) to allow more",
			"max_connections", c.MaxConns, "capped_at", conns, "open_files", files)
		c.MaxConns = conns
	}
	return c, nil
}

// ConnBytes is roughly the memory of a connection whose request waits: a goroutine and its buffers.
const ConnBytes = 32 << 10

// Server serves the API with fasthttp, which has a third of the per-request overhead of net/http. The drawback is that
// a request's context is not cancelled when the client disconnects; see [ConnOf].
type Server struct {
	fast    fasthttp.Server
	handler http.Handler
	log     *slog.Logger
	cfg     ServerConfig
	// base is the template for every request. It carries the context that all requests share.
	base      *http.Request
	cut       context.CancelFunc // cancels the context of base
	exchanges sync.Pool          // holds *exchange values
	draining  atomic.Bool        // see EndKeepAlive

	mu      sync.Mutex
	conns   *listener
	stopped bool
}

// NewServer returns a server for h, or ErrInvalid if a limit is out of range.
// If h is a [httpserver.Refuser], it also responds to unreadable requests.
func NewServer(h http.Handler, cfg ServerConfig, log *slog.Logger) (*Server, error) {
	cfg, err := cfg.withinFileLimit(log)
	if err != nil {
		return nil, err
	}
	ctx, cut := context.WithCancel(context.Background()) //nolint:forbidigo // root context of all requests; Shutdown cancels it
	s := &Server{handler: h, log: log, cfg: cfg, cut: cut}
	s.base = new(http.Request).WithContext(ctx)
	s.exchanges.New = func() any { return newExchange() }
	s.fast = fasthttp.Server{
		Handler: s.serve, ErrorHandler: s.refuse,
		ReadTimeout: cfg.ReadHeaderTimeout, WriteTimeout: cfg.WriteTimeout, IdleTimeout: cfg.IdleTimeout,
		ReadBufferSize: cfg.MaxHeader, CloseOnShutdown: true, ConnState: noteIdle,
		Concurrency: 2 * cfg.MaxConns, // the listener has the limit, and a closed connection's worker ends a moment later
		// Stream bodies, so that a handler can reject a request without reading it.
		StreamRequestBody: true, MaxRequestBodySize: 1, DisablePreParseMultipartForm: true,
		NoDefaultServerHeader: true, NoDefaultContentType: true,
		SecureErrorLogMessage: true, Logger: debugLog{log},
		MaxIdleWorkerDuration: time.Second,
	}
	return s, nil
}

// Serve accepts connections until Shutdown, then closes the listener.
func (s *Server) Serve(l net.Listener) error {
	conns := newListener(l, s.cfg.MaxConns)
	s.mu.Lock()
	s.conns = conns
	stopped := s.stopped
	s.mu.Unlock()
	if stopped {
		return conns.Close()
	}
	if err := s.fast.Serve(conns); err != nil {
		return fmt.Errorf("serve %s: %w", l.Addr(), err)
	}
	return nil
}

// EndKeepAlive adds "Connection: close" to every further response. Clients then leave before [Server.Shutdown] closes a
// connection on which they are about to send.
func (s *Server) EndKeepAlive() { s.draining.Store(true) }

// Shutdown stops listening and waits for requests in flight. If the context
// ends first, it closes their connections and returns an error. Those clients
// can safely retry.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopped = true
	conns := s.conns
	s.mu.Unlock()
	defer s.cut()
	if conns == nil {
		return nil
	}
	// Close the listener here. If Serve has only just started, fasthttp does not know the listener yet and would
	// leave it open.
	if err := conns.Close(); err != nil {
		return fmt.Errorf("stop serving: %w", err)
	}
	if err := s.fast.ShutdownWithContext(ctx); err != nil {
		conns.closeAll() // close before cancelling the handlers, so that no cancelled handler can respond
		return fmt.Errorf("stop serving: requests still in flight were cut off: %w", err)
	}
	return nil
}

// serve passes a fasthttp request to the net/http handler.
func (s *Server) serve(fast *fasthttp.RequestCtx) {
	x, _ := s.exchanges.Get().(*exchange)
	c, _ := fast.Conn().(*Conn)
	defer func() {
		if p := recover(); p != nil {
			s.abort(c, p)
			return // do not pool an exchange that a panicked handler may still reference
		}
		s.exchanges.Put(x)
	}()
	if err := x.begin(fast, c, s.base, s.cfg.ReadTimeout); err != nil {
		s.answerRefusal(x, http.StatusBadRequest)
	} else {
		s.handler.ServeHTTP(x, &x.request)
	}
	if s.draining.Load() && !fast.Hijacked() {
		fast.SetConnectionClose()
	}
	x.finish()
}

// abort closes the connection after a handler panics, so that the client does
// not wait for a response.
func (s *Server) abort(c *Conn, p any) {
	if err, ok := p.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
		s.log.Error("handler panicked", "error", fmt.Sprint(p), "stack", Stack())
	}
	_ = c.Close() // no response will be sent, so the error does not matter
}

// Refuser responds to requests that are malformed or arrive too slowly.
type Refuser interface {
	Refuse(w http.ResponseWriter, r *http.Request, status int)
}

// refuse responds to an unreadable request. Like net/http, it sends nothing if
// the headers time out, since the peer may not speak HTTP.
func (s *Server) refuse(fast *fasthttp.RequestCtx, err error) {
	c, _ := fast.Conn().(*Conn)
	var small *fasthttp.ErrSmallBuffer
	var late net.Error
	status := http.StatusBadRequest
	switch {
	case errors.As(err, &small):
		status = http.StatusRequestHeaderFieldsTooLarge
	case errors.As(err, &late) && late.Timeout():
		// Respond only if the body timed out. fasthttp wraps errors from reading the headers, so an unwrapped
		// *net.OpError comes from reading the body.
		if _, body := err.(*net.OpError); !body || !c.receivedData { //nolint:errorlint // must not match a wrapped error
			_ = c.Close() // no response will be sent, so the error does not matter
			return
		}
		status = http.StatusRequestTimeout
	}
	x, _ := s.exchanges.Get().(*exchange)
	defer s.exchanges.Put(x)
	x.blank(fast, c, s.base)
	s.answerRefusal(x, status)
	x.finish()
}

func (s *Server) answerRefusal(x *exchange, status int) {
	x.answer.Set("Connection", "close")
	if h, ok := s.handler.(Refuser); ok {
		h.Refuse(x, &x.request, status)
		return
	}
	x.WriteHeader(status)
}

// debugLog logs client protocol errors at debug level.
type debugLog struct{ log *slog.Logger }

// Printf implements [fasthttp.Logger].
func (l debugLog) Printf(format string, args ...any) { l.log.Debug(fmt.Sprintf(format, args...)) }
