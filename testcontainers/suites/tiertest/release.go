package tiertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

const lastRelease = "ac951e74"

// LastRelease returns the binary that LIKECTL_TEST_RELEASE names, or builds the last release from the repository's history.
func LastRelease(t *testing.T) string {
	t.Helper()
	if bin := os.Getenv("LIKECTL_TEST_RELEASE"); bin != "" {
		return bin
	}
	source := t.TempDir()
	archive := exec.CommandContext(t.Context(), "git", "-C", Root(t), "archive", "-o", filepath.Join(source, "source.tar"), lastRelease)
	if out, err := archive.CombinedOutput(); err != nil {
		longtest.Lacks(t, fmt.Sprintf("the commit %s, or its binary in LIKECTL_TEST_RELEASE: %s", lastRelease, out))
	}
	build := exec.CommandContext(t.Context(), "sh", "-c", "tar xf source.tar && go build -buildvcs=false -o likectl ./cmd/likectl")
	build.Dir = source
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return filepath.Join(source, "likectl")
}
