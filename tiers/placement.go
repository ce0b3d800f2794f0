package tiers

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// checkPlacement refuses a database whose likes the configured tier would not see, or would count
// again. The first process of tier 4 on an empty one records where the edges go.
func (t *Tier) checkPlacement(ctx context.Context, migrating bool) error {
	db, cfg := t.stores.Databases[0], t.cfg
	all, err := db.Placements(ctx)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(all, func(p store.Placement) bool { return p.Topic == cfg.Kafka.Topic })
	if !cfg.Needs().Registers {
		if len(all) == 0 || migrating {
			return nil
		}
		return likes.Errorf(likes.ErrInvalid, "the likes of this database are kept at tier 4 or above, where tier %d would not see them; nothing was changed; "+
			"start with that tier's configuration, or move them with `likectl migrate`", cfg.Tier)
	}
	want := store.Placement{Topic: cfg.Kafka.Topic, Layout: cfg.Layout(), Keyspace: cfg.Cassandra.Keyspace}
	if len(all) > 0 {
		if is := all[max(at, 0)]; is != want && (at >= 0 || !migrating) {
			return likes.Errorf(likes.ErrInvalid, "this database counts the likes of kafka.topic %q with kafka.partitions %d and kafka.stripes %d, whose edges are in "+
				"cassandra.keyspace %q; with other values likes would be missed or counted twice; nothing was changed; configure those",
				is.Topic, is.Partitions, is.Stripes, is.Keyspace)
		}
		if at >= 0 {
			return nil
		}
	}
	if err := t.checkUnused(ctx, migrating); err != nil {
		return err
	}
	if err := db.Place(ctx, want); err != nil {
		return err
	}
	return t.checkPlacement(ctx, migrating) // another process may have been first
}

// checkUnused refuses databases and a topic that a lower tier has used.
func (t *Tier) checkUnused(ctx context.Context, migrating bool) error {
	if migrating {
		return nil
	}
	page, err := t.stores.All.WalkEdges(ctx, likes.Edge{}, 1)
	if err != nil {
		return err
	}
	if len(page.Members) > 0 || page.Next != (likes.Edge{}) {
		return likes.Errorf(likes.ErrInvalid, "this database has likes of tier 1, 2 or 3, which tier %d would not see; nothing was changed; "+
			"start with that tier's configuration, and move them with `likectl migrate run --to %[1]d`", t.cfg.Tier)
	}
	used, err := t.stores.Databases[0].Progress(ctx, t.cfg.Kafka.Topic)
	if all, e := t.stores.Databases[0].Placements(ctx); err == nil && e == nil && len(used) > 0 && len(all) == 0 {
		return likes.Errorf(likes.ErrInvalid, "tier 3 has used this database with topic %q, and the two tiers divide a topic differently; nothing was changed; "+
			"start with tier 3's configuration, and move up with `likectl migrate run --to %d`", t.cfg.Kafka.Topic, t.cfg.Tier)
	}
	return err
}
