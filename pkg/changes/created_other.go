//go:build !linux

package changes

import "golang.org/x/sys/unix"

// createdAt returns a file's inode number in place of its time of creation, which copies keep on macOS.
func createdAt(path string) int64 {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil {
		return 0
	}
	return int64(s.Ino)
}
