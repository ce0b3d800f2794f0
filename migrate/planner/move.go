package planner

import (
	"context"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// Tier is the open tier of one side of a migration.
type Tier struct {
	*tiers.Tier
	Side   migrate.Side
	Config config.Config
	Stores *tiers.Stores
	// Postgres holds the tier's databases. It is empty for an embedded tier.
	Postgres []*postgres.Store
	// OpenRegion opens the stores of a configuration's region. Embedded runs the other regions of a
	// data folder, and is nil on real servers.
	OpenRegion func(context.Context, config.Config, RegionStores) (s *tier5.Stores, release func(), err error)
	Embedded   regionsync.Operator
}

// Move returns the implementation of the current move in r. The receiver must be the serving tier, and the source and the
// target must both use the receiver's databases. The last argument lists the open tiers. In the first and the last step
// of a move, only one tier is open.
func (t *Tier) Move(own config.Config, r *migrate.Record, open []*Tier) migrate.Move {
	if r.ChangesRegions() {
		return t.regionsMove(own, r)
	}
	allow := func(ctx context.Context) error { return t.allowTopic(ctx, r.Side(migrate.Target).Topic) }
	var ends [2]migrate.Logged
	for end, side := range []migrate.Side{r.Side(migrate.Source), r.Side(migrate.Target)} {
		if i := slices.IndexFunc(open, func(o *Tier) bool { return o.Side.Same(side) }); i >= 0 && side.Needs().Log {
			ends[end] = logged{open[i]}
		}
	}
	inPlace := migrate.InPlace{Auditor: t.Auditor, Logs: [2]migrate.Log{ends[0], ends[1]}, Allow: allow}
	switch {
	case r.Copies():
		return feedHandover{&migrate.Relayed{Ends: ends, Allow: allow, Drop: func(ctx context.Context, _ *migrate.Job, e migrate.End) error {
			return t.dropEdges(ctx, own, r, r.Side(e))
		}}, t}
	case !r.Repartitions():
		return inPlace
	case t.Side.Needs().Regions:
		return regionalRepartition{repartition{inPlace, t, own}}
	case t.Side.Needs().Registers:
		return repartition{inPlace, t, own}
	default:
		return unstripedRepartition{inPlace, t.Postgres, own}
	}
}

// allowTopic permits the tier's databases to be used with another topic. It does nothing if topic is empty.
func (t *Tier) allowTopic(ctx context.Context, topic string) error {
	for _, db := range t.Postgres {
		if topic == "" {
			break
		}
		if err := db.AllowTopic(ctx, topic); err != nil {
			return err
		}
	}
	return nil
}

// dropEdges deletes the edges and counts of a closed tier that shares the databases of t. If this data stayed, erasures would
// miss it. It would also corrupt a later migration back to that tier.
func (t *Tier) dropEdges(ctx context.Context, own config.Config, r *migrate.Record, side migrate.Side) error {
	if side.Needs().Registers && !side.Embedded {
		cfg, err := Config(own, r, side)
		if err != nil {
			return err
		}
		// A copy of the database has its original's migration record, whose file names the original's keyspace.
		if err := RequireSameDatabase(ctx, t.Postgres[0], t.Config, cfg, side); err != nil {
			return fmt.Errorf("keyspace %s is not emptied: %w", cfg.Cassandra.Keyspace, err)
		}
		c, err := cfg.CassandraStore()
		if err == nil {
			err = cassandra.Truncate(ctx, c)
		}
		if err != nil {
			return err
		}
	}
	for i := range t.Stores.Databases {
		drop := t.Stores.Databases[i].DropEdges
		if side.Needs().Registers {
			drop = t.Stores.Databases[i].DropEdgeCounts
		}
		if err := drop(ctx); err != nil {
			return err
		}
	}
	return nil
}
