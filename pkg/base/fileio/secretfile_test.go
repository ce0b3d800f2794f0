package fileio

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestExposed(t *testing.T) {
	dir, own, other := t.TempDir(), uint32(os.Getegid()), uint32(1<<31-7)
	for _, c := range []struct {
		folder, file fs.FileMode
		group        uint32
		exposed      bool
	}{
		{0o755, 0o600, other, false},
		{0o755, 0o440, own, false},
		{0o755, 0o440, other, true},
		{0o770, 0o660, other, false},
		{0o770, 0o664, own, true},
	} {
		require.NoError(t, os.Chmod(dir, c.folder))
		info, err := fstest.MapFS{"secret": {Mode: c.file, Sys: &syscall.Stat_t{Gid: c.group}}}.Stat("secret")
		require.NoError(t, err)
		require.Equal(t, c.exposed, Exposed(filepath.Join(dir, "secret"), info), "%v", c)
	}
}
