package tracing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// client posts spans to a collector. It replaces OpenTelemetry's otlptracehttp, which would add 9 MB of gRPC code
// to the binary. Failed requests are not retried, since losing spans is harmless.
type client struct {
	url  string
	http *http.Client
	log  *slog.Logger

	mu   sync.Mutex
	next time.Time // earliest time to log another failure
	lost int       // spans lost since the last log line
}

var _ otlptrace.Client = (*client)(nil)

const (
	// uploadTimeout bounds one request to the collector.
	uploadTimeout = 10 * time.Second
	// logLostEvery is the minimum interval between log messages about lost spans.
	logLostEvery = time.Minute
)

func newClient(c Config) *client {
	u, _ := url.Parse(c.Endpoint) // already validated
	if u.Path == "" || u.Path == "/" {
		u.Path = "/v1/traces"
	}
	return &client{url: u.String(), http: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}, Timeout: uploadTimeout}, log: c.Logger}
}

// Start implements [otlptrace.Client].
func (c *client) Start(context.Context) error { return nil }

// Stop implements [otlptrace.Client].
func (c *client) Stop(context.Context) error {
	c.http.CloseIdleConnections()
	return nil
}

// UploadTraces implements [otlptrace.Client]. It logs a failure and returns nil, because the SDK would print a
// returned error without using our logger.
func (c *client) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	// TracesData has the same wire format as ExportTraceServiceRequest; see
	// opentelemetry/proto/trace/v1/trace.proto.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err == nil {
		err = c.post(ctx, body)
	}
	if err != nil {
		c.logLost(err, spans)
	}
	return nil
}

func (c *client) post(ctx context.Context, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("User-Agent", "likectl")
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	const most = 64 << 10 // drain the body, so that the connection can be reused
	_, _ = io.CopyN(io.Discard, resp.Body, most)
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("the collector returned %s", resp.Status)
	}
	return nil
}

// logLost logs the number of lost spans, at most once a minute.
func (c *client) logLost(err error, spans []*tracepb.ResourceSpans) {
	n := 0
	for _, r := range spans {
		for _, s := range r.GetScopeSpans() {
			n += len(s.GetSpans())
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost += n
	if now := time.Now(); now.After(c.next) {
		c.log.Warn("traces were not sent; requests are not affected", "error", err, "spans_lost", c.lost)
		c.next, c.lost = now.Add(logLostEvery), 0
	}
}
