// Package tracing exports request traces over OTLP/HTTP
// (https://opentelemetry.io/docs/specs/otlp/#otlphttp). No span identifies an
// item or a user.
//
// Tracing never blocks a request: spans are dropped if the queue of 2,048 is
// full or the collector fails. When tracing is off, requests do not touch this
// package.
package tracing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
)

// Config configures the trace exporter. All fields are required.
type Config struct {
	// Endpoint is the collector's URL, such as http://127.0.0.1:4318. The path defaults to /v1/traces.
	Endpoint string
	// Ratio is the share of requests that are traced, above 0 and at most 1. A request with a parent trace follows the
	// parent's decision.
	Ratio float64
	// Version is likectl's version.
	Version string
	Logger  *slog.Logger
}

// Check returns ErrInvalid if the endpoint or the ratio is invalid.
func (c Config) Check() error {
	u, err := url.Parse(c.Endpoint)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return likes.Errorf(likes.ErrInvalid, "endpoint: want a URL such as http://127.0.0.1:4318") // the URL may hold a password
	case !(c.Ratio > 0 && c.Ratio <= 1): // also rejects NaN
		return likes.Errorf(likes.ErrInvalid, "ratio %v, want above 0 and at most 1", c.Ratio)
	default:
		return nil
	}
}

// Tracing sends traces until Close.
type Tracing struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// Open starts the exporter. It does not contact the collector, which may start
// later.
func Open(ctx context.Context, c Config) (*Tracing, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	client := newClient(c)
	exporter, err := otlptrace.New(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("open traces: %w", err)
	}
	// Apply the environment last, so that OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take precedence.
	res, err := resource.New(ctx,
		resource.WithAttributes(attribute.String("service.name", "likectl"), attribute.String("service.version", c.Version)),
		resource.WithFromEnv())
	// A partial resource lacks only the entries without a value, such as the one after a trailing comma.
	if err != nil && !errors.Is(err, resource.ErrPartialResource) {
		return nil, fmt.Errorf("open traces: OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	provider := sdk.NewTracerProvider(
		sdk.WithResource(res), sdk.WithBatcher(exporter),
		sdk.WithSampler(sdk.ParentBased(sdk.TraceIDRatioBased(c.Ratio))),
	)
	return &Tracing{provider: provider, tracer: provider.Tracer("likectl")}, nil
}

// Tracer returns the tracer that creates the spans of requests.
func (t *Tracing) Tracer() trace.Tracer { return t.tracer }

// Close flushes queued spans, or drops them if the context ends first.
func (t *Tracing) Close(ctx context.Context) error {
	if err := t.provider.Shutdown(ctx); err != nil {
		return fmt.Errorf("close traces: %w", err)
	}
	return nil
}

// Waited adds two spans to a request's trace: one for its wait in the write queue, and one for the transaction of
// its batch.
func (t *Tracing) Waited(ctx context.Context, kind string, queued time.Time, f batch.Flight) {
	if !trace.SpanFromContext(ctx).IsRecording() {
		return
	}
	_, wait := t.tracer.Start(ctx, "queue", trace.WithTimestamp(queued))
	wait.End(trace.WithTimestamp(f.Began))
	_, commit := t.tracer.Start(ctx, "transaction", trace.WithTimestamp(f.Began), trace.WithAttributes(
		attribute.String("likectl.kind", kind), attribute.Int("likectl.lane", f.Lane), attribute.Int("likectl.operations", f.Ops)))
	if f.Err != nil {
		commit.SetStatus(codes.Error, "") // omit the message, which may name a user
	}
	commit.End(trace.WithTimestamp(f.Ended))
}
