package likectl

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// fields are the parameters of a request. Empty strings and zeros are left out.
type fields map[string]any

func (f fields) with(item Item) fields {
	f["item_type"], f["item_id"] = item.Type, item.ID
	return f
}

// call sends a request as the service, and decodes the response unless into is nil.
func (c *Client) call(ctx context.Context, method, route string, f fields, into any) error {
	return send(ctx, c.service, method, route, f, into)
}

// read sends a request for a viewer.
func (c *Client) read(ctx context.Context, viewer, method, route string, f fields, into any) error {
	f["user_id"] = viewer
	return send(ctx, c.via(viewer), method, route, f, into)
}

// getIncluding sends a GET as the service, with version tokens; see [readIncluding].
func (c *Client) getIncluding(ctx context.Context, tokens []string, route string, f fields, into any) error {
	_, err := readIncluding(ctx, c.service, tokens, func(ctx context.Context, via *client.Client) error {
		return send(ctx, via, http.MethodGet, route, f, into)
	})
	return err
}

// via returns the client for a viewer. For a signed-out visitor it sends no token, because a service sees private items.
func (c *Client) via(viewer string) *client.Client {
	if viewer == "" {
		return c.public
	}
	return c.service
}

func send(ctx context.Context, via *client.Client, method, route string, f fields, into any) error {
	path, body, err := f.encode(method, route)
	if err != nil {
		return err
	}
	if into == nil {
		into = &struct{}{}
	}
	if route == "reactions" {
		return classify(via.LenientReactions(ctx, body, into))
	}
	return classify(via.Do(ctx, method, path, body, into))
}

// encode returns the path and the body of a request.
func (f fields) encode(method, route string) (path string, body any, err error) {
	if err := f.clean(); err != nil {
		return "", nil, err
	}
	if method == http.MethodPost || method == http.MethodPut {
		return "/v1/" + route, f, nil
	}
	query := url.Values{} // some gateways drop the body of DELETE
	for name, value := range f {
		if list, ok := value.([]string); ok {
			query[name] = list
		} else {
			query.Set(name, fmt.Sprint(value))
		}
	}
	return "/v1/" + route + "?" + query.Encode(), nil, nil
}

// clean removes the empty fields. It refuses invalid UTF-8, because in JSON different ids would become the same one.
func (f fields) clean() error {
	maps.DeleteFunc(f, func(_ string, value any) bool { return value == "" || value == 0 })
	for name, value := range f {
		if text, _ := value.(string); !utf8.ValidString(text) {
			return likes.Errorf(ErrInvalid, "%s is not valid UTF-8; nothing was sent", name)
		}
	}
	return nil
}

// userRoute returns the route of a user. It also escapes dots, because "." and ".." are valid ids.
func userRoute(user string) string {
	return "users/" + strings.ReplaceAll(url.PathEscape(user), ".", "%2E")
}
