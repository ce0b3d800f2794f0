package httpserver

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
)

// exchange adapts a fasthttp request to a net/http handler. Exchanges are pooled. fasthttp reuses its
// buffers, but a handler may keep strings from the request. The exchange therefore copies the method,
// URI and headers, in a single allocation.
type exchange struct {
	fast *fasthttp.RequestCtx
	conn *Conn

	request http.Request
	url     url.URL
	header  http.Header // the request headers
	fields  []field
	values  []string // backing array for the header's values
	text    []byte
	body    body

	answer http.Header
	status int
}

// maxSkipped is the size of the largest unread body that fasthttp discards, in bytes. If the body is larger, fasthttp
// closes the connection.
const maxSkipped = 256 << 10

// field is a request header's name, and the offset in exchange.text at which the header's value ends.
type field struct {
	name string
	end  int
}

var _ http.ResponseWriter = (*exchange)(nil)

func newExchange() *exchange {
	return &exchange{header: make(http.Header, 16), answer: make(http.Header, 16)}
}

// blank resets the exchange to an empty GET request. This is enough for responding to an unreadable request.
func (x *exchange) blank(fast *fasthttp.RequestCtx, c *Conn, base *http.Request) {
	clear(x.header)
	clear(x.answer)
	x.fast, x.conn, x.status = fast, c, 0
	x.url = url.URL{Path: "/"}
	x.body = body{}
	x.request = *base
	x.request.Method, x.request.URL, x.request.Header, x.request.RemoteAddr = http.MethodGet, &x.url, x.header, c.remote
	x.request.Body = http.NoBody
	c.unread.Store(true)
}

// begin initializes the exchange. It fails if the request target is invalid.
func (x *exchange) begin(fast *fasthttp.RequestCtx, c *Conn, base *http.Request, bodyTime time.Duration) error {
	x.blank(fast, c, base)
	c.unread.Store(false)
	h, r := &fast.Request.Header, &x.request

	// Copy the method, the target, the host and all header values into one string.
	text := x.text[:0]
	text = append(text, h.Method()...)
	methodEnd := len(text)
	text = append(text, h.RequestURI()...)
	targetEnd := len(text)
	text = append(text, h.Host()...)
	hostEnd := len(text)
	x.fields = x.fields[:0]
	for name, value := range h.All() {
		if string(name) != "Host" { // net/http keeps it in Request.Host
			text = append(text, value...)
			x.fields = append(x.fields, field{name: canonical(name), end: len(text)})
		}
	}
	x.text = text
	all := string(text)

	// Fill the request with slices of that string.
	x.values = x.values[:0]
	start := hostEnd
	for _, f := range x.fields {
		x.values = append(x.values, all[start:f.end])
		start = f.end
		if n := len(x.values); len(x.header[f.name]) == 0 {
			x.header[f.name] = x.values[n-1 : n : n]
		} else {
			x.header[f.name] = append(x.header[f.name], x.values[n-1])
		}
	}
	r.Method = all[:methodEnd]
	r.RequestURI = all[methodEnd:targetEnd]
	r.Host = all[targetEnd:hostEnd]
	r.Proto, r.ProtoMajor, r.ProtoMinor = "HTTP/1.1", 1, 1
	if !h.IsHTTP11() {
		r.Proto, r.ProtoMinor = "HTTP/1.0", 0
	}

	if stream := fast.RequestBodyStream(); stream != nil {
		x.body = body{stream: stream, conn: c, time: bodyTime}
		r.Body = &x.body
		r.ContentLength = int64(max(-1, h.ContentLength()))
	}
	return x.target(r.RequestURI)
}

// target parses the request URI into x.url.
func (x *exchange) target(text string) error {
	if strings.HasPrefix(text, "/") && !strings.Contains(text, "%") {
		var found bool
		x.url.Path, x.url.RawQuery, found = strings.Cut(text, "?")
		x.url.ForceQuery = found && x.url.RawQuery == ""
		return nil
	}
	u, err := url.ParseRequestURI(text)
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}
	x.url = *u
	return nil
}

// finish copies the status and headers of the response to fasthttp.
func (x *exchange) finish() {
	to := &x.fast.Response
	if x.status != 0 {
		to.SetStatusCode(x.status)
	}
	for name, values := range x.answer {
		switch {
		case name == "Content-Length": // fasthttp computes it
		case name == "Connection" && values[0] == "close":
			x.fast.SetConnectionClose()
		default:
			for _, v := range values {
				to.Header.Add(name, v)
			}
		}
	}
	if x.body.stream != nil && !x.body.ended && (to.ConnectionClose() || x.request.ContentLength < 0 || x.request.ContentLength > maxSkipped) {
		x.conn.unread.Store(true)
	}
	x.fast, x.conn, x.body = nil, nil, body{}
}

// Header implements [http.ResponseWriter].
func (x *exchange) Header() http.Header { return x.answer }

// WriteHeader implements [http.ResponseWriter].
func (x *exchange) WriteHeader(status int) {
	if x.status == 0 {
		x.status = status
	}
}

// Write implements [http.ResponseWriter].
func (x *exchange) Write(b []byte) (int, error) {
	x.fast.Response.AppendBody(b)
	return len(b), nil
}

// body is a streamed request body. Most of it may not have arrived yet.
type body struct {
	stream io.Reader
	conn   *Conn
	time   time.Duration // timeout for reading the body; the first Read starts it and sets this field to 0
	ended  bool
}

var _ io.ReadCloser = (*body)(nil)

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if b.time > 0 {
		b.conn.bodyTime, b.time = b.time, 0
	}
	n, err := b.stream.Read(p)
	if err != nil {
		b.conn.bodyTime = 0
		b.ended = err == io.EOF
	}
	return n, err
}

// Close implements [io.Closer].
func (b *body) Close() error { return nil }

// canonical converts a header name, which fasthttp has already canonicalized,
// to a string. Common names need no allocation.
func canonical(name []byte) string {
	switch string(name) {
	case "Accept":
		return "Accept"
	case "Accept-Encoding":
		return "Accept-Encoding"
	case "Authorization":
		return "Authorization"
	case "Connection":
		return "Connection"
	case "Content-Length":
		return "Content-Length"
	case "Content-Type":
		return "Content-Type"
	case "Like-Min-Version":
		return "Like-Min-Version"
	case "Traceparent":
		return "Traceparent"
	case "User-Agent":
		return "User-Agent"
	case "X-Forwarded-For":
		return "X-Forwarded-For"
	case "X-Request-Id":
		return "X-Request-Id"
	default:
		return string(name)
	}
}

// ConnOf returns the connection of a request to a [Server], or nil for a request to another server.
func ConnOf(w http.ResponseWriter) *Conn {
	if x, ok := w.(*exchange); ok {
		return x.conn
	}
	return nil
}
