package app

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/pkg/config"
)

// Which tier a process opens is decided by its configuration until the service has been migrated,
// and by the record of the migration from then on.

// recordIn returns the path of an embedded service's record.
func recordIn(data string) string { return filepath.Join(data, "migration.json") }

// hintIn returns the path of an instance's copy of the record, for a start without the database.
func hintIn(data string) string { return filepath.Join(data, "migration.last.json") }

// registry returns where the tier's service keeps its migrations.
func (t *Tier) registry() migrate.Registry {
	if t.shared != nil {
		return t.shared
	}
	return t.local.registry
}

// movedError says that the configuration names another side than the one that serves.
type movedError struct{ record migrate.Record }

func (e *movedError) Error() string {
	return fmt.Sprintf("the service has been migrated to %v", e.record.Side(e.record.Serving()))
}

// findSide reads the record once the databases are open, and adopts the side that serves.
func (t *Tier) findSide(ctx context.Context, cfg config.Config, serve bool) (err error) {
	if t.stores.Answered() {
		t.record, err = migrate.Load(ctx, t.registry())
	} else {
		text, _ := os.ReadFile(hintIn(cfg.Data)) // without it the configuration has to do
		t.record, _ = migrate.Parse(text)
	}
	if err != nil || !t.record.Exists() {
		return err
	}
	side := t.record.Side(t.record.Serving())
	if !names(cfg, &t.record, side) {
		if err := t.forwardRecord(ctx, cfg); err != nil {
			t.log.Debug("the record of the migration was not passed on", "error", err) // opening that store reports it
		}
		return &movedError{t.record}
	}
	if !serve && t.record.Active() && t.record.Copies() && !t.forMigrate {
		return cli.Usagef("a migration to %v is copying this store, and would miss what a command writes to it directly; "+
			"go through a running server with --admin URL, or wait until it has finished; nothing was changed", t.record.Side(migrate.Target))
	}
	t.side = side
	return nil
}

// names reports whether a configuration is that of a side.
func names(cfg config.Config, r *migrate.Record, side migrate.Side) bool {
	own := sideOf(cfg)
	return own.Tier == side.Tier && own.Embedded == side.Embedded && (own.Topic == side.Topic || !r.Active() && !slices.Contains(r.Retired, own.Topic))
}

// regionTier is what a region of tier 5 is to a migration: it has the same data in the same stores.
const regionTier = 4

// sideOf describes a configuration.
func sideOf(cfg config.Config) migrate.Side {
	side := migrate.Side{Tier: min(cfg.Tier, regionTier), Embedded: cfg.Postgres.DSN == ""}
	if cfg.Needs().Log {
		side.Topic = cfg.Kafka.Topic
	}
	if cfg.File() != "" {
		side.File, _ = filepath.Abs(cfg.File())
	}
	return side
}

// fingerprint identifies the backends that all instances must agree on. The databases are left
// out, since each may reach them by its own address.
func fingerprint(cfg config.Config) string {
	parts := []any{cfg.Tier}
	if cfg.Needs().Cache {
		parts = append(parts, slices.Sorted(slices.Values(cfg.Redis.Addrs)))
	}
	if cfg.Needs().Log {
		parts = append(parts, slices.Sorted(slices.Values(cfg.Kafka.Addrs)), cfg.Kafka.Topic, cfg.Kafka.Partitions)
	}
	if cfg.Needs().Registers {
		parts = append(parts, cfg.Kafka.Stripes, cfg.Cassandra.Keyspace)
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, parts...)))
}

// sideConfig returns the configuration with which an instance opens a side.
func sideConfig(own config.Config, r *migrate.Record, side migrate.Side) (config.Config, error) {
	if names(own, r, side) && (side.Fingerprint == "" || side.Fingerprint == fingerprint(own) || !r.Active()) {
		return own, nil
	}
	return loadSide(own, side)
}

// loadSide returns a side's backends with what belongs to this process.
func loadSide(own config.Config, side migrate.Side) (cfg config.Config, err error) {
	if own.Needs().Regions {
		if side.Tier != regionTier {
			return own, errors.New("tier 5 is reached from tier 4")
		}
		own.Kafka.Topic = side.Topic
		return own, nil
	}
	if cfg = own; side.File != "" && side.File != sideOf(own).File { // own has what flags have set
		if cfg, err = config.Load(side.File, nil); err != nil {
			return cfg, asUsage(err)
		}
	}
	// A tier without a log says nothing about who applies one.
	aggregates := own.Has(config.RoleAggregator) || !own.Needs().Log && (side.File == "" || cfg.Has(config.RoleAggregator))
	cfg.Roles = slices.DeleteFunc(slices.Clone(own.Roles), func(role string) bool { return role == config.RoleAggregator })
	if aggregates {
		cfg.Roles = append(cfg.Roles, config.RoleAggregator)
	}
	cfg.Tier, cfg.Data, cfg.Items, cfg.HTTP = side.Tier, own.Data, own.Items, own.HTTP
	cfg.IDs, cfg.Counters, cfg.Lists = own.IDs, own.Counters, own.Lists
	cfg.Write.Lanes = min(cfg.Write.Lanes, own.Write.Lanes) // what counts writes by lane stays
	if cfg.Embedded = side.Embedded; cfg.Embedded {
		cfg.Postgres.DSN, cfg.Postgres.Clusters = "", nil
	}
	if side.Topic != "" {
		cfg.Kafka.Topic = side.Topic
	}
	return cfg, nil
}

// movedConfig returns the configuration to open instead of one from before a migration.
func movedConfig(own config.Config, r *migrate.Record, serve bool) (config.Config, error) {
	side := r.Side(r.Serving())
	cfg, err := loadSide(own, side)
	if err == nil && serve {
		err = checkStore(cfg, true)
	}
	if err != nil && !serve && sideOf(own).Embedded == side.Embedded && !side.Needs().Registers {
		side.File = "" // commands need little more than the database
		return loadSide(own, side)
	}
	if err != nil {
		return cfg, cli.Usagef("this service has been migrated to %v, but the configuration is that of %v; nothing was changed; %s (%w)",
			side, sideOf(own), RestartAdvice(side), err)
	}
	return cfg, nil
}

// warnMoved says what to change if the tier is another than the configured one.
func (t *Tier) warnMoved(own config.Config) {
	if was := sideOf(own); !t.record.Active() && (was.Tier != t.side.Tier || was.Embedded != t.side.Embedded || was.Topic != t.side.Topic && !was.Embedded) {
		t.log.Warn(fmt.Sprintf("this service has been migrated and is served as %v, but the configuration is that of %v; %s", t.side, was, RestartAdvice(t.side)))
	}
}

// RestartAdvice says how to start the instances of a side.
func RestartAdvice(side migrate.Side) string {
	switch {
	case side.File != "":
		if side.Embedded {
			return fmt.Sprintf("start likectl with `-c %s --tier %d --embedded` from now on", side.File, side.Tier)
		}
		advice := fmt.Sprintf("start likectl with `-c %s --tier %d` from now on", side.File, side.Tier)
		if side.Topic != "" {
			advice += fmt.Sprintf(" (kafka.topic is %s)", side.Topic)
		}
		return advice
	case side.Embedded:
		return fmt.Sprintf("start likectl with `--tier %d --embedded` from now on", side.Tier)
	default:
		return fmt.Sprintf("set `tier: %d` and its backends in the configuration", side.Tier)
	}
}
