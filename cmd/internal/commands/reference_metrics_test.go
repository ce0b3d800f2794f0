package commands

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/telemetry"
	"likectl/testcontainers/support/porttest"
)

var (
	// metricFamily matches a metric's name, help text, type and first sample.
	metricFamily = regexp.MustCompile(`# HELP (likectl_\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)`)
	metricLabel  = regexp.MustCompile(`(\w+)="`)
)

func metricsPage(t *testing.T, p *page) {
	p.paragraph("# Metrics")
	p.paragraph("[Operations](../operations.md#metrics-and-traces) says which metrics to watch, and the " +
		"[glossary](../architecture.md#glossary) explains their terms. The metrics of a part that your tier lacks stay at 0. " +
		"The standard `go_` and `process_` metrics are exported too.")

	// A server exports these metrics only after their first event.
	m := telemetry.New()
	m.Request("", "", http.StatusOK, 0)
	m.Flushed("", 0, 0, nil)
	m.KeysRead("", nil)
	m.Abuse([]string{""}, []string{""})
	m.AbuseRead("", nil)
	metrics := metricRows(scrapeIdleServer(t) + exposition(t, m))

	regions := m.Regions()
	regions.MirrorLag("", 0)
	regions.CatalogLag(0)
	regions.Diverged("", 0)
	for name, row := range metricRows(exposition(t, m)) {
		if metrics[name] == nil {
			row[0] += " (only at tier 5)"
			metrics[name] = row
		}
	}

	advice := map[string]string{}
	for line := range strings.Lines(fileText(t, "testdata/metric-advice.tsv")) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), "\t")
		require.NotEmpty(t, metrics[name], "there is advice for %s, but no such metric", name)
		advice[name] = text
	}
	rows := make([][]string, 0, len(metrics))
	for _, name := range sortedKeys(metrics) {
		rows = append(rows, append(metrics[name], advice[name]))
	}
	p.table(rows, "Metric", "Type", "Labels", "Meaning", "Advice")
}

// metricRows returns a table row for each metric in Prometheus's text format.
func metricRows(text string) map[string][]string {
	rows := map[string][]string{}
	for _, family := range metricFamily.FindAllStringSubmatch(text, -1) {
		var labels []string
		for _, label := range metricLabel.FindAllStringSubmatch(family[4], -1) {
			if label[1] != "le" {
				labels = append(labels, label[1])
			}
		}
		name := family[1]
		rows[name] = []string{code(name), family[3], code(labels...), family[2]}
	}
	return rows
}

func exposition(t *testing.T, m *telemetry.Metrics) string {
	response := httptest.NewRecorder()
	m.Handler().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	return response.Body.String()
}

func scrapeIdleServer(t *testing.T) string {
	admin := porttest.MustAddr(t)
	server := NewRootCmd()
	server.SetOut(io.Discard)
	server.SetErr(io.Discard)
	server.SetArgs([]string{"serve", "--embedded", "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin-listen", admin})
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- server.ExecuteContext(ctx) }()
	defer func() {
		stop()
		require.NoError(t, <-stopped)
	}()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
	require.NoError(t, err)
	request.Close = true
	var text []byte
	require.Eventually(t, func() bool {
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer func() { _ = response.Body.Close() }()
		text, err = io.ReadAll(response.Body)
		return err == nil && response.StatusCode == http.StatusOK
	}, time.Minute, 10*time.Millisecond)
	return string(text)
}
