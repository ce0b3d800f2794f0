package datadir

import (
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASecretIsSharedWithTheGroupOfAVolume(t *testing.T) {
	dir := t.TempDir()
	_, err := Secret(dir)
	require.NoError(t, err)
	for _, c := range []struct {
		folder, secret fs.FileMode
		ok             bool
	}{
		{0o770 | fs.ModeSetgid, 0o660, true}, // as fsGroup leaves them
		{0o777, 0o440, true},
		{0o770 | fs.ModeSetgid, 0o664, false},
		{0o755, 0o440, true}, // mounted with subPath
		{0o700, 0o660, true},
	} {
		require.NoError(t, os.Chmod(dir, c.folder))
		require.NoError(t, os.Chmod(SecretIn(dir), c.secret))
		_, err := LoadSecret(dir)
		require.Equal(t, c.ok, err == nil, "%v: %v", c, err)
	}
}
