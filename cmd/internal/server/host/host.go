// Package host runs a process's tier, and replaces it during a migration without dropping a request.
package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// Host opens, swaps and closes a process's tiers as a migration requires. Each tier runs in a [Stack].
//
// The [migrate.Node] calls Follow and Describe from one goroutine, and calls Move only while Follow is not running.
type Host struct {
	front
	Config config.Config
	Log    *slog.Logger
	Hooks  tiers.Hooks
	// RegionMetrics is called for each stack of tier 5.
	RegionMetrics func() *telemetry.Regions
	// Server is nil in a process that only carries out a migration.
	Server Server
	// Stopping is set during shutdown. If a stack begins to serve during shutdown, it reports that it is not ready.
	Stopping atomic.Bool
	Node     *migrate.Node

	stacks []*Stack
	base   config.Config // has the rules that stay if the current migration is rolled back
	// moving has the stacks of the last [Host.Move], for the goroutine that drives it.
	moving atomic.Pointer[[]*Stack]
}

// Server is the part of a process that answers requests.
type Server interface {
	service.Server
	// AddHandlers sets the handlers and workers of a new stack.
	AddHandlers(context.Context, *Stack) error
}

var (
	_ migrate.Host           = (*Host)(nil)
	_ migrate.RecountingHost = (*Host)(nil)
)

// Describe implements [migrate.Host].
func (h *Host) Describe() migrate.Member {
	m := migrate.Member{Tier: h.Serving().Assembly.Migration.Side.Tier, Aggregates: true, Databases: migrate.DatabasesOf(h.Serving().Assembly.Config.Regions...)}
	m.Rules = h.Serving().rules
	for _, s := range h.stacks {
		m.Aggregates = m.Aggregates && (!s.Assembly.Migration.Side.Needs().Log || s.Assembly.Tier.Behind != nil)
		for _, b := range s.Assembly.Tier.Backends {
			if !b.Up() {
				m.Down = b.Name()
			}
		}
	}
	if waiting := h.Serving().Assembly.LocalSpool(); waiting != nil {
		m.Spooled = waiting.Len()
		m.HasSpool = h.Config.Has(config.RoleAPI) && h.Serving().Assembly.Migration.Side.Needs().Cache
	}
	return m
}

// Follow implements [migrate.Host].
func (h *Host) Follow(ctx context.Context, r migrate.Record) error {
	h.Serving().Assembly.Migration.Follow(&r)
	wanted := planner.OpenSides(h.Config, &r)
	h.closeUnwanted(ctx, wanted)
	serving, err := h.open(ctx, &r, wanted[0])
	if err != nil {
		return err
	}

	cached := slices.ContainsFunc(wanted, func(s migrate.Side) bool { return s.Needs().Cache && (r.Mixed() || s == wanted[0]) })
	if err := serving.Assembly.SetCached(ctx, cached); err != nil {
		return err
	}
	if err := h.takeOver(ctx, &r, serving); err != nil {
		return err
	}
	serving.Assembly.Tier.SetRole(planner.Role(&r))
	if err := h.serve(ctx, serving); err != nil {
		return err
	}

	h.closeUnwanted(ctx, wanted)
	if !wanted[0].Embedded {
		serving.Assembly.SaveHints(&r)
	}
	if err := h.commitRules(ctx, &r, serving.Assembly); err != nil {
		return err
	}

	// Open the standby if the step has one. Otherwise record the serving tier in the store.
	switch {
	case len(wanted) > 1:
		_, err = h.open(ctx, &r, wanted[1])
	case serving.Assembly.Databases.ForMigration && h.Server != nil:
		err = serving.Assembly.Databases.RecordProfile(ctx)
	case serving.Assembly.Databases.ForMigration:
		err = serving.Assembly.Databases.RecordTier(ctx)
	}
	return err
}

// Move implements [migrate.Host].
func (h *Host) Move(r migrate.Record) (migrate.Move, error) {
	h.moving.Store(new(slices.Clone(h.stacks)))
	if r.Exclusive() {
		return h.crossStore(&r)
	}
	open := tables.Map(h.stacks, func(s *Stack) *planner.Tier { return s.Assembly.AsSide() })
	return h.Serving().Assembly.AsSide().Move(h.Config, &r, open), nil
}

// Recounting implements [migrate.RecountingHost].
func (h *Host) Recounting(ctx context.Context) (string, error) {
	for _, s := range *h.moving.Load() {
		if progress, err := s.Assembly.Tier.Recounting(ctx); progress != "" || err != nil {
			return progress, err
		}
	}
	return "", nil
}

