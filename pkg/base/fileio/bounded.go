package fileio

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

// ReadAll reads until EOF, and fails if the input exceeds the limit.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		return nil, fmt.Errorf("it has more than %d bytes", limit)
	}
	return b, err
}

// ReadFile reads a regular file, and fails if it exceeds the limit.
func ReadFile(name string, limit int64) ([]byte, error) {
	// O_NONBLOCK avoids blocking on a named pipe. The file type is checked on the open
	// file, because with an earlier check the file could be replaced before it is opened.
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // nothing was written
	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("it is no regular file")
	}
	return ReadAll(file, limit)
}
