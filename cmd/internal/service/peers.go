package service

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate/regionsync"
	"likectl/migrate/tiermove"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/tiers/tier5"
)

// addPeers registers the other regions at tier 5, without connecting to them.
func (a *Assembly) addPeers() {
	a.opened.Push("other regions", func(ctx context.Context) error { return a.peers.Close(ctx, a.log) })
	var log *slog.Logger // a command reports its errors itself
	if a.options.Serve {
		log = a.log
	}
	a.Stores.Regions = tier5.NewRegions(a.Region(), a.Config.RegionNames(), func(name string) *tier5.Peer {
		if a.Config.Embedded {
			return &tier5.Peer{Name: name, Open: func(ctx context.Context) (*tier5.Stores, error) { return a.embeddedPeer(ctx, name) }}
		}
		peer := a.peers.Add(name, a.openJoined)
		peer.Log = log
		return peer
	})
	a.Stores.Regions.Log = log
}

// embeddedPeer returns the stores of another region in this process. In a server, it waits while the regions are starting.
func (a *Assembly) embeddedPeer(ctx context.Context, name string) (*tier5.Stores, error) {
	for {
		all := a.embedded.Load()
		starting := all == nil || !all.started.Load()
		if other := a.embeddedTier(name); other != nil {
			return other.Region(), nil
		}
		if !a.options.Serve || !starting || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, likes.Errorf(likes.ErrUnavailable, "the embedded region %s %w", name, regionsync.ErrNotRunning)
		}
	}
}

// openJoined opens a region's databases, and fails if the region has not joined yet. Joining replaces the key
// for hashing users, so a database opened earlier would keep the wrong key.
func (a *Assembly) openJoined(ctx context.Context, cfg config.Config) (*tier5.Stores, backends.CloseFunc, error) {
	r, err := OpenStores(ctx, cfg, tiermove.Databases, a.log.With("peer", cfg.Region))
	if err != nil {
		return nil, nil, err
	}
	if member, err := r.Member(ctx); err != nil || member != cfg.Region {
		_, err = r.OrClose(ctx, cmp.Or(err, likes.Errorf(likes.ErrUnavailable, "region %s has not joined yet", cfg.Region)))
		return nil, nil, err
	}
	return r.Region(), r.Close, nil
}
