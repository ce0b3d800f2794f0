package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/migrate/regionsync"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/global"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/mirror"
	"likectl/pkg/retry"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// regional is what a [Tier] has at tier 5 only.
type regional struct {
	peers  []*peer
	probes tiers.Log
	global global.Store // nil: there is none
	// stopRegionWorkers is nil in a process that runs none.
	stopRegionWorkers func()
	// embeddedRegions wait for the spools and mirrors of all regions, if those are in this process.
	embeddedRegions atomic.Pointer[[]func(context.Context) error]
}

// Region is the stores of one region of tier 5, without a tier over them.
type Region struct {
	*tier5.Stores
	t *Tier
}

// OpenRegion opens the databases of the configuration's region; with whole, also its log and its
// edges, and then it creates missing topics.
func OpenRegion(ctx context.Context, cfg config.Config, whole bool) (*Region, error) {
	return openRegion(ctx, cfg, whole, Quiet())
}

func openRegion(ctx context.Context, cfg config.Config, whole bool, log *slog.Logger) (*Region, error) {
	t := &Tier{log: log, local: new(local), side: sides.Of(cfg)}
	err := t.openDatabases(ctx, cfg, false)
	if err == nil && whole {
		err = errors.Join(t.openLog(ctx, cfg), t.openProbes(ctx, cfg))
	}
	if err == nil && whole && t.stores.Registers == nil {
		err = t.openCassandra(ctx, cfg)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("region %s: %w", cfg.Region, err), t.Close(context.WithoutCancel(ctx)))
	}
	return &Region{t.stores.Region(cfg), t}, nil
}

// Close closes the stores.
func (r *Region) Close(ctx context.Context) error { return r.t.Close(ctx) }

// JoinRegion fills the configuration's region from the home region.
func JoinRegion(ctx context.Context, cfg config.Config, progress func(rows int)) (j regionsync.Joined, err error) {
	var both [2]*Region
	for i, in := range []config.Config{cfg.In(cfg.Regions[0]), cfg} {
		if both[i], err = OpenRegion(ctx, in, true); err != nil {
			return j, err
		}
		defer func() { err = errors.Join(err, both[i].Close(context.WithoutCancel(ctx))) }()
		// Tokens and versions of one region are presented in the others.
		if err := both[i].t.requireSecret(ctx, in); err != nil {
			return j, fmt.Errorf("all regions need the same secret; copy it from an instance in %s: %w", cfg.Home(), err)
		}
	}
	j, err = regionsync.Join(ctx, both[1].Stores, both[0].Stores, progress)
	if err == nil && !j.Already {
		join := func(p *profile) { p.Tier, p.Regions = cfg.Tier, cfg.RegionNames() }
		err = errors.Join(both[0].t.editProfile(ctx, join), both[1].t.editProfile(ctx, join))
	}
	return j, asUsage(err)
}

// Forget makes the home region forget one that has left.
func (r *Region) Forget(ctx context.Context, region string) error {
	return errors.Join(regionsync.Leave(ctx, r.Stores, region), r.t.editProfile(ctx, func(p *profile) {
		p.Regions = slices.DeleteFunc(p.Regions, func(name string) bool { return name == region })
	}))
}

// openProbes opens the topic of heartbeats, after openLog.
func (t *Tier) openProbes(ctx context.Context, _ config.Config) (err error) {
	t.probes, err = t.openLate(ctx, mirror.Probes(t.kafka))
	return err
}

// peer is another region, whose databases are opened when they are first needed.
type peer struct {
	cfg     config.Config
	log     *slog.Logger
	stores  atomic.Pointer[tier5.Stores]
	linked  chan struct{} // in an embedded server: closed when stores is set
	opening chan struct{} // held while it is opened
	region  *Region       // under opening
}

