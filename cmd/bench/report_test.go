package bench

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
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
