package fileio

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Exposed reports whether users outside the service may access the file at path.
//
// Group access is allowed if this process is in the file's group, which is how
// Kubernetes (fsGroup) shares volumes and secrets. It is also allowed in a folder
// that is set up for sharing with a group.
func Exposed(path string, info fs.FileInfo) bool {
	if info.Mode()&0o007 != 0 {
		return true
	}
	if info.Mode()&0o070 == 0 || inGroup(info) {
		return false
	}
	dir, err := os.Stat(filepath.Dir(path))
	return err != nil || dir.Mode()&(fs.ModeSetgid|0o020) == 0
}

func inGroup(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	groups, _ := os.Getgroups() // on failure, only the primary group counts
	return ok && slices.Contains(append(groups, os.Getegid()), int(stat.Gid))
}
