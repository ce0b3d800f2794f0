package installation

import (
	"cmp"
	"context"
	"time"

	"likectl/migrate/regionsync"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/tiers/tier5"
)

type closeFunc = func(context.Context) error

// addPeers registers the other regions at tier 5, without connecting to them.
func (t *Tier) addPeers() {
	var peers lifecycle.Stack // the lock in tier5.Regions guards this stack until the tier closes
	t.opened.Push("other regions", func(ctx context.Context) error { return peers.Close(ctx, t.log) })
	t.Stores.Regions = tier5.NewRegions(t.Region(), t.Config.RegionNames(), func(name string) *tier5.Peer {
		if t.Config.Embedded {
			return &tier5.Peer{Name: name, Open: func(ctx context.Context) (*tier5.Stores, error) { return t.embeddedPeer(ctx, name) }}
		}
		t.peerLogs.Store(name, lazily(t, &peers, name, func(ctx context.Context, cfg config.Config) (store.Log, closeFunc, error) {
			log, err := kafka.Open(ctx, cfg.Kafka.Store())
			return log, func(context.Context) error { return log.Close() }, err
		}))
		return &tier5.Peer{Name: name, Open: lazily(t, &peers, name, t.openJoined)}
	})
}

// embeddedPeer returns the stores of another region in this process. In a server, it waits while the regions are starting.
func (t *Tier) embeddedPeer(ctx context.Context, name string) (*tier5.Stores, error) {
	for {
		all := t.embedded.Load()
		starting := all == nil || !all.started.Load()
		if other := t.embeddedTier(name); other != nil {
			return other.Region(), nil
		}
		if !t.options.Serve || !starting || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, likes.Errorf(likes.ErrUnavailable, "the embedded region %s %w", name, regionsync.ErrNotRunning)
		}
	}
}

// lazily returns a function that opens a store of another region when it is first needed.
func lazily[S any](t *Tier, opened *lifecycle.Stack, region string, open func(context.Context, config.Config) (S, closeFunc, error)) func(context.Context) (S, error) {
	var s S
	var closeStore closeFunc
	lock := make(chan struct{}, 1) // a mutex whose wait can be canceled
	opened.Push("region "+region, func(ctx context.Context) error {
		lock <- struct{}{}
		defer func() { <-lock }()
		if closeStore == nil {
			return nil
		}
		return closeStore(ctx)
	})
	return func(ctx context.Context) (none S, _ error) {
		select {
		case lock <- struct{}{}:
			defer func() { <-lock }()
		case <-ctx.Done():
			return none, likes.Errorf(likes.ErrUnavailable, "region %s: %w", region, ctx.Err())
		}
		if closeStore != nil {
			return s, nil
		}
		cfg, err := t.regionConfig(region)
		if err == nil {
			s, closeStore, err = open(ctx, cfg)
		}
		if err != nil {
			closeStore = nil
		}
		return s, err
	}
}

// peerLog returns another region's log.
func (t *Tier) peerLog(ctx context.Context, there *tier5.Stores) (store.Log, error) {
	stored, _ := t.peerLogs.Load(there.Region)
	if open, ok := stored.(func(context.Context) (store.Log, error)); ok {
		return open(ctx)
	}
	return there.Log, nil // the region is embedded
}

// openJoined opens a region's databases, and fails if the region has not joined yet. Joining replaces the key
// for hashing users, so a database opened earlier would keep the wrong key.
func (t *Tier) openJoined(ctx context.Context, cfg config.Config) (*tier5.Stores, closeFunc, error) {
	r, err := OpenStores(ctx, cfg, sides.Databases, t.log.With("peer", cfg.Region))
	if err != nil {
		return nil, nil, err
	}
	if member, err := r.Member(ctx); err != nil || member != cfg.Region {
		_, err = r.OrClose(ctx, cmp.Or(err, likes.Errorf(likes.ErrUnavailable, "region %s has not joined yet", cfg.Region)))
		return nil, nil, err
	}
	return r.Region(), r.Close, nil
}
