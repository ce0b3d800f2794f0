package bench

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/workload"
	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
)

func likesOf(t *testing.T, api, item string) int64 {
	t.Helper()
	response, err := http.Get(api + "/v1/count?item_type=post&item_id=" + url.QueryEscape(item))
	require.NoError(t, err)
	defer func() { require.NoError(t, response.Body.Close()) }()
	var body struct{ Counts map[string]int64 }
	require.NoError(t, json.NewDecoder(response.Body).Decode(&body))
	require.Contains(t, body.Counts, "likes", response.Status)
	return body.Counts["likes"]
}

func TestARunChangesOnlyItsOwnItemsOrTheNamedOnes(t *testing.T) {
	for kind, named := range map[string]string{"integer": "7", "text": `a "b",c&d\é`} {
		t.Run(kind, func(t *testing.T) {
			cfg, err := config.Load("", map[string]any{"ids.users": kind, "ids.items": kind, "limits.enabled": false})
			require.NoError(t, err)
			api, _, data := serveWith(t, cfg)
			// A fixed rate sends every request, however slow the machine is. The run may then be invalid.
			common := append(strings.Fields("run --rate 1000 --poisson=false --duration 20ms --warmup 0s --users 40"), "--data", data)
			run := func(flags ...string) {
				out, _, err := execute(t, append(common, flags...)...)
				require.Contains(t, out, "none failed", "%v: %v", flags, err)
				require.Regexp(t, "all exact|none to check", out, flags)
			}
			run("--items", "50", "--workload", "feed", "--product") // its private items must not fail the other runs
			for _, name := range workload.Names() {
				run("--items", "50", "--workload", name, "--preload", "50")
				require.Zero(t, likesOf(t, api, "1"), name)
			}
			for _, name := range []string{"hot", "batch", "count", "counts", "has", "feed", "views"} {
				run("--item-id", named, "--workload", name)
			}
			require.Positive(t, likesOf(t, api, named))
			_, code, err := execute(t, append(common, "--item-id", "")...)
			require.Equal(t, cli.Usage, code, err)
		})
	}
}
