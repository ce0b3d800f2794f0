package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Config holds the server's address and the caller's credentials.
type Config struct {
	// URL is the API's base URL, such as http://127.0.0.1:8080. It may include a gateway's path prefix.
	URL string
	// Token returns the bearer token. It is called before each request, so tokens may be
	// short-lived. If Token is nil, the client can only fetch counts and send view events.
	Token func(context.Context) (string, error)
	// User is the token's user; calls for other users return ErrInvalid. Use 0 with a service token, which may act for
	// any user.
	User likes.UserID
	// HTTP is the client that sends the requests. If HTTP is nil, Open creates one for reads and one for
	// writes, so that waiting writes delay no read. In either case, redirects are not followed.
	HTTP *http.Client
	// MaxConns limits the connections of each. Further calls wait for a free one.
	MaxConns int
	// Timeout bounds each request, in addition to the context's deadline. It should be at least the server's
	// http.request_timeout.
	Timeout time.Duration
	// WriteWait is how much longer a write may take. It should exceed the server's http.max_write_wait.
	WriteWait time.Duration
}

// Default returns a configuration for a service token, with 64 connections and a timeout of 10 s, or 30 s for a write.
func Default(baseURL string, token func(context.Context) (string, error)) Config {
	return Config{URL: baseURL, Token: token, MaxConns: 64, Timeout: 10 * time.Second, WriteWait: 20 * time.Second}
}

// Static returns a function for Config.Token that always returns the given token.
func Static(token string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return token, nil }
}

// Client calls one server, as a user or as a service. It is safe for concurrent
// use.
type Client struct {
	cfg      Config
	base     string
	reads    *http.Client
	writes   *http.Client
	contract likes.Contract
	types    likes.ItemTypes
	text     ids.Text
	counters map[string]likes.Counter
	names    Names // nil with integer ids
	latest   bool
	// after holds the version tokens from [Client.After]. Each write sends them, so that the server
	// orders it after those versions.
	after []string
	// including holds the version tokens from [Client.Including].
	including []string
}

var _ likes.Service = (*Client)(nil)

// description holds the parts of /openapi.json that the client uses.
type description struct {
	Contract  *likes.Contract           `json:"x-likectl-contract"`
	ItemTypes map[string]likes.ItemType `json:"x-likectl-item-types"`
	IDs       ids.Text                  `json:"x-likectl-ids"`
	Counters  map[string]likes.Counter  `json:"x-likectl-counters"`
}

// Open returns a client for the server at cfg.URL. It fetches the server's item types and its guarantees
// ([likes.Contract]). It returns ErrInvalid for a bad configuration, and ErrUnavailable if the server is unreachable or
// is not a compatible likectl.
func Open(ctx context.Context, cfg Config) (*Client, error) {
	c, err := NewUntyped(cfg)
	if err != nil {
		return nil, err
	}
	if err := c.describe(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// NewUntyped returns a client without asking the server. It knows no item types, so it serves only [Client.Do] and its variants.
func NewUntyped(cfg Config) (*Client, error) {
	base, err := baseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	switch {
	case cfg.User < 0:
		return nil, errCaller(cfg.User)
	case cfg.MaxConns < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "max connections %d, want at least 1", cfg.MaxConns)
	case cfg.Timeout <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "timeout %v, want more than 0", cfg.Timeout)
	}
	return &Client{cfg: cfg, base: base, reads: newHTTP(cfg), writes: newHTTP(cfg)}, nil
}

func (c *Client) describe(ctx context.Context) (err error) {
	var d description
	if _, err := c.call(ctx, request{method: http.MethodGet, path: "/openapi.json", public: true}, &d); err != nil {
		return err
	}
	if c.types, err = likes.NewItemTypes(d.ItemTypes); err != nil || len(d.ItemTypes) == 0 || d.Contract == nil || d.Contract.Ack == 0 {
		return likes.Errorf(likes.ErrUnavailable, "%s/openapi.json does not describe a likectl that this client knows: it needs x-likectl-contract and x-likectl-item-types", c.base)
	}
	c.contract, c.text, c.counters = *d.Contract, d.IDs, d.Counters
	return nil
}

// baseURL returns the URL that paths are appended to.
func baseURL(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return "", likes.Errorf(likes.ErrInvalid, "%q is not the address of an API: want one like http://127.0.0.1:8080", usageerr.Redact(text))
	}
	return strings.TrimRight(u.Scheme+"://"+u.Host+u.EscapedPath(), "/"), nil
}

func newHTTP(cfg Config) *http.Client {
	client := http.Client{}
	if cfg.HTTP != nil {
		client = *cfg.HTTP
	} else {
		client.Transport = &http.Transport{
			Proxy:           http.ProxyFromEnvironment,
			MaxConnsPerHost: cfg.MaxConns, MaxIdleConns: cfg.MaxConns, MaxIdleConnsPerHost: cfg.MaxConns,
			// This is shorter than the server's http.idle_timeout, so that a request rarely uses a
			// connection that the server is closing.
			IdleConnTimeout:   30 * time.Second,
			ForceAttemptHTTP2: true,
		}
	}
	// The API never redirects, and following a redirect could leak the token.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client
}

// Close closes the idle connections. The client remains usable, and opens new connections when needed.
func (c *Client) Close() {
	c.reads.CloseIdleConnections()
	c.writes.CloseIdleConnections()
}

// Contract implements [likes.Service]. It returns the contract fetched by
// [Open].
func (c *Client) Contract() likes.Contract { return c.contract }

// ItemTypes returns the server's item types, as fetched by [Open].
func (c *Client) ItemTypes() likes.ItemTypes { return c.types }

// After returns a client whose writes are ordered after the given versions. It shares
// c's connections. Use it to continue a session that began elsewhere, such as in another
// region. After accepts at most 16 versions, which must all come from this service.
func (c *Client) After(seen ...likes.Version) (*Client, error) {
	later := *c
	later.after = nil
	for _, v := range seen {
		token, err := tokenOf(v)
		if err != nil {
			return nil, err
		}
		if token != "" {
			later.after = append(later.after, token)
		}
	}
	if n := len(later.after); n > maxTokens {
		return nil, likes.Errorf(likes.ErrInvalid, "%d versions to write after, want at most %d", n, maxTokens)
	}
	return &later, nil
}

// As returns a client that acts for another user, or for a service if the user is
// 0. It shares c's connections, so a gateway can call As for every request.
func (c *Client) As(user likes.UserID, token func(context.Context) (string, error)) (*Client, error) {
	if user < 0 {
		return nil, errCaller(user)
	}
	other := *c
	other.cfg.User, other.cfg.Token, other.after = user, token, nil
	return &other, nil
}

func errCaller(user likes.UserID) error {
	return likes.Errorf(likes.ErrInvalid, "user %d, want 0 for a service's token or the id of the token's user", user)
}
