package app

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/tiers/tier5"
)

// addPeers registers the other regions at tier 5, without connecting to them.
func (t *Tier) addPeers(serve bool) {
	if !t.cfg.Needs().Regions {
		return
	}
	var all []*peer // the topology's lock guards it until the tier closes
	t.opened.Push("other regions", func(ctx context.Context) (err error) {
		for _, p := range all {
			err = errors.Join(err, p.close(ctx))
		}
		return err
	})
	t.stores.Regions = tier5.NewRegions(t.stores.Region(t.cfg), t.cfg.RegionNames(), func(name string) *tier5.Peer {
		if t.cfg.Embedded {
			return &tier5.Peer{Name: name, Open: func(ctx context.Context) (*tier5.Stores, error) { return t.embeddedPeer(ctx, name, serve) }}
		}
		p := &peer{of: t, name: name, opening: make(chan struct{}, 1)}
		all = append(all, p)
		return &tier5.Peer{Name: name, Open: p.open}
	})
}

// embeddedPeer returns a region of this process. If wait is set, it waits for the regions to start.
func (t *Tier) embeddedPeer(ctx context.Context, name string, wait bool) (*tier5.Stores, error) {
	for {
		all := t.embedded.Load()
		starting := all == nil || !all.started.Load()
		if other := all.tier(name); other != nil {
			return other.stores.Region(other.cfg), nil
		}
		if !wait || !starting || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, likes.Errorf(likes.ErrUnavailable, "the embedded region %s is not running", name)
		}
	}
}

// peer is another region, whose databases are opened when they are first needed.
type peer struct {
	of      *Tier
	name    string
	opening chan struct{} // a lock that can time out; it guards region
	region  *Region
}

func (p *peer) open(ctx context.Context) (*tier5.Stores, error) {
	select {
	case p.opening <- struct{}{}:
		defer func() { <-p.opening }()
	case <-ctx.Done():
		return nil, likes.Errorf(likes.ErrUnavailable, "region %s: %w", p.name, ctx.Err())
	}
	if p.region == nil {
		cfg, err := p.of.regionConfig(p.name)
		if err == nil {
			p.region, err = openJoined(ctx, cfg, p.of.log.With("peer", p.name))
		}
		if err != nil {
			return nil, err
		}
	}
	return p.region.Stores, nil
}

// openJoined opens the databases of a region that has joined. Joining replaces the user hash key, and
// a database that is already open would not reread it.
func openJoined(ctx context.Context, cfg config.Config, log *slog.Logger) (*Region, error) {
	r, err := openRegion(ctx, cfg, false, log)
	if err != nil {
		return nil, err
	}
	member, err := tier5.Member(ctx, r.Databases[0])
	if err == nil && member != cfg.Region {
		err = likes.Errorf(likes.ErrUnavailable, "region %s has not joined yet", cfg.Region)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close(context.WithoutCancel(ctx)))
	}
	return r, nil
}

func (p *peer) close(ctx context.Context) error {
	p.opening <- struct{}{}
	defer func() { <-p.opening }()
	if p.region == nil {
		return nil
	}
	return p.region.Close(ctx)
}
