package backends

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"likectl/migrate/planner"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// This file reaches the other regions of a service. It connects to each store when that is first needed.

// Peers is the other regions, as one region sees them. Below tier 5 it is empty.
type Peers struct {
	// Config and Stores are those of the own region.
	Config *config.Config
	Stores *tiers.Stores

	logs   sync.Map        // maps a region's name to its *lazy[store.Log]
	opened lifecycle.Stack // the lock in tier5.Regions guards it until Close
}

// CloseFunc closes a store.
type CloseFunc = func(context.Context) error

// Add returns a region on real servers, whose databases open will open.
func (s *Peers) Add(name string, open func(context.Context, config.Config) (*tier5.Stores, CloseFunc, error)) *tier5.Peer {
	s.logs.Store(name, newLazy(s, name, openLog))
	return &tier5.Peer{Name: name, Open: newLazy(s, name, open).get}
}

func openLog(ctx context.Context, cfg config.Config) (store.Log, CloseFunc, error) {
	log, err := kafka.Open(ctx, cfg.Kafka.Store())
	return log, func(context.Context) error { return log.Close() }, err
}

// Close closes the stores that have been opened.
func (s *Peers) Close(ctx context.Context, log *slog.Logger) error { return s.opened.Close(ctx, log) }

// All returns the regions of the current topology.
func (s *Peers) All() []*tier5.Peer { return s.Stores.Regions.Peers() }

// ConfigOf returns the configuration of one of the service's regions.
func (s *Peers) ConfigOf(name string) (config.Config, error) {
	return planner.Region(*s.Config, s.Stores.Regions.View().Topology, name)
}

// LogOf returns another region's log.
func (s *Peers) LogOf(ctx context.Context, there *tier5.Stores) (store.Log, error) {
	stored, _ := s.logs.Load(there.Region)
	if log, ok := stored.(*lazy[store.Log]); ok {
		return log.get(ctx)
	}
	return there.Log, nil // the region is embedded
}

// Sum calls f for each region until a call fails, and adds up the results.
func (s *Peers) Sum(ctx context.Context, f func(config.Config, *tier5.Stores) (int64, error)) (sum int64, _ error) {
	for _, p := range s.All() {
		n, err := s.call(ctx, p, f)
		if err != nil {
			return 0, fmt.Errorf("region %s: %w", p.Name, err)
		}
		sum += n
	}
	return sum, nil
}

func (s *Peers) call(ctx context.Context, p *tier5.Peer, f func(config.Config, *tier5.Stores) (int64, error)) (int64, error) {
	there, err := p.Open(ctx)
	if err != nil {
		return 0, err
	}
	cfg, err := s.ConfigOf(p.Name)
	if err != nil {
		return 0, err
	}
	return f(cfg, there)
}
