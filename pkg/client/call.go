package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"

	"likectl/pkg/likes"
)

// maxAnswer is the maximum size of a response, in bytes. It is ten times the size
// of the largest valid response, which is a batch of likes.MaxApply failed entries.
const maxAnswer = 4 << 20

// request is one request to the API.
type request struct {
	method, path string
	// body is encoded as JSON, unless it is nil.
	body any
	// header is the name of the HTTP header that carries the version tokens.
	header string
	tokens []string
	// write is set if the request can change data.
	write bool
	// public is set if the request is sent without a bearer token.
	public bool
	// lenient is set if the caller can handle a response with unknown parts.
	lenient bool
}

func (q *request) String() string {
	path, _, _ := strings.Cut(q.path, "?")
	return q.method + " " + path
}

// unsent returns the error for a request that was never sent.
func (q *request) unsent(err error) error {
	return likes.Errorf(likes.ErrUnavailable, "%v: not sent, nothing was applied: %w", q, err)
}

// unclear returns the error for a request that was sent but got no response
// from likectl.
func (q *request) unclear(format string, args ...any) error {
	if !q.write {
		return likes.Errorf(likes.ErrUnavailable, "%v: %w", q, fmt.Errorf(format, args...))
	}
	return likes.Errorf(likes.ErrUncertain, "%v: it may have been applied, retrying is safe: %w", q, fmt.Errorf(format, args...))
}

// attempt tracks whether a request may have been sent. The request was certainly not sent if the
// transport asked for a connection and never got one. A custom RoundTripper may not call the httptrace
// hooks at all, and the request then counts as sent.
type attempt struct{ asked, got atomic.Bool }

func (a *attempt) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		GetConn: func(string) { a.asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { a.got.Store(true) },
	}
}

func (a *attempt) maybeSent() bool { return a.got.Load() || !a.asked.Load() }

// call sends a request once, decodes a successful response and returns its
// header.
func (c *Client) call(ctx context.Context, q request, into any) (http.Header, error) {
	if err := ctx.Err(); err != nil {
		return nil, q.unsent(err)
	}

	sender, timeout := c.reads, c.cfg.Timeout
	if q.write {
		sender, timeout = c.writes, timeout+c.cfg.WriteWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var a attempt
	r, err := c.newRequest(httptrace.WithClientTrace(ctx, a.trace()), &q)
	if err != nil {
		return nil, err
	}
	response, err := sender.Do(r)
	switch {
	case err != nil && a.maybeSent():
		return nil, q.unclear("no response: %w", err)
	case err != nil:
		return nil, q.unsent(err)
	}
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, q.unclear("the response was cut off after %d bytes: %w", len(body), err)
	case len(body) > maxAnswer:
		return nil, q.unclear("the response has more than %d bytes", maxAnswer)
	case response.StatusCode != http.StatusOK && response.StatusCode != http.StatusAccepted:
		return nil, refused(&q, response, body)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return nil, q.unclear("the response is not from likectl: %w", err)
	}
	return response.Header, nil
}

func (c *Client) newRequest(ctx context.Context, q *request) (*http.Request, error) {
	var in io.Reader
	if q.body != nil {
		text, err := json.Marshal(q.body)
		if err != nil {
			return nil, q.unsent(err)
		}
		in = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, q.method, c.base+q.path, in)
	if err != nil {
		return nil, q.unsent(err)
	}

	if in != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if q.lenient {
		r.Header.Set("Prefer", "handling=lenient")
	}
	if len(q.tokens) > 0 {
		r.Header.Set(q.header, strings.Join(q.tokens, ", "))
	}

	if q.public || c.cfg.Token == nil {
		return r, nil
	}
	token, err := c.cfg.Token(ctx)
	if err != nil {
		return nil, q.unsent(fmt.Errorf("get a token: %w", err))
	}
	for _, b := range []byte(token) {
		if b <= ' ' || b > '~' {
			return nil, likes.Errorf(likes.ErrInvalid, "%v: not sent: the token contains the invalid byte %#x", q, b)
		}
	}
	r.Header.Set("Authorization", "Bearer "+token)
	return r, nil
}

// fanOut is the maximum number of concurrent requests per call.
const fanOut = 8

// each calls do(i) for every i from 0 to n-1, and waits for the calls to finish. At
// most fanOut calls run concurrently.
func each(n int, do func(i int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(n, fanOut) {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}
