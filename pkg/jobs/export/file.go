package export

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"

	"likectl/pkg/base/fileio/atomicfile"
)

// File is an output file that is written atomically. Data goes to a temporary file, which
// is renamed once it is complete and synced. Only the owner can read the file, since it
// contains personal data. If the file name ends in .gz, the data is compressed with gzip.
type File struct {
	path string // final path, with symbolic links resolved
	file *os.File
	zip  *gzip.Writer // nil if the output is not compressed
	// direct is true if the output is a pipe or a device. These cannot be replaced, so no temporary file is used.
	direct bool
}

var _ io.Writer = (*File)(nil)

// Create opens a File for writing. The caller must call Commit or Discard when done.
func Create(path string) (*File, error) {
	target, err := atomicfile.Resolve(path)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}

	f := &File{path: target}
	info, err := os.Stat(target)
	switch {
	case err == nil && info.IsDir():
		return nil, fmt.Errorf("create %s: it is a folder", path)
	case err == nil && !info.Mode().IsRegular():
		f.direct = true
		f.file, err = os.OpenFile(target, os.O_WRONLY, 0)
	default:
		f.file, err = os.CreateTemp(filepath.Dir(target), filepath.Base(target)+".partial-*") // with mode 0600
	}
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}

	if strings.HasSuffix(path, ".gz") {
		// The rows are repetitive: the fastest level compresses them to a fifth,
		// and higher levels gain little.
		f.zip, err = gzip.NewWriterLevel(f.file, gzip.BestSpeed)
		if err != nil {
			return nil, errors.Join(err, f.Discard())
		}
	}
	return f, nil
}

// Write implements [io.Writer].
func (f *File) Write(p []byte) (int, error) {
	if f.zip != nil {
		return f.zip.Write(p)
	}
	return f.file.Write(p)
}

// Commit completes the file and renames it into place, replacing any existing file.
// An incomplete file never appears at the path, even after an error.
func (f *File) Commit() error {
	var err error
	if f.zip != nil {
		err = f.zip.Close()
	}
	if f.direct {
		return errors.Join(err, f.file.Close())
	}
	if err == nil {
		err = f.file.Sync()
	}
	if err = errors.Join(err, f.file.Close()); err == nil {
		err = os.Rename(f.file.Name(), f.path)
	}
	if err != nil {
		return fmt.Errorf("complete %s: %w", f.path, errors.Join(err, os.Remove(f.file.Name())))
	}
	return atomicfile.SyncFolder(filepath.Dir(f.path))
}

// Discard closes the output and removes the temporary file.
func (f *File) Discard() error {
	err := f.file.Close()
	if f.direct {
		return err
	}
	return errors.Join(err, os.Remove(f.file.Name()))
}
