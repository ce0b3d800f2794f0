package migrate

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"likectl/pkg/base/fileio/atomicfile"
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
	if err := atomicfile.Write(f.path, text, 0o600); err != nil {
		return false, err
	}
	f.text = text
	return true, nil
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
