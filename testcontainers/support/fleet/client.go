package fleet

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
)

// Client sends plain HTTP requests. The zero value is anonymous, and closes each connection after its request.
type Client struct {
	Token string
	// HTTP, if set, sends the requests and keeps its connections alive.
	HTTP *http.Client
	// NoResend keeps net/http from sending a body again when it finds a kept connection closed.
	NoResend bool
}

// Response is an HTTP response that has been read.
type Response struct {
	// Status is 0 if no response arrived.
	Status int
	// StatusLine is, for example, "200 OK".
	StatusLine string
	Header     http.Header
	Body       string
	// Close is set if the connection ends with this response.
	Close bool
}

// Stale reports whether the response is marked as stale.
func (r Response) Stale() bool { return r.Header.Get("X-Stale-Data") != "" }

// Version returns a write's version token.
func (r Response) Version() string { return r.Header.Get("Like-Version") }

// Send sends one request. The body is JSON or empty, and headers are pairs of a name and a value.
// It returns an error only if no whole response arrives.
func (c Client) Send(ctx context.Context, method, url, body string, headers ...string) (Response, error) {
	request, err := c.newRequest(ctx, method, url, body, headers)
	if err != nil {
		return Response{}, err
	}
	got, err := cmp.Or(c.HTTP, http.DefaultClient).Do(request)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)
	return Response{Status: got.StatusCode, StatusLine: got.Status, Header: got.Header, Body: string(text), Close: got.Close}, err
}

func (c Client) newRequest(ctx context.Context, method, url, body string, headers []string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Close = c.HTTP == nil
	if c.NoResend {
		request.GetBody = nil
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host) // net/http ignores the header
	return request, nil
}

// Get sends an anonymous GET.
func Get(ctx context.Context, url string) (Response, error) {
	return Client{}.Send(ctx, http.MethodGet, url, "")
}

// Metric returns one sample from a server's /metrics. The name includes the labels, as they are printed.
func Metric(ctx context.Context, baseURL, name string) (float64, error) {
	metrics, err := Get(ctx, baseURL+"/metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(metrics.Body) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("%s/metrics has no %s", baseURL, name)
}

// GoClient returns likectl's own Go client, which is closed when the test ends.
func GoClient(tb testing.TB, baseURL, token string) *client.Client {
	tb.Helper()
	api, err := client.Open(tb.Context(), client.Default(baseURL, client.Static(token)))
	require.NoError(tb, err)
	tb.Cleanup(api.Close)
	return api
}
