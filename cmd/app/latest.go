package app

import (
	"context"

	"likectl/cmd/cli"
	"likectl/pkg/likes"
	"likectl/pkg/listing"
)

// openByTime returns the index of likers by time, or nil without lists.latest_likers.
func (t *Tier) openByTime(ctx context.Context) (listing.ByTime, error) {
	on := t.cfg.Lists.LatestLikers
	if t.shared == nil {
		if err := t.local.db.IndexByTime(ctx, on); err != nil {
			return nil, err
		}
	}
	if !on {
		return nil, nil //nolint:nilnil // there is none, which is no error
	}
	if registers, ok := t.stores.Registers.(listing.ByTime); ok {
		return registers, nil
	}
	for _, db := range t.postgres {
		if indexed, err := db.IndexedByTime(ctx); err == nil && !indexed { // a database that is down shows in the mode
			return nil, cli.Usagef("%s lacks the index that lists.latest_likers needs; nothing was changed; run `%s`", t.Backend, schemaUp(t.cfg))
		}
	}
	return byDatabase{t}, nil
}

// byDatabase asks the database that has the item.
type byDatabase struct{ t *Tier }

func (b byDatabase) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) ([]likes.Member, error) {
	slots := b.t.stores.Ledgers("").Slots
	return b.t.stores.Databases[slots.Cluster(item)].(listing.ByTime).LatestLikers(ctx, c, item, after, limit) //nolint:forcetypeassert // both SQL stores are one
}
