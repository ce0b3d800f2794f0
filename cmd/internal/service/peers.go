package service

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate/planner"
	"likectl/migrate/regionsync"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/tiers/tier5"
)

// addPeers registers the other regions at tier 5, without connecting to them.
func (r *Regions) addPeers() {
	r.opened.Push("other regions", func(ctx context.Context) error { return r.peers.Close(ctx, r.log) })
	var log *slog.Logger // a command reports its errors itself
	if r.serve {
		log = r.log
	}
	r.stores.Regions = tier5.NewRegions(r.own(), r.config.RegionNames(), func(name string) *tier5.Peer {
		if r.config.Embedded {
			return &tier5.Peer{Name: name, Open: func(ctx context.Context) (*tier5.Stores, error) { return r.embeddedPeer(ctx, name) }}
		}
		peer := r.peers.Add(name, r.openJoined)
		peer.Log = log
		return peer
	})
	r.stores.Regions.Log = log
}

// embeddedPeer returns the stores of another region in this process. In a server, it waits while the regions are starting.
func (r *Regions) embeddedPeer(ctx context.Context, name string) (*tier5.Stores, error) {
	for {
		all := r.embedded.Load()
		starting := all == nil || !all.started.Load()
		if other := r.embeddedTier(name); other != nil {
			return other.Databases.Region(), nil
		}
		if !r.serve || !starting || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, likes.Errorf(likes.ErrUnavailable, "the embedded region %s %w", name, regionsync.ErrNotRunning)
		}
	}
}

// openJoined opens a region's databases, and fails if the region has not joined yet. Joining replaces the key
// for hashing users, so a database opened earlier would keep the wrong key.
func (r *Regions) openJoined(ctx context.Context, cfg config.Config) (*tier5.Stores, backends.CloseFunc, error) {
	other, err := OpenStores(ctx, cfg, planner.Databases, r.log.With("peer", cfg.Region))
	if err != nil {
		return nil, nil, err
	}
	if member, err := other.Databases.Member(ctx); err != nil || member != cfg.Region {
		_, err = other.OrClose(ctx, cmp.Or(err, likes.Errorf(likes.ErrUnavailable, "region %s has not joined yet", cfg.Region)))
		return nil, nil, err
	}
	return other.Databases.Region(), other.Close, nil
}
