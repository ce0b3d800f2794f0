package likesqlite_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
	"likectl/pkg/store/datadir"
)

func TestALostOrExchangedDatabaseIsRefused(t *testing.T) {
	open := func(folder string) error {
		s, err := inprocess.Open(t.Context(), likesqlite.Folder(folder), inprocess.Options{})
		if err != nil {
			return err
		}
		return s.Close(t.Context())
	}
	first := t.TempDir()
	second := t.TempDir()
	require.NoError(t, open(first))
	require.NoError(t, open(second))
	require.NoError(t, os.Rename(datadir.DatabaseIn(first), datadir.DatabaseIn(second)))
	require.ErrorContains(t, open(first), "is missing or empty")
	require.ErrorContains(t, open(second), "this folder belongs to store")
}

func TestALostWALIsRefused(t *testing.T) {
	folder := t.TempDir()
	s, err := inprocess.Open(t.Context(), likesqlite.Folder(folder), inprocess.Options{})
	require.NoError(t, err)
	require.NoError(t, s.Close(t.Context()))
	before, err := os.ReadFile(datadir.DatabaseIn(folder))
	require.NoError(t, err)

	s, err = inprocess.Open(t.Context(), likesqlite.Folder(folder), inprocess.Options{})
	require.NoError(t, err)
	_, err = s.Like(t.Context(), "1", post)
	require.NoError(t, err)
	crashed := t.TempDir()
	require.NoError(t, os.CopyFS(crashed, os.DirFS(folder)))
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, os.Remove(datadir.DatabaseIn(crashed)+"-wal"))
	require.NoError(t, os.WriteFile(datadir.DatabaseIn(crashed), before, 0o600))
	require.NoError(t, os.Chmod(datadir.SecretIn(crashed), 0o600))

	_, err = inprocess.Open(t.Context(), likesqlite.Folder(crashed), inprocess.Options{})
	require.ErrorContains(t, err, "likes.db-wal was lost")
}

var post = likectl.Item{Type: "post", ID: "7"}
