package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/spool"
	"likectl/pkg/telemetry"
	"likectl/tiers"
)

// host opens, swaps and closes a server's stacks as a migration asks. Its node calls Follow and
// Describe from one goroutine, and Move only while Follow is not running.
type host struct {
	front
	s      *Server
	stacks []*stack
	local  *local
	spool  atomic.Pointer[spool.Spool] // nil: no tier has needed one
	// striped is the open tier that keeps its edges in Cassandra; nil if there is none.
	striped atomic.Pointer[Tier]
	// followed is the record that Follow was last given.
	followed atomic.Pointer[migrate.Record]
	// regionMetrics is registered by the first stack of tier 5.
	regionMetrics *telemetry.Regions
}

var _ migrate.Host = (*host)(nil)

// instanceName stays the same across restarts, and differs between instances that run at once.
func instanceName(cfg config.Config) string {
	name, _ := os.Hostname()
	data, _ := filepath.Abs(cfg.Data)
	return fmt.Sprintf("%s,%s,%s", name, cfg.AdminListen, data)
}

// Describe implements [migrate.Host].
func (h *host) Describe() migrate.Member {
	m := migrate.Member{Tier: h.serving.Load().tier.side.Tier, Aggregates: true}
	for _, s := range h.stacks {
		m.Aggregates = m.Aggregates && (!s.tier.side.Needs().Log || s.tier.Behind != nil)
		for _, b := range s.tier.Backends {
			if !b.Up() {
				m.Down = b.Name()
			}
		}
	}
	if waiting := h.spool.Load(); waiting != nil {
		m.Spooled = waiting.Len()
	}
	return m
}

// Follow implements [migrate.Host].
func (h *host) Follow(ctx context.Context, r migrate.Record) error {
	h.followed.Store(&r)
	wanted := sides.Open(h.s.cfg, &r)
	h.keep(ctx, wanted)
	serving, err := h.open(ctx, &r, wanted[0])
	if err != nil {
		return err
	}
	if db := h.local.db; db != nil {
		if err := db.SetCached(ctx, slices.ContainsFunc(wanted, func(s migrate.Side) bool { return s.Needs().Cache && (r.Mixed() || s == wanted[0]) })); err != nil {
			return err
		}
	}
	if err := h.takeOver(ctx, &r, serving); err != nil {
		return err
	}
	serving.tier.SetRole(sides.Role(&r))
	if err := h.serve(ctx, serving); err != nil {
		return err
	}
	h.keep(ctx, wanted)
	if !wanted[0].Embedded {
		text, _ := json.Marshal(r)
		_ = os.WriteFile(hintIn(h.s.cfg.Data), text, 0o600) // the folder of tier 1 may be read-only
	}
	if len(wanted) > 1 {
		_, err = h.open(ctx, &r, wanted[1])
	} else if serving.tier.placed && h.s.tokens != nil { // a command may lack the servers' ids and counters
		err = serving.tier.recordProfile(ctx)
	}
	return err
}

// Move implements [migrate.Host].
func (h *host) Move(r migrate.Record) (migrate.Move, error) {
	if r.Exclusive() {
		return h.crossStore(&r)
	}
	open := make([]*sides.Tier, len(h.stacks))
	for i, s := range h.stacks {
		open[i] = s.tier.asSide()
	}
	return h.serving.Load().tier.asSide().Move(h.s.cfg, &r, open), nil
}

func (h *host) record() *migrate.Record { return h.followed.Load() }

// serve sends the requests to a stack, and makes the previous stack a standby.
func (h *host) serve(ctx context.Context, to *stack) error {
	from := h.serving.Load()
	if from == to {
		return nil
	}
	if from != nil {
		_ = from.workers.Close(ctx, h.s.log) // errors are logged there
		to.forgetCatalog()
		defer to.forgetCatalog() // for the requests in flight
	}
	if err := h.swap(ctx, to); err != nil {
		return err
	}
	if from != nil {
		from.tier.SetRole(tiers.Standby)
	}
	if h.s.stopping.Load() {
		to.health.Stopping()
	}
	return to.startWorkers(ctx)
}

// forgetCatalog drops the cached visibility and text ids of a standby, which has not seen the
// changes made through the other stack.
func (s *stack) forgetCatalog() {
	s.tier.journal.Touch(journal.All)
	s.visibility.ForgetItem(likes.Item{}) // also drops "nothing is restricted"
}

// keep closes every stack that is neither serving nor one of the given sides.
func (h *host) keep(ctx context.Context, wanted []migrate.Side) {
	h.stacks = slices.DeleteFunc(h.stacks, func(s *stack) bool {
		if s == h.serving.Load() || slices.ContainsFunc(wanted, s.tier.side.Same) {
			return false
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), h.s.cfg.Stop)
		defer cancel()
		h.striped.CompareAndSwap(s.tier, nil)
		_ = s.close(ctx) // errors are logged there
		return true
	})
}

// find returns the open stack of a side; nil if there is none.
func (h *host) find(side migrate.Side) *stack {
	if i := slices.IndexFunc(h.stacks, func(s *stack) bool { return s.tier.side.Same(side) }); i >= 0 {
		return h.stacks[i]
	}
	return nil
}

// warmUp is how long a new stack may take to become ready.
const warmUp = 10 * time.Second

// open returns the stack of a side, which it opens as a standby if need be.
func (h *host) open(ctx context.Context, r *migrate.Record, side migrate.Side) (*stack, error) {
	if s := h.find(side); s != nil {
		return s, nil
	}
	s, err := h.openSide(ctx, r, side)
	if err != nil {
		return nil, fmt.Errorf("open %v: %w", side, err)
	}
	for began := time.Now(); ; {
		if err = s.ready(ctx); err == nil || time.Since(began) > warmUp || retry.Sleep(ctx, 50*time.Millisecond) != nil {
			break
		}
	}
	// Later on the tier has data of its own, and is needed even while a backend is down.
	if err != nil && r.Step == migrate.Copying {
		return nil, errors.Join(fmt.Errorf("%v is not ready: %w", side, err), s.close(context.WithoutCancel(ctx)))
	}
	h.add(s)
	return s, nil
}

func (h *host) add(s *stack) {
	h.stacks, h.local = append(h.stacks, s), s.tier.local
	h.spool.Store(h.local.spool)
	if s.tier.side.Needs().Registers {
		h.striped.Store(s.tier)
	}
}

func (h *host) openSide(ctx context.Context, r *migrate.Record, side migrate.Side) (*stack, error) {
	cfg, err := sides.Checked(h.s.cfg, r, side)
	if err != nil {
		return nil, err
	}
	t := &Tier{log: h.s.log, local: h.local, side: side, placed: true}
	err = t.open(ctx, cfg, tiers.Options{Serve: true, Hooks: h.s.hooks, Log: h.s.log, Role: tiers.Standby, Migrating: r.Active()}, !r.Exclusive()) // item types are copied
	serving := h.serving.Load().tier
	if err == nil && side.Embedded == serving.side.Embedded {
		err = sides.CheckSameService(ctx, t.registry(), r)
	}
	if err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	t.Secret = serving.Secret
	return h.s.newStack(ctx, t)
}

// close closes all stacks, the one that serves first.
func (h *host) close(ctx context.Context) (err error) {
	for _, s := range h.stacks {
		err = errors.Join(err, s.workers.Close(ctx, h.s.log))
	}
	for _, s := range h.stacks {
		err = errors.Join(err, s.close(ctx))
	}
	return err
}

// registry returns the serving stack's registry.
type registry struct{ h *host }

func (r registry) now() migrate.Registry { return r.h.serving.Load().tier.registry() }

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