// serve sends the requests to a stack, and makes the previous stack a standby.
func (h *Host) serve(ctx context.Context, to *Stack) error {
	from := h.Serving()
	if from == to {
		return nil
	}
	if from != nil {
		_ = from.Workers.Close(ctx, h.Log) // Close logs its own errors
		to.forgetCatalog()
		defer to.forgetCatalog() // clear the caches again, because requests in flight may still change the catalog
	}
	if err := h.swap(ctx, to); err != nil {
		return err
	}
	if from != nil && from.Assembly.Migration.Side.Embedded != to.Assembly.Migration.Side.Embedded {
		to.Assembly.RecordFolder(ctx)
	}
	if from != nil {
		from.Assembly.Tier.SetRole(tiers.Standby)
	}
	if h.Stopping.Load() {
		to.Health.Stopping()
	}
	to.startFeed(ctx)
	if to.StartWorkers == nil {
		return nil
	}
	return to.StartWorkers(ctx)
}

// forgetCatalog clears the caches of visibility settings and text ids. While s was the standby, these caches missed the
// changes that were made through the serving tier.
func (s *Stack) forgetCatalog() {
	s.Assembly.Journal.Touch(journal.All)
	s.Visibility.ForgetItem(likes.Item{}) // also drops the cached fact that no item is restricted
}

// closeUnwanted closes every stack that is neither serving nor one of the given sides.
func (h *Host) closeUnwanted(ctx context.Context, wanted []migrate.Side) {
	h.stacks = slices.DeleteFunc(h.stacks, func(s *Stack) bool {
		if s == h.Serving() || slices.ContainsFunc(wanted, s.Assembly.Migration.Side.Same) {
			return false
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), h.Config.Stop)
		defer cancel()
		_ = s.close(ctx) // close logs its own errors
		return true
	})
}

// find returns the open stack that runs the given side of the migration, or nil.
func (h *Host) find(side migrate.Side) *Stack {
	if i := slices.IndexFunc(h.stacks, func(s *Stack) bool { return s.Assembly.Migration.Side.Same(side) }); i >= 0 {
		return h.stacks[i]
	}
	return nil
}

// warmUp is how long a new stack may take to become ready.
const warmUp = 10 * time.Second

// open returns the stack that runs the given side of the migration. If no such stack exists, it opens one as a standby.
func (h *Host) open(ctx context.Context, r *migrate.Record, side migrate.Side) (*Stack, error) {
	if s := h.find(side); s != nil {
		return s, nil
	}
	s, err := h.openSide(ctx, r, side)
	if err != nil {
		return nil, fmt.Errorf("open %v: %w", side, err)
	}
	for began := time.Now(); ; {
		if err = s.Ready(ctx); err == nil || time.Since(began) > warmUp || retry.Sleep(ctx, 50*time.Millisecond) != nil {
			break
		}
	}
	// A tier that is not ready is an error only in the Copying step. In later steps the tier has data of its own, and
	// must open even while a backend is down.
	if err != nil && r.Step == migrate.Copying {
		return nil, errors.Join(fmt.Errorf("%v is not ready: %w", side, err), s.close(context.WithoutCancel(ctx)))
	}
	h.stacks = append(h.stacks, s)
	return s, nil
}

func (h *Host) openSide(ctx context.Context, r *migrate.Record, side migrate.Side) (*Stack, error) {
	cfg, err := planner.Checked(h.Config, r, side)
	if err != nil {
		return nil, err
	}
	serving := h.Serving().Assembly
	if cfg, err = h.withRules(cfg, r, side); err != nil {
		return nil, err
	}
	// A move between SQLite and Postgres copies the item types, so that move does not register them here.
	a, err := serving.OpenSide(ctx, cfg, side, service.Options{Serve: true, Hooks: h.Hooks, Register: !r.Exclusive()})
	if err == nil && side.Embedded == serving.Migration.Side.Embedded {
		a, err = a.OrClose(ctx, planner.CheckSameService(ctx, a.Migration.Registry, r))
	}
	if err != nil {
		return nil, err
	}
	if !r.Committed() {
		a.Base = h.base
	}
	return h.newStack(ctx, a)
}

// close stops the workers of all stacks, and then closes the stacks.
func (h *Host) close(ctx context.Context) (err error) {
	for _, s := range h.stacks {
		err = errors.Join(err, s.Workers.Close(ctx, h.Log))
	}
	for _, s := range h.stacks {
		err = errors.Join(err, s.close(ctx))
	}
	return err
}

// registry forwards each call to the registry of the stack that currently serves.
type registry struct{ h *Host }

func (r registry) now() migrate.Registry { return r.h.Serving().Assembly.Migration.Registry }

func (r registry) LoadMigration(ctx context.Context) ([]byte, error) {
	return r.now().LoadMigration(ctx)
}

func (r registry) SaveMigration(ctx context.Context, version int64, record []byte, writers []string) (bool, error) {
	return r.now().SaveMigration(ctx, version, record, writers)
}

func (r registry) Heartbeat(ctx context.Context, name string, state []byte) error {
	return r.now().Heartbeat(ctx, name, state)
}

func (r registry) Peers(ctx context.Context, forget time.Duration) ([]migrate.Peer, error) {
	return r.now().Peers(ctx, forget)
}

func (r registry) RemovePeer(ctx context.Context, name string) error {
	return r.now().RemovePeer(ctx, name)
}
