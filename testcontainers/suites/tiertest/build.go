package tiertest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

// Build is [fleet.Build].
func Build(tb testing.TB, tags ...string) string {
	tb.Helper()
	return fleet.Build(tb, tags...)
}

// FolderOnDisk is TempDir for tests that need a flush to take time. In `make test`, TempDir is in memory.
func FolderOnDisk(tb testing.TB) string {
	tb.Helper()
	folder, err := os.MkdirTemp("/var/tmp", "likectl-") //nolint:usetesting // see above
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, os.RemoveAll(folder)) })
	return folder
}

// Root returns the folder of go.mod.
func Root(tb testing.TB) string {
	tb.Helper()
	return fleet.Root(tb)
}
