package datadir_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/datadir"
	"likectl/testcontainers/support/longtest"
)

// This is not parallel, because it changes the user of the process.
func TestFilesThatRootHasMadeAreNamed(t *testing.T) {
	if os.Getuid() != 0 {
		longtest.Lacks(t, "root")
	}
	const service = 65534
	folder := t.TempDir()
	require.NoError(t, os.Chown(folder, service, service))
	dir, err := datadir.Open(folder)
	require.NoError(t, err)
	require.NoError(t, dir.Close())

	t.Chdir(folder) // the service may not be allowed into its parents
	require.NoError(t, syscall.Seteuid(service))
	_, err = datadir.Lock(".")
	require.NoError(t, syscall.Seteuid(0))
	require.ErrorContains(t, err, "belongs to uid 0")
	require.ErrorContains(t, err, "chown -R 65534")
}
