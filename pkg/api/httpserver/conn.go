package httpserver

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
)

// listener limits the number of open connections. At the limit, a new one replaces an idle one, so that the connections
// that a burst leaves behind shut out no read. If all are busy, it is closed. If it stayed in the kernel's backlog, its
// client would hang until some other client disconnected.
type listener struct {
	net.Listener
	limit   int
	closed  sync.Once
	closing atomic.Bool
	added   time.Time // when Accept last returned a connection

	mu   sync.Mutex
	open map[*Conn]struct{}
}

func newListener(l net.Listener, limit int) *listener {
	return &listener{Listener: l, limit: limit, open: make(map[*Conn]struct{})}
}

// Accept returns the next connection that is within the limit.
func (l *listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := l.addSoon(raw); c != nil {
			l.added = time.Now()
			return c, nil
		}
		_ = raw.Close() // nothing was read or written
	}
}

// addSoon makes room for a connection. In a flood, the open ones need a moment to be answered, so it waits while others
// have just found room.
func (l *listener) addSoon(raw net.Conn) *Conn {
	const patience = 500 * time.Millisecond
	for {
		if c := l.add(raw); c != nil {
			return c
		}
		if l.closeIdle() {
			continue
		}
		if time.Since(l.added) > patience {
			return nil
		}
		<-time.After(time.Millisecond)
	}
}

// closeIdle closes one connection that is between two requests, and reports whether there was one.
func (l *listener) closeIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.open {
		if c.idle.Load() {
			_ = c.Conn.Close() // nothing is unsent
			delete(l.open, c)
			return true
		}
	}
	return false
}

// noteIdle follows whether a connection is between two requests.
func noteIdle(conn net.Conn, state fasthttp.ConnState) {
	if c, ok := conn.(*Conn); ok {
		c.idle.Store(state == fasthttp.StateIdle)
	}
}

func (l *listener) add(raw net.Conn) *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= l.limit {
		return nil
	}
	c := &Conn{Conn: raw, from: l, remote: raw.RemoteAddr().String()}
	l.open[c] = struct{}{}
	return c
}

// Close stops listening. Further calls do nothing.
func (l *listener) Close() (err error) {
	l.closed.Do(func() {
		l.closing.Store(true)
		err = l.Listener.Close()
	})
	return err
}

// closeAll closes all open connections.
func (l *listener) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.open {
		_ = c.Conn.Close() // the goroutine that serves c removes it from l.open
	}
}

// Conn is an accepted connection. Only the goroutine that serves it may change its fields. The exceptions are
// Conn.unread, Conn.idle and Conn.once.
type Conn struct {
	net.Conn
	from   *listener
	remote string // the client's address

	receivedData bool // at least one byte was received
	// bodyTime, if positive, is the timeout for the reads that follow.
	bodyTime time.Duration

	// unread means that the client may still be sending a body that will not be
	// read.
	unread atomic.Bool
	idle   atomic.Bool
	once   sync.Once
}

// Read implements [io.Reader]. It starts the body timeout when it first waits for body bytes.
func (c *Conn) Read(b []byte) (int, error) {
	if c.bodyTime > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.bodyTime)); err != nil {
			return 0, err
		}
		c.bodyTime = 0
	}
	n, err := c.Conn.Read(b)
	c.receivedData = c.receivedData || n > 0
	return n, err
}

const (
	// lingerTime gives a client that is still sending time to read the response, like net/http's rstAvoidanceDelay.
	lingerTime = 500 * time.Millisecond
	// lingerBytes limits the input that is discarded during lingerTime.
	lingerBytes = 256 << 10
)

// Close closes the connection, which then no longer counts against the listener's limit.
//
// Closing a socket with unread input causes a TCP reset, which can make the client lose the response, such as a 413 or
// 408. So if the client may still be sending, Close first discards input for a short time, except during shutdown.
func (c *Conn) Close() error {
	c.once.Do(func() {
		if c.unread.Load() && !c.from.closing.Load() && c.CloseWrite() == nil && c.SetReadDeadline(time.Now().Add(lingerTime)) == nil {
			_, _ = io.CopyN(io.Discard, c.Conn, lingerBytes) // ends at EOF, the deadline or the byte limit
		}
		c.from.mu.Lock()
		defer c.from.mu.Unlock()
		delete(c.from.open, c)
	})
	return c.Conn.Close()
}

// CloseWrite shuts down the sending side.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
