// Package datadir manages the data folder. The folder holds the embedded SQLite database, the secret
// that signs tokens, and a lock file that prevents two processes from using the folder at once.
//
//	likectl-data/       0700
//	  lock              held with flock(2) while a process uses the store; names its pid
//	  secret            32 random bytes, 0600
//	  server.json       the addresses of the server that runs on the folder
//	  likes.db          the database (and likes.db-wal, likes.db-shm beside it)
//
// The lock is advisory. The kernel releases it when the process ends, even after kill -9, so a crash never leaves the
// folder locked. The pid in the lock file is only informational. The package needs a Unix system. Like SQLite's
// write-ahead log, it also needs a local file system.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Default is the folder that commands use unless told otherwise.
const Default = "./likectl-data"

const (
	lockName     = "lock"
	secretName   = "secret"
	databaseName = "likes.db"
)

// Dir is a locked data folder.
type Dir struct {
	path   string
	secret []byte
	lock   *os.File
}

// Open locks the folder for this process and loads its secret. It creates the folder and the
// secret if they are missing. It returns a [*LockedError] if another process has the folder open.
func Open(path string) (*Dir, error) {
	path, err := create(path)
	if err != nil {
		return nil, err
	}
	lock, err := acquire(path)
	if err != nil {
		return nil, err
	}
	secret, err := loadOrCreate(path)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return &Dir{path: path, secret: secret, lock: lock}, nil
}

// Path returns the folder's absolute path.
func (d *Dir) Path() string { return d.path }

// Database returns the path of the SQLite file, which may not exist yet.
func (d *Dir) Database() string { return DatabaseIn(d.path) }

// DatabaseIn returns the path of the SQLite file of a data folder.
func DatabaseIn(path string) string { return filepath.Join(path, databaseName) }

// SecretIn returns the path of the secret of a data folder.
func SecretIn(path string) string { return filepath.Join(path, secretName) }

// Secret returns a copy of the folder's secret, which is [SecretSize] bytes long.
func (d *Dir) Secret() []byte { return append([]byte(nil), d.secret...) }

// Close releases the lock. The caller must close the folder's database first.
func (d *Dir) Close() error {
	if err := d.lock.Close(); err != nil {
		return fmt.Errorf("unlock data folder %s: %w", d.path, err)
	}
	return nil
}

// create creates the folder and its parents. It returns the absolute path, which
// stays valid if the working directory changes.
func create(path string) (string, error) {
	if path == "" {
		return "", errors.New("open data folder: its path is empty; name one with --data DIR")
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("open data folder %s: %w", path, err)
	}
	if err := os.MkdirAll(abs, 0o700); err != nil {
		return "", fmt.Errorf("create data folder: %w; name another one with --data DIR", err)
	}
	return abs, nil
}

// exists reports whether err means that a file already exists.
func exists(err error) bool { return errors.Is(err, fs.ErrExist) }
