package config_test

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

func TestExplain_RedactsTokensInURLs(t *testing.T) {
	const hook = "https://hooks.example/services/TOKEN"
	e, err := config.Explain("", map[string]any{
		"changes.webhooks":          []map[string]any{{"url": hook}, {"url": "https://hooks.example?key=TOKEN"}, {"url": "https://hooks.example/TOKEN/%zz"}},
		"auth.keys":                 []map[string]any{{"jwks_url": "https://id.example/keys?key=TOKEN"}},
		"visibility.authorizer.url": "https://app.example/may?code=TOKEN",
		"abuse.scorer.url":          "https://app.example/score?code=TOKEN",
		"telemetry.otlp_endpoint":   "https://me:TOKEN@traces.example",
	})
	require.NoError(t, err)
	printed, err := json.Marshal(e.Settings)
	require.NoError(t, err)
	require.Empty(t, regexp.MustCompile(`.{0,80}TOKEN`).FindAllString(string(printed)+e.Err().Error(), -1))
	require.Contains(t, string(printed), `"https://hooks.example/[redacted]"`)
	require.Contains(t, string(printed), `"https://app.example/may?[redacted]"`)
	require.Equal(t, hook, e.Config.Changes.Webhooks[0].URL)
}
