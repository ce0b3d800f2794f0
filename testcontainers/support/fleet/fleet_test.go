package fleet_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/fleet"
)

// These tests cover mistakes in the harness that would let the suites pass wrongly.

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func TestARecordKeepsOnlyAcknowledgedStates(t *testing.T) {
	edge := fleet.Edge{User: "ann", Item: "1"}
	healthy := serve(t, status(http.StatusOK))
	for name, c := range map[string]struct {
		unlike               http.HandlerFunc
		spools, acknowledged bool
	}{
		"200":                 {unlike: status(http.StatusOK), acknowledged: true},
		"202 with a spool":    {unlike: status(http.StatusAccepted), spools: true, acknowledged: true},
		"202 without a spool": {unlike: status(http.StatusAccepted)},
		"503 without a body":  {unlike: status(http.StatusServiceUnavailable), spools: true},
		"a truncated 200":     {unlike: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }},
	} {
		t.Run(name, func(t *testing.T) {
			record := fleet.Record{Spools: c.spools}
			record.Write(t.Context(), fleet.Client{}, http.MethodPost, healthy, edge)
			require.Equal(t, map[fleet.Edge]bool{edge: true}, record.Edges())

			record.Write(t.Context(), fleet.Client{}, http.MethodDelete, serve(t, c.unlike), edge)
			if c.acknowledged {
				require.Empty(t, record.Failed())
				require.Equal(t, map[fleet.Edge]bool{edge: false}, record.Edges())
			} else {
				require.Len(t, record.Failed(), 1)
				require.Empty(t, record.Edges())
			}
		})
	}
}

func TestAClientSendsItsHeaders(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintln(w, r.Host, r.Header["Authorization"], r.Header["Prefer"], r.Close)
	})
	got, err := fleet.Client{}.Send(t.Context(), http.MethodGet, url, "", "Host", "a.test")
	require.NoError(t, err)
	require.Equal(t, "a.test [] [] true\n", got.Body)

	signedIn := fleet.Client{Token: "t", HTTP: http.DefaultClient}
	got, err = signedIn.Send(t.Context(), http.MethodGet, url, "", "Host", "b.test", "Prefer", "p")
	require.NoError(t, err)
	require.Equal(t, "b.test [Bearer t] [p] false\n", got.Body)
}

func TestUntilReturnsTheLastErrorAtItsLimit(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		began := time.Now()
		tries := 0
		err := fleet.Until(t.Context(), time.Minute, func() error {
			tries++
			return fmt.Errorf("try %d", tries)
		})
		require.EqualError(t, err, fmt.Sprint("try ", tries))
		require.Equal(t, time.Minute, time.Since(began))
	})
}

func TestTryTellsFailuresFromSuccess(t *testing.T) {
	shell := fleet.Program{Bin: "sh", Env: []string{"CODE=0"}}
	code, output := shell.With("CODE=4").Try(t.Context(), "-c", "echo out; echo err >&2; exit $CODE")
	require.Equal(t, 4, code)
	require.Equal(t, "out\nerr\n", output)

	shell.Timeout = 10 * time.Millisecond
	shell.Expect(t, -1, "-c", "exec sleep 60")
	fleet.Program{Bin: t.TempDir()}.Expect(t, -1)
}
