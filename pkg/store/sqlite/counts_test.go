package sqlite_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/suites/storetest"
)

func TestCountsAndRegisters(t *testing.T) {
	t.Parallel()
	s, err := sqlite.OpenCached(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	storetest.RunCounts(t, s)
	storetest.RunRegisters(t, s.EdgeRegisters())
}