func (p *peer) open(ctx context.Context) (*tier5.Stores, error) {
	if p.linked != nil {
		select {
		case <-p.linked:
		case <-ctx.Done():
		}
	}
	select {
	case p.opening <- struct{}{}:
		defer func() { <-p.opening }()
	case <-ctx.Done():
		return nil, likes.Errorf(likes.ErrUnavailable, "region %s: %w", p.cfg.Region, ctx.Err())
	}
	if s := p.stores.Load(); s != nil {
		return s, nil
	}
	if p.cfg.Embedded {
		return nil, likes.Errorf(likes.ErrUnavailable, "embedded regions run only inside `likectl serve`")
	}
	r, err := openRegion(ctx, p.cfg, false, p.log)
	if err != nil {
		return nil, err
	}
	// Joining replaces the key for the hashes of users, which an open database does not read again.
	member, err := tier5.Member(ctx, r.Databases[0])
	if err == nil && member != p.cfg.Region {
		err = likes.Errorf(likes.ErrUnavailable, "region %s has not joined yet", p.cfg.Region)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close(ctx))
	}
	p.region = r
	p.stores.Store(r.Stores)
	return r.Stores, nil
}

func (p *peer) close(ctx context.Context) error {
	p.opening <- struct{}{}
	defer func() { <-p.opening }()
	if p.region == nil {
		return nil
	}
	return p.region.Close(ctx)
}

// addPeers lets the tier reach the other regions. It connects to none.
func (t *Tier) addPeers(cfg config.Config, serve bool) {
	for _, r := range cfg.Regions {
		if r.Name != cfg.Region {
			p := &peer{cfg: cfg.In(r), log: t.log.With("peer", r.Name), opening: make(chan struct{}, 1)}
			if cfg.Embedded && serve {
				p.linked = make(chan struct{})
			}
			t.opened.Push("region "+r.Name, p.close)
			t.peers, t.stores.Peers = append(t.peers, p), append(t.stores.Peers, &tier5.Peer{Name: r.Name, Open: p.open})
		}
	}
}

// startRegionWorkers starts what an aggregator of tier 5 does besides counting.
func (t *Tier) startRegionWorkers(ctx context.Context, cfg config.Config, metrics regionsync.Metrics) {
	w := &regionsync.Workers{
		Own: t.stores.Region(cfg), Peers: t.stores.Peers, Probes: t.probes,
		Erasures: t.LocalErasures, EraseRate: cfg.Erase.MaxRate, Leads: t.Leads, Metrics: metrics, Log: t.log,
	}
	w.Publisher = t.publisher(cfg)
	w.Publisher.Changes = &t.Changes
	if cfg.Region != cfg.Home() {
		w.Home = w.Peers[0]
	}
	var workers lifecycle.Stack
	workers.Go(ctx, "work between regions", w.Run)
	t.stopRegionWorkers = sync.OnceFunc(func() { _ = workers.Close(context.WithoutCancel(ctx), t.log) }) // it only waits
	t.opened.Push("work between regions", func(context.Context) error { t.stopRegionWorkers(); return nil })
}

// warmUp keeps an instance out of rotation while its region, which has just joined, would answer
// with counts that are too low, and then until the filter is built.
func (s *stack) warmUp(ctx context.Context) {
	t := s.tier
	uncounted := func(ctx context.Context) (int64, error) {
		ctx, cancel := context.WithTimeout(ctx, warmUp)
		defer cancel()
		return regionsync.Uncounted(ctx, t.stores.Region(t.cfg))
	}
	left, _ := uncounted(ctx) // a backend that is down shows in the mode
	if left == 0 {
		return
	}
	s.health.Warming(true)
	s.log.Info("not ready until this region's aggregators have counted what it was given on joining", "records", left)
	s.opened.Go(ctx, "warming up", func(ctx context.Context) {
		for retry.Sleep(ctx, 200*time.Millisecond) == nil {
			if left, err := uncounted(ctx); left > 0 || err != nil {
				continue
			}
			if t.FilterSize != nil {
				if _, bytes := t.FilterSize(); bytes == 0 {
					continue
				}
			}
			s.health.Warming(false)
			return
		}
	})
}
