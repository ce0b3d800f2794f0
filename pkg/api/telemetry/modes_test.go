package telemetry_test

import (
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
)

func TestLadder(t *testing.T) {
	m := telemetry.New()
	s := breaker.Status{Mode: breaker.CacheOnly, Backends: []breaker.BackendStatus{
		{Name: "redis", Up: true, Opened: 2}, {Name: "postgres", Opened: 1},
	}, Spooled: 7, Oldest: 3 * time.Second}
	s.Spent[breaker.Full], s.Spent[breaker.CacheOnly] = time.Minute, 1500*time.Millisecond
	m.Modes(func() breaker.Status { return s })
	rec := httptest.NewRecorder()
	m.Handler().ServeHTTP(rec, httptest.NewRequest("GET", "/metrics", nil))
	for _, line := range []string{
		"likectl_mode 4",
		`likectl_mode_seconds_total{mode="1"} 60`, `likectl_mode_seconds_total{mode="4"} 1.5`, `likectl_mode_seconds_total{mode="5"} 0`,
		`likectl_backend_up{backend="redis"} 1`, `likectl_backend_up{backend="postgres"} 0`,
		`likectl_backend_transitions_total{backend="redis",to="down"} 2`, `likectl_backend_transitions_total{backend="redis",to="up"} 2`,
		`likectl_backend_transitions_total{backend="postgres",to="down"} 1`, `likectl_backend_transitions_total{backend="postgres",to="up"} 0`,
		"likectl_spool_operations 7", "likectl_spool_oldest_seconds 3",
	} {
		require.Contains(t, rec.Body.String(), line+"\n")
	}
}
