package service

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/listing"
)

var _ listing.ByTime = (*cassandra.Store)(nil)

// OpenByTime returns the index of likers by time, or nil if the setting lists.latest_likers is off.
func (a *Assembly) OpenByTime(ctx context.Context) (listing.ByTime, error) {
	on := a.Config.Lists.LatestLikers
	if a.onSQLite() {
		if err := a.local.db.IndexByTime(ctx, on); err != nil {
			return nil, err
		}
	}
	if !on {
		return nil, nil //nolint:nilnil // the index is optional
	}
	if registers, ok := a.Stores.Registers.(listing.ByTime); ok {
		return registers, nil
	}
	for _, db := range a.Postgres {
		// Ignore errors: an outage is reported through the degradation mode.
		if indexed, err := db.IndexedByTime(ctx); err == nil && !indexed {
			return nil, usageerr.Errorf("%s lacks the index that lists.latest_likers needs; nothing was changed; run `%s`", a.Backend, backends.SchemaUp(a.Config))
		}
	}
	return byDatabase{a}, nil
}

// byDatabase implements [listing.ByTime] by querying the database that owns the item.
type byDatabase struct{ assembly *Assembly }

func (b byDatabase) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) ([]likes.Member, error) {
	slots := b.assembly.Stores.Ledgers("").Slots
	return b.assembly.Stores.Databases[slots.Database(item)].LatestLikers(ctx, c, item, after, limit)
}

// DiagnoseLatestLikers warns if an item will soon have too many likers for order=latest without its index.
func DiagnoseLatestLikers(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	const nearLimit = listing.MaxScanned * 4 / 5
	if cfg.Lists.LatestLikers {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		hasLargeItem := func(db peeked) bool {
			found, _ := db.HasLikers(ctx, nearLimit) // other checks report a database that fails
			return found
		}
		if slices.ContainsFunc(all, hasLargeItem) {
			findings = append(findings, doctor.Finding{
				Check: "latest likers",
				State: doctor.Warn,
				Found: fmt.Sprintf("an item has %d likers or more, and lists.latest_likers is off", nearLimit),
				Means: fmt.Sprintf("/v1/likers with order=latest gets 400 for an item with more than %d", listing.MaxScanned),
				Do:    "if you list likers by time, set lists.latest_likers; with Postgres or Cassandra, then run `likectl schema up`",
			})
		}
		return nil
	})
	return findings
}
