package likesqlite_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/datadir"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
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
