package fileio

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// This file periodically reloads small files. An invalid version is logged, and the last good one stays in use.

// ReloadConfig describes the file to reload. Only Read is optional.
type ReloadConfig struct {
	// Name identifies the file in errors and logs, such as "token_file".
	Name string
	Path string
	// MaxBytes bounds the file.
	MaxBytes int64
	// Every is how often the file is read again.
	Every time.Duration
	// Use validates and applies the file's text, in UTF-8. It is called by Open and after each change, never
	// concurrently.
	Use func(doc []byte) error
	// Read is called with the result of each reload. It is not called for the first read, whose error Open
	// returns.
	Read func(err error)
	Log  *slog.Logger
}

// Reloader is a file that is reloaded periodically until Close.
type Reloader struct {
	cfg       ReloadConfig
	sum       [sha256.Size]byte // hash of the current version; zero before the first read
	complaint string            // the error that was logged last, or "" after a successful read
	stop      context.CancelFunc
	ended     sync.WaitGroup
}

// Reload loads the file, and reloads it until Close. Errors are ErrInvalid and name the file.
func Reload(ctx context.Context, cfg ReloadConfig) (*Reloader, error) {
	if cfg.Every <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "%s is read every %v, want more than 0", cfg.Name, cfg.Every)
	}
	f := &Reloader{cfg: cfg}
	if _, err := f.read(); err != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "%w", err)
	}
	ctx, f.stop = context.WithCancel(context.WithoutCancel(ctx))
	f.ended.Go(func() { f.follow(ctx) })
	return f, nil
}

// Close stops reloading. It does nothing on a nil File.
func (f *Reloader) Close() {
	if f != nil {
		f.stop()
		f.ended.Wait()
	}
}

func (f *Reloader) follow(ctx context.Context) {
	tick := time.NewTicker(f.cfg.Every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f.refresh()
		}
	}
}

// refresh reloads the file, and logs a change or a failure. It does not log the same failure twice in a row.
func (f *Reloader) refresh() {
	changed, err := f.read()
	if f.cfg.Read != nil {
		f.cfg.Read(err)
	}
	complaint := ""
	if err != nil {
		complaint = err.Error()
	}
	switch {
	case err != nil && complaint != f.complaint:
		f.cfg.Log.Error("cannot reload a file; its last good version stays in use", "file", f.cfg.Name, "error", err)
	case err == nil && (changed || f.complaint != ""):
		f.cfg.Log.Info("a file was reloaded", "file", f.cfg.Name, "changed", changed)
	}
	f.complaint = complaint
}

// read applies the file if it has changed. It compares contents, because modification times are unreliable.
func (f *Reloader) read() (changed bool, err error) {
	doc, err := ReadFile(f.cfg.Path, f.cfg.MaxBytes)
	if err == nil {
		doc, err = Text(doc)
	}
	if err != nil {
		return false, fmt.Errorf("%s %s: %w", f.cfg.Name, f.cfg.Path, err)
	}
	sum := sha256.Sum256(doc)
	if sum == f.sum {
		return false, nil
	}
	if err := f.cfg.Use(doc); err != nil {
		return false, fmt.Errorf("%s %s: %w", f.cfg.Name, f.cfg.Path, err)
	}
	f.sum = sum
	return true, nil
}
