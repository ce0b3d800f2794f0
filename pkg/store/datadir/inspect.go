package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Info is the result of a read-only inspection of a data folder.
type Info struct {
	Path string
	// Exists is false if the folder has not been created. Writable, Free and Size then describe its
	// nearest existing ancestor.
	Exists bool
	Mode   fs.FileMode
	// Writable is true if the current user can create files in the folder, or can
	// create the folder if it is missing.
	Writable bool
	// Secret is the error from loading the secret, such as fs.ErrNotExist, or
	// nil.
	Secret error
	// Database is the path of the SQLite file. File describes that file, and is nil if the file does not exist.
	Database string
	File     fs.FileInfo
	// Free is the number of bytes that the current user can still write. Size is the file system's capacity.
	Free, Size uint64
}

// Inspect examines a data folder without changing it.
func Inspect(path string) (Info, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return Info{}, fmt.Errorf("inspect data folder %s: %w", path, err)
	}
	i := Info{Path: abs, Database: filepath.Join(abs, databaseName)}
	_, i.Secret = LoadSecret(abs)
	if i.Free, i.Size, err = space(abs); err != nil {
		return i, fmt.Errorf("inspect data folder %s: %w", abs, err)
	}
	i.Writable = writable(abs)
	info, err := os.Stat(abs)
	if errors.Is(err, fs.ErrNotExist) {
		return i, nil
	}
	if err == nil && !info.IsDir() {
		err = errors.New("it is not a folder")
	}
	if err != nil {
		return i, fmt.Errorf("inspect data folder %s: %w", abs, err)
	}
	i.Exists, i.Mode = true, info.Mode()
	if i.File, err = os.Stat(i.Database); err != nil {
		i.File = nil
		if !errors.Is(err, fs.ErrNotExist) {
			return i, fmt.Errorf("inspect data folder %s: %w", abs, err)
		}
	}
	return i, nil
}

// writable reports whether path, or its nearest existing ancestor, is writable.
func writable(path string) bool {
	const writeAndSearch = 0o3 // W_OK|X_OK
	for {
		err := syscall.Access(path, writeAndSearch)
		parent := filepath.Dir(path)
		if !errors.Is(err, fs.ErrNotExist) || parent == path {
			return err == nil
		}
		path = parent
	}
}

// Free returns how many bytes this user can still write on the file system of a path.
func Free(path string) (uint64, error) {
	free, _, err := space(path)
	return free, err
}

// Holder returns the id of the process that has locked the folder, or 0 if the
// folder is not locked. Unlike [Lock], it writes nothing.
func Holder(path string) int {
	f, err := os.Open(filepath.Join(path, lockName))
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	if pid := holder(f); pid > 0 && locked(f) {
		return pid
	}
	return 0
}

// space returns the free and total bytes of the file system that contains path. If
// path does not exist, its nearest existing ancestor is used.
func space(path string) (free, size uint64, err error) {
	for {
		var s syscall.Statfs_t
		err := syscall.Statfs(path, &s)
		if err == nil {
			block := uint64(s.Bsize) //nolint:gosec // a block's size is positive
			return s.Bavail * block, s.Blocks * block, nil
		}
		parent := filepath.Dir(path)
		if !errors.Is(err, fs.ErrNotExist) || parent == path {
			return 0, 0, err
		}
		path = parent
	}
}

// Lock locks an existing folder without loading its secret. The error is a
// [*LockedError] while another process has the folder open.
func Lock(path string) (io.Closer, error) { return acquire(path) }
