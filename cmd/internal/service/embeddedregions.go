package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/migrate/regionsync"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka/mirror"
)

// embeddedRegions runs all regions of an embedded service in one process. The first region owns the data folder and
// starts the other regions. During a migration, embeddedRegions is the [regionsync.Operator].
type embeddedRegions struct {
	first *Assembly
	// server belongs to the first region. If it is nil, no region has listeners.
	server Server
	// running lists the regions, starting with the first. A stored slice is never changed.
	running atomic.Pointer[[]EmbeddedRegion]
	started atomic.Bool

	mu         sync.RWMutex // held while regions start or stop
	mirrors    lifecycle.Stack
	forwarders []*mirror.Forwarder // forwarders[i] copies the log of running[i]
}

// EmbeddedRegion is a region that runs in this process. Its Server may be nil.
type EmbeddedRegion struct {
	*Assembly
	Server Server
}

// Server has the listeners of an embedded region.
type Server interface {
	// ServeRegion starts another server like this one, for the nth region.
	ServeRegion(ctx context.Context, cfg config.Config, n int) (EmbeddedRegion, error)
	Close(context.Context) error
}

func (e *embeddedRegions) config(name string) config.Config {
	cfg, _ := e.first.Regions.peers.ConfigOf(name) // the lookup cannot fail for an embedded region
	return cfg
}

// StartEmbedded starts the other regions of the data folder. They run until t is closed.
func (a *Assembly) StartEmbedded(ctx context.Context, s Server) error {
	e := &embeddedRegions{first: a, server: s}
	e.running.Store(&[]EmbeddedRegion{{a, s}})
	a.Regions.embedded.Store(e)
	defer e.started.Store(true)
	a.opened.Push("embedded regions", e.close)
	record, err := migrate.Load(ctx, a.Migration.Registry)
	names := a.Stores.Regions.View().Regions
	if !record.Regional { // the configuration may add regions until a migration has involved tier 5
		names = slices.Concat(names, a.Config.RegionNames())
	}
	for _, name := range names {
		if err == nil && e.first.Regions.embeddedTier(name) == nil {
			err = e.joinAndOpen(ctx, name)
		}
	}
	if err != nil {
		return usageerr.Mark(err)
	}
	return e.restartMirrors(ctx)
}

// joinAndOpen opens a region. If the region has not joined the service yet, joinAndOpen first copies the home region's
// data to it. During a migration it skips such a region, because the migration copies the data.
func (e *embeddedRegions) joinAndOpen(ctx context.Context, name string) error {
	s, release, err := e.first.Regions.openOther(ctx, e.config(name), planner.Databases)
	if err != nil {
		return err
	}
	joined, err := regionsync.HasJoined(ctx, s)
	if release(); err != nil || !joined && e.first.Migration.Record.Active() {
		return err
	}
	if home := cmp.Or(e.first.Regions.embeddedTier(e.first.Stores.Regions.View().Home), e.first); !joined {
		if s, release, err = e.first.Regions.openOther(ctx, e.config(name), planner.WithLog); err != nil {
			return err
		}
		_, err = regionsync.Join(ctx, s, home.Databases.Region(), func(int) {})
		if release(); err != nil {
			return err
		}
	}
	return e.open(ctx, name)
}

func (e *embeddedRegions) open(ctx context.Context, name string) (err error) {
	var r EmbeddedRegion
	if e.server == nil {
		r.Assembly, err = openHeadless(ctx, e.config(name))
	} else {
		r, err = e.server.ServeRegion(ctx, e.config(name), len(*e.running.Load()))
	}
	if err == nil {
		r.Regions.embedded.Store(e)
		e.running.Store(new(append(slices.Clone(*e.running.Load()), r)))
	}
	return err
}

// Start implements [regionsync.Operator].
func (e *embeddedRegions) Start(ctx context.Context, name string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ctx = context.WithoutCancel(ctx); e.first.Regions.embeddedTier(name) == nil { // the region outlives this step
		if err := e.open(ctx, name); err != nil {
			return "", err
		}
	}
	return "", e.restartMirrors(ctx)
}

// Mirror implements [regionsync.Operator].
func (e *embeddedRegions) Mirror(ctx context.Context) (string, error) { return "", e.awaitMirrors(ctx) }

// Stop implements [regionsync.Operator].
func (e *embeddedRegions) Stop(ctx context.Context, name string) (string, error) {
	if err := e.stop(context.WithoutCancel(ctx), name); err != nil {
		return "", err
	}
	if left, err := backlogs.InSpool(ctx, e.config(name).Data); left == 0 {
		return "", err
	}
	_, err := e.Start(ctx, name)
	return name + " is applying its spool", err
}

func (e *embeddedRegions) stop(ctx context.Context, name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := *e.running.Load()
	i := slices.IndexFunc(all, func(r EmbeddedRegion) bool { return r.Config.Region == name })
	if i < 0 {
		return nil
	}
	e.running.Store(new(slices.Concat(all[:i], all[i+1:])))
	ctx, cancel := context.WithTimeout(ctx, e.first.Config.Stop)
	defer cancel()
	return errors.Join(e.restartMirrors(ctx), all[i].stop(ctx))
}

func (r EmbeddedRegion) stop(ctx context.Context) error {
	if r.Server != nil {
		return r.Server.Close(ctx)
	}
	return r.opened.Close(ctx, r.log)
}

// Discard implements [regionsync.Operator].
func (e *embeddedRegions) Discard(name string) error {
	folder := filepath.Join(e.first.Config.Data, "regions")
	defer func() { _ = os.Remove(folder) }() // Remove succeeds only if the folder is empty
	return os.RemoveAll(filepath.Join(folder, name))
}

// close stops the additional regions. It stops all mirrors and workers first, because they use the stores of other regions.
func (e *embeddedRegions) close(ctx context.Context) error {
	all, err := *e.running.Load(), e.mirrors.Close(ctx, e.first.log)
	for _, r := range all {
		r.Regions.StopWorkers()
	}
	for _, r := range all[1:] {
		err = errors.Join(err, r.stop(ctx))
	}
	return err
}

// copySecret creates a region's folder, and gives it the first region's secret.
func copySecret(data string, secret []byte) error {
	has, err := datadir.Secret(data)
	if err == nil && !bytes.Equal(has, secret) {
		err = os.WriteFile(datadir.SecretIn(data), secret, 0o600)
	}
	return err
}
