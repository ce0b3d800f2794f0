package importer

import (
	"bufio"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"

	"likectl/pkg/likes"
)

// tempFolder is on a disk, whereas /tmp is often in memory.
func tempFolder() string { return cmp.Or(os.Getenv("TMPDIR"), "/var/tmp") }

func tempFileError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("keep the rows in a temporary file: %w; TMPDIR chooses its folder", err)
}

// spool keeps any number of rows in a temporary file, to be read once in the same order.
type spool[T any] struct {
	file    *os.File
	encoder *gob.Encoder
	batch   []T
}

func newSpool[T any]() (*spool[T], error) {
	file, err := os.CreateTemp(tempFolder(), "likectl-")
	if err != nil {
		return nil, tempFileError(err)
	}
	_ = os.Remove(file.Name()) // so that not even a crash leaves users' likes behind
	return &spool[T]{file: file, encoder: gob.NewEncoder(file)}, nil
}

func (s *spool[T]) add(row T) error {
	s.batch = append(s.batch, row)
	if len(s.batch) < likes.MaxApply {
		return nil
	}
	return s.flush()
}

func (s *spool[T]) flush() error {
	if len(s.batch) == 0 {
		return nil
	}
	err := s.encoder.Encode(s.batch)
	s.batch = s.batch[:0]
	return tempFileError(err)
}

// each passes the rows to visit, up to [likes.MaxApply] at a time.
func (s *spool[T]) each(ctx context.Context, visit func([]T) error) error {
	if err := s.flush(); err != nil {
		return err
	}
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return tempFileError(err)
	}

	decoder := gob.NewDecoder(bufio.NewReader(s.file))
	for ctx.Err() == nil {
		var batch []T
		err := decoder.Decode(&batch)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return tempFileError(err)
		}
		if err := visit(batch); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// close deletes the file. It may be called on nil.
func (s *spool[T]) close() {
	if s != nil {
		_ = s.file.Close() // its rows are no longer needed
	}
}
