// Package metricsclient reads the metrics that a running server exports through package telemetry. It computes rates and
// latencies from the difference between two readings.
package metricsclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"likectl/pkg/likes"
)

const (
	// maxAnswer limits the response size. A server's metrics take about 100 KB.
	maxAnswer = 16 << 20
	// timeout bounds a scrape; a healthy one takes milliseconds.
	timeout = 10 * time.Second
)

// Reading is a snapshot of a server's metrics.
type Reading struct {
	at       time.Time
	families map[string]*dto.MetricFamily
}

// Gather reads the metrics of this process. It leaves out those whose collector fails.
func Gather(g prometheus.Gatherer) *Reading {
	families, _ := g.Gather()
	r := &Reading{at: time.Now(), families: make(map[string]*dto.MetricFamily, len(families))}
	for _, f := range families {
		r.families[f.GetName()] = f
	}
	return r
}

// Client reads one server's metrics. It is safe for concurrent use.
type Client struct {
	url  string
	http *http.Client
}

// NewClient returns a client for a server's admin listener. The base URL must not end with a slash. Close the
// client when done.
func NewClient(base string) *Client {
	return &Client{url: base + "/metrics", http: &http.Client{Transport: &http.Transport{Proxy: nil}, Timeout: timeout}}
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Read reads the metrics once. Its errors are ErrUnavailable.
func (c *Client) Read(ctx context.Context) (*Reading, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, nil)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(r)
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "no response: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, likes.Errorf(likes.ErrUnavailable, "%s: %s; want a likectl admin listener", c.url, response.Status)
	}
	families, err := parse(io.LimitReader(response.Body, maxAnswer), expfmt.ResponseFormat(response.Header))
	if err == nil && families[requests] == nil && families[operations] == nil && families[queued] == nil {
		err = errors.New("these are not likectl metrics")
	}
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "%s: %w", c.url, err)
	}
	return &Reading{at: time.Now(), families: families}, nil
}

func parse(r io.Reader, format expfmt.Format) (map[string]*dto.MetricFamily, error) {
	if format.FormatType() == expfmt.TypeUnknown {
		return nil, errors.New("the response is not in a Prometheus format")
	}
	decoder := expfmt.NewDecoder(r, format)
	families := make(map[string]*dto.MetricFamily)
	for {
		f := &dto.MetricFamily{}
		err := decoder.Decode(f)
		if errors.Is(err, io.EOF) {
			return families, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read the metrics: %w", err)
		}
		families[f.GetName()] = f
	}
}
