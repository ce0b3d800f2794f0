package released_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/testcontainers/suites/tiertest"
)

// removed lists what is gone on purpose. The changelog has a step for each.
var removed []string

// TestTheReleasedSurfaceIsStillThere checks commands, flags, configuration keys, routes and metrics.
func TestTheReleasedSurfaceIsStillThere(t *testing.T) {
	t.Parallel()
	now := surfaceOf(t, tiertest.Build(t))
	files, err := filepath.Glob("testdata/*/surface.txt")
	require.NoError(t, err)
	require.Len(t, files, 1, "only the last release keeps this file")
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)

	released := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(text)), "\n"), func(l string) bool { return slices.Contains(removed, l) })

	var gone []string
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); { // some metrics appear with their first value
		lines := now()
		gone = slices.DeleteFunc(slices.Clone(released), func(l string) bool { return slices.Contains(lines, l) })
		if len(gone) == 0 {
			break
		}
		require.NoError(t, retry.Sleep(t.Context(), time.Second))
	}
	require.Empty(t, gone, "the release had these")
}

// surfaceOf starts the embedded tiers, and returns a function that lists what programs may
// depend on, one line each.
func surfaceOf(t *testing.T, bin string) func() []string {
	t.Helper()
	fixed := commands(t, bin)
	var keys []struct{ Key string }
	require.NoError(t, json.Unmarshal([]byte(tiertest.Likectl(t, bin, nil, "config", "print", "--output", "json")), &keys))
	for _, k := range keys {
		fixed = append(fixed, "config "+k.Key)
	}
	servers := map[string]*tiertest.Server{}
	for _, tier := range []string{"1", "2", "3", "4"} {
		data := t.TempDir()
		s := tiertest.StartServer(t, bin, []string{"LIKECTL_LIMITS_ENABLED=true"}, "--tier", tier, "--embedded", "--data", data)
		write(t, s, edge(http.MethodPost, "like", token(t, bin, data, "user"), `"item_id":"1"`), http.StatusOK)
		servers[tier] = s
		if tier == "3" {
			fixed = append(fixed, routes(t, s, token(t, bin, data, "admin"))...)
		}
	}
	return func() []string {
		lines := slices.Clone(fixed)
		for tier, s := range servers {
			for _, m := range metricType.FindAllStringSubmatch(get("/metrics").send(t, s.AdminURL).body, -1) {
				lines = append(lines, "metric of tier "+tier+" "+m[1])
			}
		}
		slices.Sort(lines)
		return lines
	}
}

var (
	metricType = regexp.MustCompile(`(?m)^# TYPE (likectl_\w+ \w+)$`)
	helpFlag   = regexp.MustCompile(`(?m)^ {2,6}((?:-\w, )?--[a-z-]+)(?: \S+)?  `)
	subcommand = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
)

// commands lists a command and those below it, as the shell's completion finds them, with their flags.
func commands(t *testing.T, bin string, path ...string) []string {
	t.Helper()
	name := strings.Join(append([]string{"command likectl"}, path...), " ")
	lines := []string{name}
	help := tiertest.Likectl(t, bin, nil, append(slices.Clone(path), "--help")...)
	for _, m := range helpFlag.FindAllStringSubmatch(help, -1) {
		for flag := range strings.SplitSeq(m[1], ", ") {
			lines = append(lines, name+" "+flag)
		}
	}
	if !strings.Contains(help, "[command]") {
		return lines
	}
	for _, m := range subcommand.FindAllStringSubmatch(tiertest.Likectl(t, bin, nil, slices.Concat([]string{"__complete"}, path, []string{""})...), -1) {
		lines = append(lines, commands(t, bin, append(slices.Clone(path), m[1])...)...)
	}
	return lines
}

// routes lists the operations of the OpenAPI document, which the API's own tests hold to the
// routes, and the routes of the admin listener that exist.
func routes(t *testing.T, s *tiertest.Server, admin string) (lines []string) {
	t.Helper()
	var api struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal([]byte(get("/openapi.json").send(t, s.URL).body), &api))
	for path, methods := range api.Paths {
		for method := range methods {
			lines = append(lines, "route "+strings.ToUpper(method)+" "+path)
		}
	}
	for _, path := range strings.Fields(`/metrics /healthz /readyz item_types hot replay reconcile walk liked_by estimate spool/discard
		backup barrier catalog changes contents keys merge_items migrate shards starting_totals texts
		erasures/begin erasures/step erasures/record erasures/unfinished erasures/remains erasures/receipt`) {
		if path[0] != '/' {
			path = "/admin/v1/" + path
		}
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			status := request{Method: method, Path: path, Body: "?", Token: admin}.send(t, s.AdminURL).status
			if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
				lines = append(lines, "admin route "+method+" "+path)
				break
			}
		}
	}
	return lines
}
