package pods_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

const prometheus = "127.0.0.1:9090"

// scrapeConfig translates the chart's PodMonitor, as the Prometheus Operator would.
func scrapeConfig(t *testing.T) string {
	var monitor struct {
		Spec struct {
			JobLabel            string
			Selector            struct{ MatchLabels map[string]string }
			PodMetricsEndpoints []struct{ Port, Path string }
		}
	}
	get(t, "podmonitor/likectl", &monitor)
	var selector []string
	for name, value := range monitor.Spec.Selector.MatchLabels {
		selector = append(selector, name+"="+value)
	}
	endpoint := monitor.Spec.PodMetricsEndpoints[0]
	fields := fmt.Sprintf(`:.status.podIP,:.spec.containers[0].ports[?(@.name==%q)].containerPort,:.metadata.labels.%s`,
		endpoint.Port, strings.ReplaceAll(monitor.Spec.JobLabel, ".", `\.`))
	pods := run(t, "kubectl get pods --field-selector status.phase=Running -l %s -o custom-columns=%s", strings.Join(selector, ","), fields)
	var targets []string
	for line := range strings.Lines(pods) {
		pod := strings.Fields(line)
		targets = append(targets, fmt.Sprintf(`{targets: ["%s:%s"], labels: {job: %s}}`, pod[0], pod[1], pod[2]))
	}
	return fmt.Sprintf("{job_name: pods, scrape_interval: 2s, metrics_path: %s, static_configs: [%s]}", endpoint.Path, strings.Join(targets, ","))
}

func requireScraped(t *testing.T) {
	var rules struct{ Spec json.RawMessage }
	get(t, "prometheusrule/likectl", &rules)
	config := fmt.Sprintf("{rule_files: [%s], scrape_configs: [%s]}", fleet.TempFile(t, "file", string(rules.Spec)), scrapeConfig(t))
	server := command("prometheus --web.listen-address %s --config.file %s --storage.tsdb.path %s", prometheus, fleet.TempFile(t, "file", config), t.TempDir())
	require.NoError(t, server.Start())
	defer func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	}()
	for _, query := range []string{`sum(up{job="likectl"}) == 2`, `count(likectl_mode) == 2`, `sum(rate(likectl_operations_total[1m])) > 0`} {
		require.Eventually(t, func() bool {
			out, _ := command("curl http://%s/api/v1/query?query=%s", prometheus, url.QueryEscape(query)).Output()
			return strings.Contains(string(out), `"value"`)
		}, hang, time.Second, query)
	}
	require.Contains(t, run(t, "curl http://%s/api/v1/rules", prometheus), "LikectlInstanceDown")
}
