package tiers

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
	"likectl/tiers/tier4"
	"likectl/tiers/tier5"
)

// At tier 5 a process runs tier 4 for its own region.

// Tier5 returns the guarantees of tier 5. Within a region they equal tier 4's.
func Tier5() likes.Contract {
	c := Tier4()
	c.Tier, c.Name = 5, "active regions of tier 4, mirrored by MirrorMaker 2"
	c.Losses = append(c.Losses, likes.Loss{
		Backend: "the mirror, or the link between regions",
		Away:    "each region takes and counts its own likes; those of other regions, and changes of items, blocks and erasures, arrive when it is back",
		Lost:    "after longer than the log's retention (7 days): views and shares of that time; `likectl regions verify --repair` restores the likes",
	}, likes.Loss{
		Backend: "a region",
		Away:    "the others go on; no erasure gets its receipt; without the home region, items, blocks and follows cannot be changed until `likectl regions promote` names another",
		Lost:    "the operations that it had acknowledged and no other region had received",
	})
	return c
}

// startTier5 starts a region.
func (t *Tier) startTier5(ctx context.Context, o Options) error {
	own := t.stores.Region(t.cfg)
	if t.stores.Regions == nil {
		t.stores.Regions = fixedRegions(own, t.cfg.Home())
	}
	err := t.WhenAnswered(ctx, func(ctx context.Context) error {
		return tier5.CheckMember(ctx, own.Databases[0], t.cfg.Region, t.cfg.Home())
	})
	if err != nil {
		return err
	}
	return t.startTier4(ctx, o)
}

// fixedRegions returns the Regions of a tier that has opened no other region.
func fixedRegions(own *tier5.Stores, home string) *tier5.Regions {
	return tier5.NewRegions(own, []string{home}, func(name string) *tier5.Peer {
		return &tier5.Peer{Name: name, Open: func(context.Context) (*tier5.Stores, error) {
			return nil, fmt.Errorf("region %s is not among the tier's peers", name)
		}}
	})
}

// contract returns the guarantees of tier 4 or 5.
func (t *Tier) contract() likes.Contract {
	if t.cfg.Needs().Regions {
		return Tier5()
	}
	return Tier4()
}

// databases returns all databases as one store, to be combined with the edge store.
func (t *Tier) databases() multidb.DB {
	if t.cfg.Needs().Regions {
		return t.stores.Regions.Databases()
	}
	return t.stores.All
}

// observed returns an observer that notifies o. At tier 5, the observer also passes each commit to t.Changes.
func (t *Tier) observed(o tier4.Observer) tier4.Observer {
	if !t.cfg.Needs().Regions {
		return o
	}
	return observers{o, &t.Changes}
}

type observers struct {
	tier4.Observer
	changes *tier5.Changes
}

func (o observers) Committed(writes []store.Write) {
	o.Observer.Committed(writes)
	o.changes.Committed(writes)
}

// Leads reports whether this process is the leader among the aggregators. The leader holds the lowest-numbered partition
// that has a lease. While leases change hands, there may be two leaders or none.
func (t *Tier) Leads(ctx context.Context) bool {
	for _, db := range t.stores.Databases {
		leases, err := db.Progress(ctx, t.cfg.Kafka.Topic)
		if err != nil {
			return false
		}
		if i := slices.IndexFunc(leases, func(p store.Progress) bool { return p.Member != "" }); i >= 0 {
			return leases[i].Member == t.member
		}
	}
	return false
}

// regionalIDs adds the region's number to the high bits of leased instance ids.
type regionalIDs struct {
	store.Instances
	region int
}

func (r regionalIDs) LeaseInstance(ctx context.Context, ask store.InstanceAsk) (uint16, error) {
	id, err := r.Instances.LeaseInstance(ctx, ask)
	return id + uint16(r.region*store.InstanceIDs), err //nolint:gosec // there are at most 8 regions
}

// Region returns the stores for cross-region work.
func (s Stores) Region(cfg config.Config) *tier5.Stores {
	r := &tier5.Stores{
		Region: cfg.Region, Topic: cfg.Kafka.Topic, Layout: cfg.Layout(), Slots: s.Ledgers("").Slots, Follow: s.Follow,
		All: s.All, Databases: s.Databases, Registers: s.Registers, Log: s.Log, Retention: cfg.Kafka.Retention,
	}
	r.Flush = func(ctx context.Context) ([]int64, error) {
		ledgers := make([]*tier4.Ledger, len(s.Databases))
		for i := range ledgers {
			ledgers[i] = s.newLedger(i, tier4.LedgerConfig{Topic: r.Topic, Layout: r.Layout})
		}
		applied, err := tier4.Join(s.All, ledgers, s.Ledgers("").Slots, s.Log).Flush(ctx)
		for _, l := range ledgers {
			err = errors.Join(err, l.Close(ctx))
		}
		return applied, err
	}
	if s.Log != nil && s.Dead != nil && s.Registers != nil {
		r.StartCounting = func(ctx context.Context, c tier5.Counting) (func(context.Context) error, error) {
			return s.startCounting(ctx, cfg, c)
		}
	}
	return r
}
