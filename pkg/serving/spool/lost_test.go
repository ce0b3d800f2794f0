package spool_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

func TestALostWALIsRefused(t *testing.T) {
	s, path := newSpool(t)
	s = reopen(t, s, path)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 1, 0)}))
	crashed := spool.PathIn(t.TempDir())
	require.NoError(t, os.CopyFS(filepath.Dir(crashed), os.DirFS(filepath.Dir(path))))
	require.NoError(t, os.Remove(crashed+"-wal"))

	_, err := spool.Open(t.Context(), crashed, roomy)
	require.ErrorContains(t, err, "spool.db-wal was lost")

	require.NoError(t, os.Remove(crashed+".open"))
	require.Zero(t, open(t, crashed, roomy).Len())
}
