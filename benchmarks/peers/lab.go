package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
)

// lab holds the servers, programs and folder that all cases share.
type lab struct {
	process.Lab

	base      string // PocketBase's binary
	pg        *baseline.Postgres
	always    *baseline.Redis
	everysec  *baseline.Redis
	settings  []baseline.Setting
	fdatasync time.Duration
}

// pocketToolchain is the Go version that PocketBase's module requires.
const pocketToolchain = "go1.27.3"

// openLab builds the programs, starts the servers, and reads their durability settings.
func openLab(ctx context.Context) (l *lab, err error) {
	l = &lab{}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()

	if err := l.Open(ctx); err != nil {
		return l, err
	}
	if err := l.buildBase(ctx); err != nil {
		return l, err
	}

	if l.pg, err = baseline.OpenPostgres(ctx); err != nil {
		return l, err
	}
	l.Opened(l.pg.Close)
	if l.settings, err = l.pg.Durability(ctx); err != nil {
		return l, err
	}

	for _, r := range []struct {
		server *(*baseline.Redis)
		fsync  string
	}{{&l.always, "always"}, {&l.everysec, "everysec"}} {
		if *r.server, err = baseline.OpenRedis(ctx, r.fsync); err != nil {
			return l, err
		}
		l.Opened((*r.server).Close)
		durability, err := (*r.server).Durability(ctx, r.fsync)
		if err != nil {
			return l, err
		}
		l.settings = append(l.settings, durability...)
	}

	ofBase, err := l.baseSettings(ctx)
	if err != nil {
		return l, err
	}
	l.settings = append(l.settings, ofBase...)
	l.fdatasync, err = measureFdatasync(l.Dir)
	return l, err
}

// buildBase builds PocketBase.
func (l *lab) buildBase(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	module := filepath.Join(strings.TrimSpace(string(out)), "benchmarks", "peers", "pocketbase")
	l.base = filepath.Join(l.Dir, "pocketbase")
	return process.Build(ctx, module, l.base, ".", "GOTOOLCHAIN="+pocketToolchain, "GOWORK=off")
}

// measureFdatasync returns the median time to flush 8 kB, a lower bound on a commit's latency.
func measureFdatasync(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, "fdatasync")
	if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // the file's contents are never used
	block := make([]byte, 8192)
	took := make([]time.Duration, 200)
	for i := range took {
		if _, err := f.WriteAt(block, 0); err != nil {
			return 0, err
		}
		start := time.Now()
		if err := unix.Fdatasync(int(f.Fd())); err != nil { //nolint:gosec // a file descriptor fits in an int
			return 0, err
		}
		took[i] = time.Since(start)
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}
