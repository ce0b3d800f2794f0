package httpapi

import (
	"context"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// startSpan starts a request's span, continuing its traceparent
// (https://www.w3.org/TR/trace-context/). The span records the route pattern,
// but no id, query or address. Attributes follow OpenTelemetry's HTTP
// conventions.
func (a *API) startSpan(ctx context.Context, r *http.Request, route string) (context.Context, trace.Span) {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(r.Header))
	attributes := []attribute.KeyValue{attribute.String("http.request.method", method(r.Method))}
	if _, path, known := strings.Cut(route, " "); known {
		attributes = append(attributes, attribute.String("http.route", path))
	}
	return a.cfg.Tracer.Start(ctx, route, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(attributes...))
}

// endSpan ends a request's span. The request id links it to the log.
func (c *call) endSpan(span trace.Span) {
	span.SetAttributes(attribute.Int("http.response.status_code", c.status), attribute.String("likectl.request_id", c.id))
	if c.status >= http.StatusInternalServerError {
		span.SetStatus(codes.Error, "")
	}
	span.End()
}

// method returns the HTTP method to record in a span. Uncommon methods are all recorded as "_OTHER".
func method(m string) string {
	switch m {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions, http.MethodPatch:
		return m
	default:
		return "_OTHER"
	}
}
