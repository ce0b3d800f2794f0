package tiers

import (
	"context"
	"slices"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// PlacedDatabase is database 0 of a service, which records where the edges are stored.
type PlacedDatabase interface {
	Placements(ctx context.Context) ([]store.Placement, error)
	Progress(ctx context.Context, topic string) ([]store.Progress, error)
}

// PlacementOf returns the Kafka topic and Cassandra keyspace in which cfg keeps the edges. It applies from tier 4 on.
func PlacementOf(cfg config.Config) store.Placement {
	return store.Placement{Topic: cfg.Kafka.Topic, Layout: cfg.Layout(), Keyspace: cfg.Cassandra.Keyspace}
}

// CheckPlacement returns ErrInvalid if the configured tier would miss the stored likes or count them twice. The walker must
// read the edges of all databases.
//
// CheckPlacement writes nothing. It sets unplaced to true if the caller still has to record the configured topic and keyspace
// (see [PlacementOf]) in the database.
func CheckPlacement(ctx context.Context, cfg config.Config, db PlacedDatabase, edges store.Walker, migrating bool) (unplaced bool, err error) {
	all, err := db.Placements(ctx)
	if err != nil {
		return false, err
	}
	if !cfg.Needs().Registers {
		if len(all) == 0 || migrating {
			return false, nil
		}
		return false, likes.Errorf(likes.ErrInvalid, "the likes of this database are kept at tier 4 or above, where tier %d would not see them; nothing was changed; "+
			"start with that tier's configuration, or move them with `likectl migrate`", cfg.Tier)
	}
	at := slices.IndexFunc(all, func(p store.Placement) bool { return p.Topic == cfg.Kafka.Topic })
	if len(all) > 0 {
		if is := all[max(at, 0)]; is != PlacementOf(cfg) && (at >= 0 || !migrating) {
			return false, likes.Errorf(likes.ErrInvalid, "this database counts the likes of kafka.topic %q with kafka.partitions %d and kafka.stripes %d, whose edges are in "+
				"cassandra.keyspace %q; with other values likes would be missed or counted twice; nothing was changed; configure those",
				is.Topic, is.Partitions, is.Stripes, is.Keyspace)
		}
	}
	if at >= 0 || migrating {
		return at < 0, nil
	}
	return true, checkUnused(ctx, cfg, db, edges)
}

// checkUnused returns ErrInvalid if a lower tier has used the databases or the topic.
func checkUnused(ctx context.Context, cfg config.Config, db PlacedDatabase, edges store.Walker) error {
	page, err := edges.WalkEdges(ctx, likes.Edge{}, 1)
	if err != nil {
		return err
	}
	if len(page.Members) > 0 || page.Next != (likes.Edge{}) {
		return likes.Errorf(likes.ErrInvalid, "this database has likes of tier 1, 2 or 3, which tier %d would not see; nothing was changed; "+
			"start with that tier's configuration, and move them with `likectl migrate run --to %[1]d`", cfg.Tier)
	}
	used, err := db.Progress(ctx, cfg.Kafka.Topic)
	// Stored log offsets without a placement mean that tier 3 has used the topic. Read the placements again, because
	// another process of this tier may have just started and stored both.
	if all, e := db.Placements(ctx); err == nil && e == nil && len(used) > 0 && len(all) == 0 {
		return likes.Errorf(likes.ErrInvalid, "tier 3 has used this database with topic %q, and the two tiers divide a topic differently; nothing was changed; "+
			"start with tier 3's configuration, and move up with `likectl migrate run --to %d`", cfg.Kafka.Topic, cfg.Tier)
	}
	return err
}

// checkPlacement returns an error if the existing likes are not stored where the configured tier expects them. The tier
// would then miss those likes or count them twice. If tier 4 starts on an empty database, checkPlacement records where
// the edges will be stored.
func (t *Tier) checkPlacement(ctx context.Context, migrating bool) error {
	db := t.stores.Databases[0]
	unplaced, err := CheckPlacement(ctx, t.cfg, db, t.stores.All, migrating)
	if err != nil || !unplaced {
		return err
	}
	if err := db.Place(ctx, PlacementOf(t.cfg)); err != nil {
		return err
	}
	return t.checkPlacement(ctx, migrating) // check again: another process may have stored its placement first
}
