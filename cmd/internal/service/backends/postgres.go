package backends

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// PostgresUse says what the databases are opened for.
type PostgresUse struct {
	Side migrate.Side
	// AnyTopic admits databases that do not know the configured topic.
	AnyTopic bool
	// Starting is set for a server's first tier, which may start during an outage.
	Starting bool
	// Readmit checks a server's first database again; see [postgres.Config.Readmit].
	Readmit postgres.Readmit
}

// Postgres opens the configured databases, and combines them into one store.
func (o *Opener) Postgres(ctx context.Context, use PostgresUse) (s tiers.Stores, all []*postgres.Store, err error) {
	s.Engine = tiers.Postgres
	s.Slots, err = o.Config.Postgres.Slots()
	if err != nil {
		return s, nil, err
	}
	var key multidb.OneKey
	for i, dsn := range o.Config.Postgres.DSNs() {
		db, err := o.openOne(ctx, dsn, use, &key)
		if err != nil {
			return s, nil, fmt.Errorf("database %d: %w", i, err)
		}
		use.Readmit = nil // the other databases record nothing about the service
		all = append(all, db)
		s.Databases = append(s.Databases, db)
	}
	if o.Config.Needs().Log {
		err = o.followSlots(ctx, &s, all)
	} else if Answered(all[0]) {
		err = RequireSingleDatabase(ctx, all[0]) // otherwise the caller does so later
	}
	if err != nil {
		return s, nil, err
	}
	s.All, err = combine(ctx, &s, all)
	return s, all, err
}

// combine presents the databases as one store.
func combine(ctx context.Context, s *tiers.Stores, all []*postgres.Store) (_ sqlstore.Joined, err error) {
	if len(all) == 1 {
		return all[0], checkLayout(ctx, tables.Layout{}, all)
	}
	parts := tables.Map(all, func(db *postgres.Store) multidb.Member { return db })
	var several *multidb.Store
	if s.Follow != nil {
		several, err = multidb.Following(s.Follow, parts)
	} else {
		several, err = multidb.New(s.Slots, parts)
	}
	if err != nil {
		return nil, err
	}
	return several, checkLayout(ctx, several.Layout(ctx), all)
}

// openOne opens one database of several.
func (o *Opener) openOne(ctx context.Context, dsn config.Secret, use PostgresUse, key *multidb.OneKey) (*postgres.Store, error) {
	late := o.Serve && o.Config.Needs().Log
	c := o.Config.Postgres.Store(dsn)
	c.Writers = o.Config.Writers()
	c.SchemaUp = SchemaUp(o.Config)
	c.Logger = o.Log
	c.Cached = o.Config.Needs().Cache
	c.FollowCached = !o.Serve
	c.Late = late
	c.Writer = use.Side.Writer(!o.Serve)
	if o.Serve {
		c.Readmit = use.Readmit
	}
	if late {
		c.Accept = key.Accept
	}
	if o.Config.Needs().Log && !use.AnyTopic {
		c.Topic = o.Config.Kafka.Topic
	}
	db, err := postgres.Open(ctx, c)
	if !late && postgres.IsOutage(err) && use.Starting && lastServed(o.Config.Data, c.Name()) {
		c.Late = true
		db, err = postgres.Open(ctx, c)
	}
	if err != nil {
		return nil, Unreached(o.Config, err)
	}
	o.Opened.Push("postgres", func(ctx context.Context) error { return CloseWithin(ctx, db.Close) })
	return db, nil
}

// lastServed reports whether a data folder has last served this database. Any other database that does not answer is more
// likely a wrong address than an outage.
func lastServed(data, database string) bool {
	last, err := datadir.LastServed(data)
	return err == nil && last.Postgres == database
}

// Answered reports whether a database has responded since it was opened.
func Answered(db *postgres.Store) bool {
	s := tiers.Stores{All: db}
	return s.Answered()
}

// Unreached adds advice to a database connection error. The advice says that no like is lost, and which command diagnoses
// the problem. If err is caused by a wrong configuration, Unreached returns a usage error instead.
func Unreached(cfg config.Config, err error) error {
	if !errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrInvalid) {
		return usageerr.Mark(err)
	}
	key := "postgres.dsn"
	if len(cfg.Postgres.Clusters) > 0 {
		key = "postgres.clusters"
	}
	return fmt.Errorf("%w; no like is lost, and nothing was changed; check that the server is running, and check %s and the password (there, in "+
		"PGPASSWORD or ~/.pgpass): `%s`", err, key, planner.Command("likectl doctor", cfg))
}

// Replicas prepares the replicas that serve reads while their primaries are down. A bad replica never prevents a start.
func (o *Opener) Replicas(ctx context.Context) []*postgres.Replica {
	dsns := o.Config.ReplicaDSNs()
	all := make([]*postgres.Replica, len(dsns))
	for i, dsn := range dsns {
		if dsn == "" {
			continue
		}
		c := o.Config.Postgres.Store(dsn)
		c.SchemaUp = SchemaUp(o.Config)
		c.Logger = o.Log
		c.Late = true
		replica, err := postgres.OpenReplica(ctx, c)
		if err != nil {
			o.Log.Error("a replica is not used, so fewer reads will survive an outage; correct its replica_dsn", "database", i, "error", err)
			continue
		}
		if i > 0 {
			replica.RequireLayout()
		}
		o.Opened.Push("replica", func(ctx context.Context) error { return CloseWithin(ctx, replica.Close) })
		all[i] = replica
	}
	return all
}
