package app

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"likectl/migrate"
	"likectl/migrate/regionsync"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/lifecycle"
	"likectl/pkg/mirror"
	"likectl/tiers/tier5"
)

// embeddedRegions runs a data folder's additional regions inside the first region's process. During a migration it
// acts as their [regionsync.Operator].
type embeddedRegions struct {
	first *Tier
	// server belongs to the first region. If it is nil or only migrates, no region has listeners.
	server *Server
	// running lists the regions, starting with the first. A stored slice is never changed.
	running atomic.Pointer[[]embeddedRegion]
	started atomic.Bool

	mu         sync.RWMutex // held while regions start or stop
	mirrors    lifecycle.Stack
	forwarders []*mirror.Forwarder // of the likes, in the order of running
}

type embeddedRegion struct {
	*Tier
	server *Server
}

// startEmbedded starts the other regions of the data folder, until the tier closes.
func (t *Tier) startEmbedded(ctx context.Context, s *Server) error {
	e := &embeddedRegions{first: t, server: s}
	e.running.Store(&[]embeddedRegion{{t, s}})
	t.embedded.Store(e)
	defer e.started.Store(true)
	t.opened.Push("embedded regions", e.close)
	record, err := migrate.Load(ctx, t.registry())
	names := t.stores.Regions.View().Regions
	if !record.Regional { // then the configuration may add regions
		names = slices.Concat(names, t.cfg.RegionNames())
	}
	for _, name := range names {
		if err == nil && e.tier(name) == nil {
			err = e.joinAndOpen(ctx, name)
		}
	}
	if err != nil {
		return asUsage(err)
	}
	return e.link(ctx)
}

// tier returns a running region, or nil.
func (e *embeddedRegions) tier(name string) *Tier {
	if e == nil {
		return nil
	}
	for _, r := range *e.running.Load() {
		if r.cfg.Region == name {
			return r.Tier
		}
	}
	return nil
}

// joinAndOpen joins and opens a region, unless a migration is still filling it.
func (e *embeddedRegions) joinAndOpen(ctx context.Context, name string) error {
	first, joined := e.first, false
	with := func(stores sides.RegionStores, f func(*tier5.Stores) error) error {
		s, release, err := first.openOther(ctx, e.config(name), stores)
		if err != nil {
			return err
		}
		defer release()
		return f(s)
	}
	err := with(sides.Databases, func(s *tier5.Stores) (err error) { joined, err = regionsync.HasJoined(ctx, s); return err })
	if err != nil || !joined && first.record.Active() {
		return err
	}
	if home := cmp.Or(e.tier(first.stores.Regions.View().Home), first); !joined {
		err = with(sides.WithLog, func(s *tier5.Stores) error {
			_, err := regionsync.Join(ctx, s, home.stores.Region(home.cfg), func(int) {})
			return err
		})
	}
	if err != nil {
		return err
	}
	return e.open(ctx, name)
}

// config returns a region's configuration: the server's, with the backends of the tier that it has migrated to.
func (e *embeddedRegions) config(name string) config.Config {
	of, _ := e.first.regionConfig(name) // every embedded name is known
	if e.server == nil {
		return of
	}
	cfg := e.server.cfg
	cfg.Tier, cfg.Embedded, cfg.Data, cfg.Roles, cfg.Region, cfg.Regions = of.Tier, true, of.Data, of.Roles, of.Region, of.Regions
	cfg.Postgres, cfg.Redis, cfg.Kafka, cfg.Cassandra = of.Postgres, of.Redis, of.Kafka, of.Cassandra
	return cfg
}

func (e *embeddedRegions) open(ctx context.Context, name string) (err error) {
	var r embeddedRegion
	if e.server == nil || e.server.tokens == nil {
		r.Tier, err = openHeadless(ctx, e.config(name))
	} else if r.server, err = e.serve(ctx, e.config(name)); err == nil {
		r.Tier = r.server.tier()
	}
	if err == nil {
		r.embedded.Store(e)
		e.running.Store(new(append(slices.Clone(*e.running.Load()), r)))
	}
	return err
}

