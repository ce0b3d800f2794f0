package telemetry_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const alerts = "../../../configs/alerts/"

type rule struct {
	Alert       string
	Expr        string
	Labels      map[string]string
	Annotations map[string]string
}

func rules(t *testing.T) (all []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	text, err := os.ReadFile(alerts + "likectl.rules.yml")
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &file))
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	require.NotEmpty(t, all)
	return all
}

// TestEveryMetricOfARuleExists: a rule on a nonexistent metric would never fire.
func TestEveryMetricOfARuleExists(t *testing.T) {
	readme, err := os.ReadFile("../../../docs/reference/metrics.md")
	require.NoError(t, err)
	var shown []string
	for _, m := range regexp.MustCompile("(?m)^\\| `(likectl_[a-z_]+)` \\|").FindAllStringSubmatch(string(readme), -1) {
		shown = append(shown, m[1])
	}
	for _, r := range rules(t) {
		for _, name := range regexp.MustCompile(`likectl_[a-z_]+`).FindAllString(r.Expr, -1) {
			for _, suffix := range []string{"_bucket", "_count", "_sum"} { // of histograms
				name = strings.TrimSuffix(name, suffix)
			}
			require.Contains(t, shown, name, "%s: docs/reference/metrics.md has no row for it", r.Alert)
		}
	}
}

// TestEveryAlertHelps: it says what happened, what that means for the likes and what to
// run, and is tested to fire and not to fire (testcontainers/scripts/alerts.sh runs these).
func TestEveryAlertHelps(t *testing.T) {
	tests, err := os.ReadFile(alerts + "likectl.rules.test.yml")
	require.NoError(t, err)
	days, err := os.ReadFile(alerts + "likectl.rules.days.test.yml")
	require.NoError(t, err)
	tests = append(tests, days...)
	for _, r := range rules(t) {
		require.Contains(t, []string{"page", "ticket"}, r.Labels["severity"], r.Alert)
		for _, text := range []string{"summary", "data", "run"} {
			require.NotEmpty(t, r.Annotations[text], "%s: %s", r.Alert, text)
		}
		require.Contains(t, string(tests), `'{alertname="`+r.Alert+`"}'`, "no test lets it fire")
	}
}
