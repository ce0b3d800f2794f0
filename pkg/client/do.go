package client

import (
	"context"
	"net/http"
	"strings"
)

// Do calls any route of the API. The path may have a query. A body that is not nil is sent as JSON, and the response is
// decoded into the last argument.
func (c *Client) Do(ctx context.Context, method, path string, body, into any) error {
	_, err := c.call(ctx, c.anyRequest(method, path, body), into)
	return err
}

// DoVersioned is like [Client.Do] for a like or an unlike. It returns the write's version tokens, for [Client.Including].
func (c *Client) DoVersioned(ctx context.Context, method, path string, body, into any) (tokens []string, err error) {
	header, err := c.call(ctx, c.anyRequest(method, path, body), into)
	list := header.Get("Like-Cleared-Versions") + "," + header.Get("Like-Version")
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }), err
}

// LenientReactions is like [Client.Do] for POST /v1/reactions. During an outage, the response keeps the counts of items
// whose own reactions are unknown, and names them in mine_unknown.
func (c *Client) LenientReactions(ctx context.Context, body, into any) error {
	q := c.anyRequest(http.MethodPost, "/v1/reactions", body)
	q.lenient = true
	_, err := c.call(ctx, q, into)
	return err
}

// Including returns a client whose Do and LenientReactions send up to 16 version tokens, so that a read includes those
// writes. It shares c's connections.
func (c *Client) Including(tokens []string) *Client {
	other := *c
	other.including = tokens
	return &other
}

func (c *Client) anyRequest(method, path string, body any) request {
	read := method == http.MethodGet || path == "/v1/reactions" || path == "/v1/counts" || path == "/v1/has_liked"
	return request{method: method, path: path, body: body, write: !read, header: "Like-Min-Version", tokens: c.including}
}
