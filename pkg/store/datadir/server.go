package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"likectl/pkg/base/retry"
)

const serverName = "server.json"

// Server tells commands how to reach the server that runs on a data folder.
type Server struct {
	// API and Admin are the addresses of its listeners.
	API   string `json:"api,omitempty"`
	Admin string `json:"admin"`
	// Issuer and Audience are what it expects in tokens.
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
	Region   string `json:"region,omitempty"`
}

// Announce makes [Running] return s until the result is closed or the process ends. The file stays locked for that long,
// so an address that another program has taken since is never used. Of several servers on one folder, the first counts.
func Announce(ctx context.Context, path string, s Server) (io.Closer, error) {
	f, err := os.OpenFile(filepath.Join(path, serverName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = flock(f)
	for try := 0; try < 3 && errors.Is(err, syscall.EWOULDBLOCK) && retry.Sleep(ctx, 10*time.Millisecond) == nil; try++ {
		err = flock(f) // Running holds the lock for a moment
	}
	if err == nil {
		err = errors.Join(f.Truncate(0), json.NewEncoder(f).Encode(s))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// LastAnnounced returns the server that runs on a data folder, or else the last one that ran there. The addresses of a
// stopped server may be another program's by now.
func LastAnnounced(path string) (s Server, ok bool) {
	text, err := os.ReadFile(filepath.Join(path, serverName))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	return s, err == nil
}

// Running returns the server that runs on a data folder, if there is one.
func Running(path string) (s Server, ok bool) {
	f, err := os.Open(filepath.Join(path, serverName))
	if err != nil {
		return s, false
	}
	defer func() { _ = f.Close() }()
	ok = locked(f) && json.NewDecoder(f).Decode(&s) == nil
	return s, ok
}
