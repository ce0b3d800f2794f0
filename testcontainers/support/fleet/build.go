package fleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Build returns the path of the real binary, with build tags if any. `make test` names a
// folder in LIKECTL_TEST_BIN, where each variant is built once for the run. Otherwise it is
// kept in the user's cache and brought up to date.
func Build(tb testing.TB, tags ...string) string {
	tb.Helper()
	folder := os.Getenv("LIKECTL_TEST_BIN")
	once := folder != ""
	if !once {
		cache, err := os.UserCacheDir()
		require.NoError(tb, err)
		folder = filepath.Join(cache, "likectl-tests", strings.ReplaceAll(Root(tb), "/", "_"))
	}
	require.NoError(tb, os.MkdirAll(folder, 0o700))
	bin := filepath.Join(folder, strings.Join(append([]string{"likectl"}, tags...), "-"))
	lock, err := os.Create(bin + ".lock") // packages are tested at the same time
	require.NoError(tb, err)
	defer func() { require.NoError(tb, lock.Close()) }()
	require.NoError(tb, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(bin); err != nil || !once {
		out, err := exec.CommandContext(tb.Context(), "go", "build", "-tags", strings.Join(tags, ","), "-o", bin, "likectl/cmd/likectl").CombinedOutput()
		require.NoError(tb, err, "%s", out)
	}
	own, err := os.MkdirTemp(folder, "run-") //nolint:usetesting // a link needs the same file system
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, os.RemoveAll(own)) })
	mine := filepath.Join(own, "likectl")
	require.NoError(tb, os.Link(bin, mine)) // a hard link is unaffected by later rebuilds
	return mine
}

// Root returns the folder of go.mod.
func Root(tb testing.TB) string {
	tb.Helper()
	dir, err := os.Getwd()
	require.NoError(tb, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(tb, dir, filepath.Dir(dir), "no go.mod above the working directory")
		dir = filepath.Dir(dir)
	}
}
