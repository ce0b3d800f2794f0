package installation

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/identity"
	"likectl/pkg/likes"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
	"likectl/tiers"
)

// openPostgres opens the configured databases and combines them into one store.
func (t *Tier) openPostgres(ctx context.Context) (err error) {
	s := &t.Stores
	s.Engine = tiers.Postgres
	if s.Slots, err = t.Config.Postgres.Slots(); err != nil {
		return err
	}
	var all []clusters.DB
	var maps []store.SlotMaps
	for i, dsn := range t.Config.Postgres.DSNs() {
		db, err := t.openOne(ctx, dsn)
		if err != nil {
			return fmt.Errorf("database %d: %w", i, err)
		}
		if i == 0 {
			t.shared = db
		}
		t.Postgres = append(t.Postgres, db)
		s.Databases, all, maps = append(s.Databases, db), append(all, db), append(maps, db)
	}
	if t.Config.Needs().Log {
		err = t.followSlots(ctx, maps)
	} else if t.shared.HashUser(1) != (store.UserHash{}) {
		err = t.requireSingleDatabase(ctx) // otherwise when it answers
	}
	switch {
	case err != nil:
	case len(all) == 1:
		s.All = t.shared
	case s.Follow != nil:
		s.All, err = clusters.Following(s.Follow, all)
	default:
		s.All, err = clusters.New(s.Slots, all)
	}
	if err != nil {
		return err
	}
	t.Backend = fmt.Sprint(s.All)
	return t.checkLayout(ctx)
}

// checkLayout fails if items are spread over several databases and the configuration would miss some of them.
func (t *Tier) checkLayout(ctx context.Context) (err error) {
	var l tables.Layout
	several, ok := t.Stores.All.(*clusters.Store)
	if ok {
		l = several.Layout(ctx)
	}
	if l.Version == 0 && t.Stores.Answered() {
		l, err = tables.LayoutOf(ctx, t.shared.Tables())
	}
	if l.Home.Clusters() > len(t.Postgres) {
		return usage.Errorf("items and text ids are in %d databases: give a configuration that lists them all; nothing was changed", l.Home.Clusters())
	}
	return err
}

// followSlots loads the slot map stored in the databases, if there is one, and watches it for changes.
func (t *Tier) followSlots(ctx context.Context, maps []store.SlotMaps) error {
	if err := t.alignSlots(ctx, maps); err != nil {
		return usage.Mark(err)
	}
	follow, run, err := slots.Join(ctx, maps, t.Stores.Slots, t.options.Serve, t.log)
	if err != nil || follow == nil {
		return usage.Mark(err)
	}
	home := follow.Map().Home
	if home != t.Stores.Slots && t.Config.Postgres.SlotsGiven() {
		t.log.Warn("slots have been moved: the slots in postgres.clusters are ignored in favor of the databases' own map; `likectl slots list` " +
			"shows it")
	}
	t.Stores.Slots, t.Stores.Follow = home, follow
	t.opened.Go(ctx, "map of slots", run)
	return nil
}

// requireSingleDatabase fails if the service has other databases besides the configured one. With such a configuration,
// an erasure would miss likes and still report success.
func (t *Tier) requireSingleDatabase(ctx context.Context) error {
	m, _, err := t.shared.SlotMap(ctx)
	if err != nil {
		return err
	}
	if n := m.Home.Clusters(); m.Version > 0 && n > 1 {
		return usage.Errorf("%v is one of %d databases of tier 3: give the service's configuration with -c; nothing was changed", t.shared, n)
	}
	return nil
}

// openOne opens one database of several.
func (t *Tier) openOne(ctx context.Context, dsn config.Secret) (*postgres.Store, error) {
	late := t.options.Serve && t.Config.Needs().Log
	c := t.Config.Postgres.Store(dsn)
	c.Writers, c.SchemaUp, c.Logger = t.Config.Writers(), schemaUp(t.Config), t.log
	c.Cached, c.FollowCached, c.Late = t.Config.Needs().Cache, !t.options.Serve, late
	c.Writer = t.Side.Writer(!t.options.Serve)
	if late {
		c.Accept = t.key.Accept
	}
	if t.Config.Needs().Log && t.options.ClosedTopic == "" && !t.options.anyTopic {
		c.Topic = t.Config.Kafka.Topic
	}
	db, err := postgres.Open(ctx, c)
	if !late && postgres.IsOutage(err) && t.restartsOn(c.Name()) {
		c.Late = true
		db, err = postgres.Open(ctx, c)
	}
	if err != nil {
		return nil, Unreached(t.Config, err)
	}
	t.opened.Push("postgres", func(ctx context.Context) error { return closeWithin(ctx, db.Close) })
	return db, nil
}

// restartsOn reports whether a server is starting on the database that its data folder has last served. Any other
// database that does not answer is more likely a wrong address than an outage.
func (t *Tier) restartsOn(database string) bool {
	last, err := identity.LastServed(t.Config.Data)
	return err == nil && last.Postgres == database && t.isServer() && !t.Placed
}

// schemaUp returns the command that makes the schema for a configuration.
func schemaUp(cfg config.Config) string { return sides.Command("likectl schema up", cfg) }

// Unreached adds advice to a database connection error. The advice says that no like is lost, and which command diagnoses
// the problem. If err is caused by a wrong configuration, Unreached returns a usage error instead.
func Unreached(cfg config.Config, err error) error {
	if !errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrInvalid) {
		return usage.Mark(err)
	}
	key := "postgres.dsn"
	if len(cfg.Postgres.Clusters) > 0 {
		key = "postgres.clusters"
	}
	return fmt.Errorf("%w; no like is lost, and nothing was changed; check that the server is running, and check %s and the password (there, in "+
		"PGPASSWORD or ~/.pgpass): `%s`", err, key, sides.Command("likectl doctor", cfg))
}
