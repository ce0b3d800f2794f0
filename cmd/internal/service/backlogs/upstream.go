package backlogs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/retry"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// Upstream waits for acknowledged operations that have not reached this region's log or database yet. They are in the spool
// of another instance, or in another region. It needs only the stores, so a tier can be started with it.
type Upstream struct {
	Config *config.Config
	Stores *tiers.Stores
	Peers  *backends.Peers
	// SharesFolder reports whether the named instance runs on this machine, with the data folder of cfg.
	SharesFolder func(instance string, cfg config.Config) bool
}

// AwaitUpstream waits until every instance has confirmed an empty spool, and the other regions' records have arrived.
func (u *Upstream) AwaitUpstream(ctx context.Context) error { return awaitStages(ctx, u.upstream()...) }

func (u *Upstream) upstream() []stage { return []stage{{allSpools, u.spooled}, u.unmirrored()} }

const allSpools = "the operations in the spools of all instances"

// reportedSpools returns a stage that trusts the size which each instance has last reported.
func (u *Upstream) reportedSpools() stage {
	return stage{allSpools, func(ctx context.Context, _ time.Time) (int64, error) { return u.spooled(ctx, time.Time{}) }}
}

// spooled counts the operations in the spools of all regions. A spool counts as empty only if its instance has sent a
// heartbeat since the given time.
func (u *Upstream) spooled(ctx context.Context, since time.Time) (int64, error) {
	own, err := u.spooledIn(ctx, *u.Config, u.Stores.Databases[0], since)
	others, peerErr := u.Peers.Sum(ctx, func(cfg config.Config, there *tier5.Stores) (int64, error) {
		return u.spooledIn(ctx, cfg, there.Databases[0], since)
	})
	return own + others, errors.Join(err, peerErr)
}

func (u *Upstream) spooledIn(ctx context.Context, region config.Config, first store.CountLedger, since time.Time) (int64, error) {
	here, err := InSpool(ctx, region.Data)
	registry, shared := first.(migrate.Registry) // SQLite has no other instances
	if !shared || err != nil {
		return here, err
	}
	others, err := migrate.Spooled(ctx, registry, since, func(name string) bool { return u.SharesFolder(name, region) })
	return here + others, err
}

// unmirrored returns a stage that waits for the records which the other regions have at its first poll.
func (u *Upstream) unmirrored() stage {
	deliveries := map[string]*mirror.Delivery{}
	return stage{"the records that MirrorMaker has yet to deliver (see `likectl regions`)", func(ctx context.Context, _ time.Time) (int64, error) {
		return u.Peers.Sum(ctx, func(_ config.Config, there *tier5.Stores) (int64, error) {
			if deliveries[there.Region] == nil {
				from, err := u.Peers.LogOf(ctx, there)
				if err != nil {
					return 0, err
				}
				deliveries[there.Region] = &mirror.Delivery{Origin: there.Region, From: from, To: u.Stores.Log, Retention: u.Config.Kafka.Retention}
			}
			return deliveries[there.Region].Left(ctx)
		})
	}}
}

// closedEverywhere returns a stage that waits until all other regions reject writes to a merged user or item.
func (u *Upstream) closedEverywhere(closed func(context.Context, *tier5.Stores) (bool, error)) stage {
	return stage{"the regions that have yet to learn of the merge", func(ctx context.Context, _ time.Time) (int64, error) {
		return u.Peers.Sum(ctx, func(_ config.Config, there *tier5.Stores) (int64, error) {
			if is, err := closed(ctx, there); !is {
				return 1, err
			}
			return 0, nil
		})
	}}
}

// OfUser implements [tiers.Stores.Upstream].
func (u *Upstream) OfUser(user likes.UserID) func(context.Context) (int64, error) {
	announced := u.closedEverywhere(func(ctx context.Context, there *tier5.Stores) (bool, error) {
		_, known, err := there.Databases[0].Erasure(ctx, user)
		return known, err
	})
	all := &stages{append([]stage{announced, inFlight(u.Config.HTTP.RequestTimeout)}, u.upstream()...), time.Now()}
	return func(ctx context.Context) (int64, error) {
		left, err := all.await(ctx, 0)
		if left == 0 && err != nil {
			return 0, likes.Errorf(likes.ErrUnavailable, "%s", err.Error())
		}
		return left, nil
	}
}

// DrainItem implements [itemmerge.Stores.Drain].
func (u *Upstream) DrainItem(ctx context.Context, item likes.Item, settle time.Duration) error {
	deleted := u.closedEverywhere(func(ctx context.Context, there *tier5.Stores) (bool, error) {
		rows, err := there.CatalogTables().Get(ctx, tables.Items, []tables.Row{{N: [9]int64{int64(item.Type), int64(item.ID)}}})
		return len(rows) > 0 && rows[0].N[tables.Items.Index("state")] == int64(visibility.Deleted), err
	})
	if err := awaitStages(ctx, deleted, inFlight(settle)); err != nil {
		return err
	}
	return u.AwaitUpstream(ctx)
}

// CheckUpstream fails if a merge would wait for an instance or a region that is down.
func (u *Upstream) CheckUpstream(ctx context.Context) error {
	for _, s := range u.upstream() {
		if _, err := s.left(ctx, time.Now()); retry.Temporary(err) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		} else if err != nil {
			return usageerr.Errorf("a merge needs every acknowledged operation, but %s", err.Error())
		}
	}
	return nil
}
