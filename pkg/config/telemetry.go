package config

import (
	"log/slog"

	"likectl/pkg/api/tracing"
)

// check reports every invalid key. It checks sample_ratio even if tracing is off, so that mistakes show early.
func (t Telemetry) check(report func(ok bool, key, want string)) {
	report(t.SampleRatio > 0 && t.SampleRatio <= 1, "telemetry.sample_ratio", "want above 0 and at most 1")
	if t.OTLPEndpoint == "" {
		return
	}
	c := tracing.Config{Endpoint: t.OTLPEndpoint, Ratio: 1}
	report(c.Check() == nil, "telemetry.otlp_endpoint", "want a URL such as http://127.0.0.1:4318, or nothing")
}

// Tracing returns the tracing configuration, and whether tracing is enabled.
func (t Telemetry) Tracing(version string, log *slog.Logger) (tracing.Config, bool) {
	return tracing.Config{Endpoint: t.OTLPEndpoint, Ratio: t.SampleRatio, Version: version, Logger: log}, t.OTLPEndpoint != ""
}
