package migrate

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// File is the registry of an embedded service, which has only one process. It keeps the migration record in a
// file and the list of instances in memory. Only the process that has locked the data folder may write the
// file.
type File struct {
	path string

	mu    sync.Mutex
	text  []byte
	peers []Peer
}

// OpenFile reads the record at a path, if there is one.
func OpenFile(path string) (*File, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &File{path: path, text: text}, nil
}

// LoadMigration implements [Registry].
func (f *File) LoadMigration(context.Context) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text, nil
}

// SaveMigration implements [Registry]. It needs no fence, because the data folder is locked.
func (f *File) SaveMigration(_ context.Context, version int64, text []byte, _ []string) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if old, err := Parse(f.text); err != nil || old.Version >= version {
		return false, err
	}
	if err := replace(f.path, text); err != nil {
		return false, err
	}
	f.text = text
	return true, nil
}

// replace gives a file new contents, atomically and durably.
func replace(path string, text []byte) error {
	next, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = next.Write(text)
	if err := errors.Join(err, next.Sync(), next.Close()); err != nil {
		return err
	}
	if err := os.Rename(next.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Heartbeat implements [Registry].
func (f *File) Heartbeat(_ context.Context, name string, state []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.peers = []Peer{{Name: name, State: state}}
	return nil
}

// Peers implements [Registry].
func (f *File) Peers(context.Context, time.Duration) ([]Peer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peers, nil
}

// RemovePeer implements [Registry].
func (f *File) RemovePeer(context.Context, string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.peers = nil
	return nil
}
