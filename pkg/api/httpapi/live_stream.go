package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpserver"
	"likectl/pkg/likes"
)

// stream answers /v1/stream with server-sent events.
func (a *API) stream(_ context.Context, c *call) error {
	body, err := a.countsInput(c, false)
	if err != nil || c.r.Method == http.MethodHead {
		return err
	}
	h := c.w.Header()
	return c.watch(body, func() { //nolint:contextcheck // a stream outlives its request
		h["Content-Type"] = []string{"text/event-stream"}
		h["Connection"] = closing
		h["X-Accel-Buffering"] = []string{"no"}
	}, func(ctx context.Context, f *feed, out *wire) {
		out.WriteHeader(http.StatusOK)
		go func() { // the client sends nothing, so Read returns only when it disconnects
			_, _ = out.Read(make([]byte, 1))
			f.end()
		}()
		err := f.run(ctx, nil, func(message []byte) error {
			_, err := out.Write(slices.Concat([]byte("data: "), message, []byte("\n\n")))
			return err
		})
		if last := finalMessage(err); last != nil {
			_, _ = out.Write(slices.Concat([]byte("event: end\ndata: "), last, []byte("\n\n"))) // the stream ends anyway
		}
	})
}

// finalMessage returns a final error message, if the stream ends for a reason that the client can fix.
func finalMessage(err error) []byte {
	if row := find(err); row.status < http.StatusInternalServerError || errors.Is(err, likes.ErrOverloaded) {
		return appendJSON(nil, entryErrorOf(err))
	}
	return nil
}

// Browsers cannot set headers on a WebSocket, so a page sends its token as a subprotocol. It offers two subprotocols:
// "likectl", and "bearer." followed by the token.
const protocol, tokenProtocol = "likectl", "bearer."

// bearer returns the request's token.
func (c *call) bearer() (string, error) {
	token, err := auth.Bearer(c.r.Header["Authorization"])
	if errors.Is(err, auth.ErrNoToken) && c.route == "GET /v1/ws" {
		for offer := range strings.SplitSeq(strings.Join(c.r.Header["Sec-Websocket-Protocol"], ","), ",") {
			if token, ok := strings.CutPrefix(strings.TrimSpace(offer), tokenProtocol); ok {
				return token, nil
			}
		}
	}
	return token, err
}

// webSocket handles GET /v1/ws. Each message from the client replaces the set of watched items.
func (a *API) webSocket(ctx context.Context, c *call) (err error) {
	var body params
	if c.r.URL.RawQuery != "" {
		if body, err = a.countsInput(c, false); err != nil {
			return err
		}
	}
	if !strings.EqualFold(c.r.Header.Get("Upgrade"), "websocket") {
		return likes.Errorf(likes.ErrInvalid, "header Upgrade: want websocket; GET /v1/stream works without one")
	}
	if err := c.checkOrigin(); err != nil {
		return err
	}

	// Copy the request and the caller, because c is reused while the stream runs.
	request := c.r.Clone(context.WithoutCancel(ctx))
	caller := c.caller
	// checkOrigin has already verified the origin.
	options := &websocket.AcceptOptions{Subprotocols: []string{protocol}, InsecureSkipVerify: true}
	//nolint:contextcheck // a stream outlives its request
	return c.watch(body, func() { c.status = http.StatusSwitchingProtocols }, func(ctx context.Context, f *feed, out *wire) {
		socket, err := websocket.Accept(out, request, options)
		if err != nil {
			return // Accept has already responded
		}
		defer func() { _ = socket.CloseNow() }() // the client may be gone
		socket.SetReadLimit(a.cfg.Limits.MaxBody)

		running, stop := context.WithCancelCause(ctx)
		changes := make(chan interest)
		go func() { stop(a.readInterests(ctx, socket, caller, changes)) }()
		send := func(message []byte) error { return socket.Write(ctx, websocket.MessageText, message) }
		err = f.run(running, changes, send)
		if running.Err() != nil {
			err = context.Cause(running)
		}

		if last := finalMessage(err); last != nil && send(last) == nil {
			_ = socket.Close(websocket.StatusPolicyViolation, find(err).code) // the stream ends anyway
		}
	})
}

