package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"likectl/pkg/base/usageerr"
)

// LockedError says that another process has the data folder open.
type LockedError struct {
	Path string
	// PID is the id of the process that holds the lock, or 0 if that process has not written its id yet.
	PID int
}

// Error names the lock holder and suggests remedies.
func (e *LockedError) Error() string {
	holder, stop := "another process", "stop that process"
	if e.PID > 0 {
		holder = fmt.Sprintf("process %d", e.PID)
		stop = fmt.Sprintf("stop that process (kill %d)", e.PID)
	}
	return fmt.Sprintf("data folder %s is in use by %s; its data is safe, and only one process may open it: "+
		"a second server needs a folder of its own (--data DIR); or %s and try again", e.Path, holder, stop)
}

// acquire locks the folder and writes this process's pid into the lock file. The
// file is never removed. Otherwise one process could lock the removed file while
// another locks a newly created one.
func acquire(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w", ForOwner(err))
	}
	if err := flock(f); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = &LockedError{Path: dir, PID: holder(f)}
		} else {
			err = fmt.Errorf("lock data folder %s: %w; it must be on a local file system that supports flock", dir, err)
		}
		return nil, errors.Join(err, f.Close())
	}
	if err := writePID(f); err != nil {
		return nil, errors.Join(fmt.Errorf("lock data folder %s: %w", dir, err), f.Close())
	}
	return f, nil
}

// ForOwner adds advice about the owner of the file or its folder to a permission error.
func ForOwner(err error) error {
	var denied *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &denied) {
		return err
	}
	var file syscall.Stat_t
	user := os.Geteuid()
	if syscall.Stat(denied.Path, &file) == nil && int(file.Uid) != user {
		return fmt.Errorf("%w; the file belongs to uid %d; run likectl as that user, or run `chown -R %d %s` as root",
			err, file.Uid, user, usageerr.Quoted(filepath.Dir(denied.Path)))
	}
	return fmt.Errorf("%w; run likectl as the folder's owner, or name another folder with --data", err)
}

// flock takes the exclusive lock or fails at once with EWOULDBLOCK.
func flock(f *os.File) error {
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// locked reports whether another open file has the exclusive lock.
func locked(f *os.File) bool {
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// holder returns the process id in the lock file, or 0 if the file contains none.
func holder(f *os.File) int {
	const enough = 32
	text, err := io.ReadAll(io.NewSectionReader(f, 0, enough))
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0
	}
	return pid
}
