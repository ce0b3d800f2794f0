package setup

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/porttest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// typist makes a shell run a server until it is ready, as a user would before pressing Ctrl-C.
const typist = `set -e
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
start() {
	local data=likectl-data
	[[ $* =~ --data\ ([^ ]+) ]] && data=${BASH_REMATCH[1]}
	likectl "$@" &
	until likectl ready --data "$data" 2>/dev/null; do kill -0 $!; sleep 0.05; done
}
try() { start "$@"; kill -INT $!; wait $!; }
`

// writeConfigs replaces the example files by ones that name real servers.
func writeConfigs(t *testing.T, dir string) {
	t.Helper()
	pg := containers.SharedPostgres(t)
	require.NoError(t, os.Mkdir(dir, 0o700))
	for name, text := range map[string]string{
		"tier1.yaml": fmt.Sprintf("postgres: {dsn: %q}", pg.Database(t)),
		"tier3.yaml": fmt.Sprintf("tier: 3\npostgres: {dsn: %q}\nredis: {addrs: [%q]}\n"+
			"kafka: {addrs: [%q], topic: likes-%d, dead_letter_topic: dead-%[4]d, partitions: 2, replication: 1, min_isr: 1, timeout: 30s}",
			pg.Database(t), containers.SharedRedis(t).Addr(), containers.SharedKafka(t).Addr(), time.Now().UnixNano()),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

func TestTheExamplesRunInOrder(t *testing.T) {
	all := NewServeCmd().Example
	embedded, _, found := strings.Cut(all, "likectl schema up")
	require.True(t, found)
	t.Run("embedded", func(t *testing.T) { runExamples(t, t.TempDir(), embedded) })
	t.Run("all", func(t *testing.T) {
		longtest.Only(t, "commands")
		dir := t.TempDir()
		writeConfigs(t, filepath.Join(dir, "configs"))
		runExamples(t, dir, all)
	})
}

func runExamples(t *testing.T, dir, examples string) {
	t.Helper()
	script := typist
	for line := range strings.SplitSeq(examples, "\n") {
		line, inBackground := strings.CutSuffix(line, "&")
		runner := "try serve"
		if inBackground {
			runner = "start serve"
		}
		script += strings.Replace(line, "likectl serve", runner, 1) + "\n"
	}
	shell := exec.CommandContext(t.Context(), "bash", "-c", script)
	shell.Dir = dir
	path := "PATH=" + filepath.Dir(tiertest.Build(t)) + ":" + os.Getenv("PATH")
	shell.Env = append(os.Environ(), path, "LIKECTL_LISTEN="+porttest.MustAddr(t), "LIKECTL_ADMIN_LISTEN="+porttest.MustAddr(t))
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, strings.Count(examples, "likectl serve"), strings.Count(string(out), "ready, mode"), "%s", out)
}
