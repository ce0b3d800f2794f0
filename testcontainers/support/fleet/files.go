package fleet

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/store/datadir"
)

// WriteFile writes a configuration or another input, and returns its path.
func WriteFile(tb testing.TB, folder, name, text string) string {
	tb.Helper()
	path := filepath.Join(folder, name)
	require.NoError(tb, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// TempFile is [WriteFile] in a new folder.
func TempFile(tb testing.TB, name, text string) string {
	tb.Helper()
	return WriteFile(tb, tb.TempDir(), name, text)
}

// Secret is the key that all instances of a service share.
type Secret []byte

// SecretOf returns a data folder's secret, and creates it if there is none.
func SecretOf(tb testing.TB, data string) Secret {
	tb.Helper()
	secret, err := datadir.Secret(data)
	require.NoError(tb, err)
	return secret
}

// NewFolder returns the data folder for one more instance.
func (s Secret) NewFolder(tb testing.TB) string {
	tb.Helper()
	data := filepath.Join(tb.TempDir(), "data")
	s.CreateFolder(tb, data)
	return data
}

// CreateFolder is NewFolder at a given path.
func (s Secret) CreateFolder(tb testing.TB, data string) {
	tb.Helper()
	require.NoError(tb, os.Mkdir(data, 0o700))
	require.NoError(tb, os.WriteFile(datadir.SecretIn(data), s, 0o600))
}

// Tokens returns an authority whose tokens the instances accept.
func (s Secret) Tokens(tb testing.TB) *auth.Authority {
	tb.Helper()
	tokens, err := auth.New(auth.Default(s))
	require.NoError(tb, err)
	return tokens
}