// serve opens a region's server on the ports after the first region's, if those are free.
func (e *embeddedRegions) serve(ctx context.Context, cfg config.Config) (s *Server, err error) {
	n, first, log := len(*e.running.Load()), cfg, e.server.log.With("region", cfg.Region)
	cfg.Listen, cfg.AdminListen, err = portAfter(cfg.Listen, n), portAfter(cfg.AdminListen, n), syscall.EADDRINUSE
	if cfg.Listen != first.AdminListen && cfg.AdminListen != first.Listen { // those may not be bound yet
		s, err = openServer(ctx, cfg, log, false)
	}
	if errors.Is(err, syscall.EADDRINUSE) { // checking first would race with outgoing connections
		cfg.Listen, cfg.AdminListen = anyPort(cfg.Listen), anyPort(cfg.AdminListen)
		s, err = openServer(ctx, cfg, log, false)
	}
	if err == nil {
		log.Info("region started", "api", s.Addr(), "admin", s.AdminAddr())
	}
	return s, err
}

// Start implements [regionsync.Operator].
func (e *embeddedRegions) Start(ctx context.Context, name string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ctx = context.WithoutCancel(ctx); e.tier(name) == nil { // the region outlives this step
		if err := e.open(ctx, name); err != nil {
			return "", err
		}
	}
	return "", e.link(ctx)
}

// Mirror implements [regionsync.Operator].
func (e *embeddedRegions) Mirror(ctx context.Context) (string, error) { return "", e.awaitMirrors(ctx) }

// Stop implements [regionsync.Operator].
func (e *embeddedRegions) Stop(ctx context.Context, name string) (string, error) {
	if err := e.stop(context.WithoutCancel(ctx), name); err != nil {
		return "", err
	}
	if left, err := leftInSpool(ctx, e.config(name).Data); left == 0 {
		return "", err
	}
	_, err := e.Start(ctx, name)
	return name + " is applying its spool", err
}

func (e *embeddedRegions) stop(ctx context.Context, name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := *e.running.Load()
	i := slices.IndexFunc(all, func(r embeddedRegion) bool { return r.cfg.Region == name })
	if i < 0 {
		return nil
	}
	e.running.Store(new(slices.Concat(all[:i], all[i+1:])))
	ctx, cancel := context.WithTimeout(ctx, e.first.cfg.Stop)
	defer cancel()
	return errors.Join(e.link(ctx), all[i].stop(ctx))
}

func (r embeddedRegion) stop(ctx context.Context) error {
	if r.server != nil {
		return r.server.opened.Close(ctx, r.log)
	}
	return r.opened.Close(ctx, r.log)
}

// Discard implements [regionsync.Operator].
func (e *embeddedRegions) Discard(name string) error {
	folder := filepath.Join(e.first.cfg.Data, "regions")
	defer func() { _ = os.Remove(folder) }() // only if it is empty
	return os.RemoveAll(filepath.Join(folder, name))
}

// close first stops the mirrors and the workers, which use other regions' stores.
func (e *embeddedRegions) close(ctx context.Context) error {
	all, err := *e.running.Load(), e.mirrors.Close(ctx, e.first.log)
	for _, r := range all {
		r.stopRegionWorkers()
	}
	for _, r := range all[1:] {
		err = errors.Join(err, r.stop(ctx))
	}
	return err
}

// banner lists the addresses of all regions.
func (e *embeddedRegions) banner() string {
	var b strings.Builder
	b.WriteString("  then read the count in another region; all accept the same tokens:\n\n")
	for _, r := range *e.running.Load() {
		fmt.Fprintf(&b, "  %-9s http://%s, admin http://%s", r.cfg.Region, r.server.Addr(), r.server.AdminAddr())
		if r.stores.Regions.IsHome() {
			b.WriteString(" (home)")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// portAfter returns the address n ports after another. Port 0 stays 0.
func portAfter(address string, n int) string {
	host, text, _ := net.SplitHostPort(address) // the configuration is checked
	if port, _ := strconv.Atoi(text); port != 0 && port+n <= math.MaxUint16 {
		return net.JoinHostPort(host, strconv.Itoa(port+n))
	}
	return anyPort(address)
}

func anyPort(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, "0")
}

// shareSecret creates a region's folder, and gives it the first region's secret.
func shareSecret(data string, secret []byte) error {
	has, err := datadir.Secret(data)
	if err == nil && !bytes.Equal(has, secret) {
		err = os.WriteFile(datadir.SecretIn(data), secret, 0o600)
	}
	return err
}