// Each socket may buffer smallMessage bytes. Only maxLargeMessages sockets at a time may
// buffer more, which bounds the memory that unfinished messages hold.
const smallMessage, maxLargeMessages = 16 << 10, 16

// readMessage waits for the next message. Once the message starts to arrive, it must be complete within [Live.WriteTimeout].
func (a *API) readMessage(ctx context.Context, socket *websocket.Conn) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, r, err := socket.Reader(ctx)
	if err != nil {
		return nil, err
	}
	deadline := time.AfterFunc(a.cfg.Live.WriteTimeout, cancel)
	defer deadline.Stop()
	start, err := io.ReadAll(io.LimitReader(r, smallMessage+1))
	if err != nil || len(start) <= smallMessage {
		return start, err
	}
	select {
	case a.hub.largeMessages <- struct{}{}:
		defer func() { <-a.hub.largeMessages }()
		return io.ReadAll(io.MultiReader(bytes.NewReader(start), r))
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (a *API) readInterests(ctx context.Context, socket *websocket.Conn, caller auth.Identity, changes chan<- interest) error {
	for {
		message, err := a.readMessage(ctx, socket)
		if err != nil {
			return err
		}
		c := &call{api: a, json: new(decoder), in: message, names: names{text: a.cfg.IDs.Text}}
		c.identify(caller)
		body, err := c.decoder().params(countsShape)
		if err != nil {
			return err
		}
		want, err := c.interest(body)
		if err != nil {
			return err
		}
		select {
		case changes <- want:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// watch starts a stream. It registers the stream with the hub, calls accepted to prepare the response, and hijacks the
// connection. It then runs serve in another goroutine. Because the request handler returns, an open stream does not
// count as a request in flight, and does not block a migration.
func (c *call) watch(body params, accepted func(), serve func(context.Context, *feed, *wire)) error {
	want, err := c.interest(body)
	if err != nil {
		return err
	}
	client := streamClient{caller: c.caller}
	if c.caller == (auth.Identity{}) {
		client.address = addrKey(c.client())
	}
	ctx, w, err := c.api.hub.join(client, want)
	if err != nil {
		return err
	}

	accepted()
	f := &feed{api: c.api, watcher: w}
	f.token, _ = c.bearer()
	out := &wire{header: c.w.Header().Clone(), timeout: c.api.cfg.Live.WriteTimeout}
	out.header["X-Request-Id"] = []string{c.id}
	out.header["Cache-Control"] = private
	out.header["X-Content-Type-Options"] = noSniff

	// If the connection fails before the hijack, the server never runs the callback below. This timer then ends the stream.
	abandoned := time.AfterFunc(time.Minute, w.end)
	err = httpserver.TakeOver(c.w, func(conn net.Conn) {
		abandoned.Stop()
		defer w.end()
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // unblocks any read or write
		out.Conn = conn
		serve(ctx, f, out)
	})
	c.detached = err == nil
	if err != nil {
		w.end()
	}
	return err
}

// wire adapts a hijacked connection to [http.ResponseWriter].
type wire struct {
	net.Conn
	header  http.Header
	timeout time.Duration
}

// Header implements [http.ResponseWriter].
func (w *wire) Header() http.Header { return w.header }

// WriteHeader implements [http.ResponseWriter].
func (w *wire) WriteHeader(status int) {
	var b strings.Builder
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = w.header.Write(&b)
	_, _ = w.Write([]byte(b.String() + "\r\n")) // if this fails, the next write reports the error
}

// Write sends b, and fails if the client does not read it in time.
func (w *wire) Write(b []byte) (int, error) {
	if err := w.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}

// Hijack implements [http.Hijacker].
func (w *wire) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	const size = 512 // most messages are shorter
	return w, bufio.NewReadWriter(bufio.NewReaderSize(w, size), bufio.NewWriterSize(w, size)), nil
}
