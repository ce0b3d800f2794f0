package bench

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
)

func TestAReportDoesNotReplaceItsRuns(t *testing.T) {
	dir := t.TempDir()
	runs := filepath.Join(dir, "runs.json")
	require.NoError(t, os.WriteFile(runs, []byte("{}\n"), 0o600))
	cmd := newReportCmd()
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--out", dir + "/./runs.json", runs})
	require.ErrorContains(t, cmd.Execute(), "would replace the runs")
}

func TestARefusedComparisonNamesTheFileTheLimitAndTheReport(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, result.Write("old.json", result.Run{Wanted: 100}))
	require.NoError(t, result.Write("new.json", result.Run{Wanted: 100, Late: result.Latency{P99: 3}}))
	_, code, err := execute(t, "compare", "old.json", "new.json")
	require.Equal(t, cli.Usage, code)
	require.Regexp(t, `^new.json cannot be compared:\n.*3.00 ms late.*allows 1 ms`, err.Error())
	_, advised, _ := strings.Cut(err.Error(), os.Args[0]+" bench ")
	out, _, err := execute(t, strings.Fields(advised)...)
	require.NoError(t, err)
	require.Contains(t, out, "old.json")
}
