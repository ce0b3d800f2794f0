package httpapi

import (
	"bytes"
	"cmp"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"likectl/pkg/likes"
)

// input says where a route reads its parameters.
type input uint8

const (
	noBody input = iota
	jsonBody
	// bodyOrQuery accepts a JSON body or a query string. DELETE needs it, because many gateways and clients drop the body.
	bodyOrQuery
	// beacon is like bodyOrQuery, but also accepts a form, or JSON sent as text/plain. A browser's navigator.sendBeacon
	// can send these bodies from any web page, without a CORS preflight. Use beacon only for routes that need no token.
	// Otherwise, behind a gateway that turns cookies into tokens, any page could forge requests in its visitor's name.
	beacon
)

// readInput stores a request's parameters in c.in as JSON, however they were sent.
func (c *call) readInput(in input) error {
	query := c.r.URL.RawQuery
	if in == jsonBody && query != "" {
		return likes.Errorf(likes.ErrInvalid, "query: not read on this route, send everything in the body")
	}
	if in == jsonBody || c.r.ContentLength != 0 {
		if err := checkMedia(c.r.Header, in == beacon); err != nil {
			return err
		}
	}
	if err := c.readBody(c.api.cfg.Limits.MaxBody); err != nil || in == jsonBody {
		return err
	}
	switch body := bytes.TrimSpace(c.in); {
	case query != "" && len(body) > 0 && string(body) != "{}":
		return likes.Errorf(likes.ErrInvalid, "query: not allowed beside a body, send one of the two")
	case query != "":
		return c.fromForm(query)
	case len(body) == 0 && in == bodyOrQuery:
		return likes.Errorf(likes.ErrInvalid, "body: missing; if a gateway drops the body of DELETE, send its members in the query string")
	case in == beacon && len(body) > 0 && body[0] != '{' && strings.HasPrefix(c.r.Header.Get("Content-Type"), formType):
		return c.fromForm(string(body))
	}
	return nil
}

// maxFormPairs is the maximum number of name=value pairs in a form. No route has that many parameters.
const maxFormPairs = 16

// fromForm rewrites name=value pairs as a JSON object, so that the JSON decoder can validate forms too.
func (c *call) fromForm(form string) error {
	pairs := strings.FieldsFunc(form, func(r rune) bool { return r == '&' })
	if len(pairs) > maxFormPairs {
		return likes.Errorf(likes.ErrInvalid, "query: more than %d parameters", maxFormPairs)
	}
	b := c.in[:0]
	b = append(b, '{')
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		name, badName := url.QueryUnescape(name)
		value, badValue := url.QueryUnescape(value)
		if err := cmp.Or(badName, badValue); err != nil {
			return likes.Errorf(likes.ErrInvalid, "query: %w", err)
		}
		if name == "type" { // GET routes accept this alias too
			name = "item_type"
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(append(appendString(b, name), ':'), value)
	}
	b = append(b, '}')
	c.in = b
	return nil
}

const formType = "application/x-www-form-urlencoded"

// checkMedia accepts UTF-8 JSON, a missing Content-Type, and sendBeacon's types on routes that allow them.
func checkMedia(h http.Header, beacon bool) error {
	if e := h["Content-Encoding"]; len(e) > 0 && !strings.EqualFold(e[0], "identity") {
		return &problemError{kind: errMedia, detail: "content-encoding is not supported: send the body uncompressed"}
	}
	values := h["Content-Type"]
	if len(values) == 0 || len(values) == 1 && values[0] == "application/json" {
		return nil
	}
	if len(values) == 1 {
		media, params, err := mime.ParseMediaType(values[0])
		charset := params["charset"]
		known := media == "application/json" || beacon && (media == "text/plain" || media == formType)
		if err == nil && known && (charset == "" || strings.EqualFold(charset, "utf-8")) {
			return nil
		}
	}
	return errMedia
}
