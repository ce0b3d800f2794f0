package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// openedFile remembers which file the connections have open. It holds the folder, which may be moved. It must not hold the
// file, because closing that would release SQLite's locks.
type openedFile struct {
	folder *os.File
	name   string
	inode  uint64
}

func (f *openedFile) open(path string) (err error) {
	f.name = filepath.Base(path)
	f.folder, err = os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	info, err := f.stat()
	f.inode = info.Ino
	return err
}

func (f *openedFile) stat() (info unix.Stat_t, err error) {
	err = unix.Fstatat(int(f.folder.Fd()), f.name, &info, 0)
	return info, err
}

// lost reports whether the next start would not find the open file.
func (f *openedFile) lost() bool {
	if f.folder == nil { // a view
		return false
	}
	info, err := f.stat()
	if err != nil {
		return errors.Is(err, unix.ENOENT)
	}
	return info.Ino != f.inode || info.Size == 0
}

// Rescue returns instructions for saving the likes if the file has been deleted or replaced, and otherwise "".
func (s *Store) Rescue() string {
	if err := s.checkFile(); err != nil {
		return err.Error()
	}
	return ""
}

// checkFile fails if a commit would not outlast this process.
func (s *Store) checkFile() error {
	if !s.file.lost() {
		return nil
	}
	return fmt.Errorf("%s was deleted, emptied or replaced while in use; do not stop this process yet, because it may still read the likes: "+
		"run `likectl backup FILE --no-wait` with its --data, and go on as in docs/backup.md#a-deleted-file", s.path)
}
