// Package planner connects migrations with configurations and open tiers. A side is the source or target tier of a migration. The
// package derives the configuration of each side, checks a migration before it starts, and builds the moves between open tiers.
package planner

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/tiers"
)

// RecordIn returns the path of the migration record in a data folder.
func RecordIn(data string) string { return filepath.Join(data, "migration.json") }

// Matches reports whether cfg describes the given source or target of a migration.
func Matches(cfg config.Config, r *migrate.Record, side migrate.Side) bool {
	own := SideOf(cfg)
	topicFits := own.Topic == side.Topic || (!r.Active() && !slices.Contains(r.Retired, own.Topic))
	return own.Tier == r.Running(side, own.Tier).Tier && own.Embedded == side.Embedded && topicFits
}

// RegionTier is the tier that each region of tier 5 runs.
const RegionTier = migrate.RegionTier

// SideOf returns the migration side for a configuration.
func SideOf(cfg config.Config) migrate.Side {
	side := migrate.Side{Tier: cfg.Tier, Region: cfg.Region, Embedded: cfg.Postgres.DSN == ""}
	if cfg.Needs().Log {
		side.Topic = cfg.Kafka.Topic
	}
	if cfg.File() != "" {
		side.File, _ = filepath.Abs(cfg.File())
	}
	return side
}

// Fingerprint identifies the backends that all instances must agree on. It omits the databases, because instances may reach the
// same database at different addresses.
func Fingerprint(cfg config.Config) string {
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

// Config returns the configuration with which an instance opens a side.
func Config(own config.Config, r *migrate.Record, side migrate.Side) (config.Config, error) {
	if Matches(own, r, side) && (side.Fingerprint == "" || side.Fingerprint == Fingerprint(own) || !r.Active()) {
		return own, nil
	}
	return Load(own, side)
}

// Checked is [Config] for a server. It also checks that all backends are configured and match those of the other instances.
func Checked(own config.Config, r *migrate.Record, side migrate.Side) (config.Config, error) {
	cfg, err := Config(own, r, side)
	if err == nil {
		err = CheckBackends(cfg, !side.Embedded)
	}
	if err == nil && r.Step == migrate.Copying && side.Fingerprint != "" && side.Fingerprint != Fingerprint(cfg) {
		err = errors.New("its configuration here names other Redis or Kafka servers than where the migration was started")
	}
	return cfg, err
}

// Role returns the role of the tier that serves.
func Role(r *migrate.Record) tiers.Role {
	if r.Mixed() && !r.ChangesRegions() {
		return tiers.Mixed
	}
	return tiers.Alone
}

// CheckSameService fails unless the side's first database holds the same migration as r.
func CheckSameService(ctx context.Context, side migrate.Registry, r *migrate.Record) error {
	there, err := migrate.Load(ctx, side)
	if err == nil && !there.Started.Equal(r.Started) {
		err = errors.New("its configuration here names another database than the one that serves")
	}
	return err
}

// OpenSides returns the sides that a process opens for a record, starting with the one that answers requests.
func OpenSides(own config.Config, r *migrate.Record) []migrate.Side {
	all := r.Open()
	if all[0].Tier != r.Running(all[0], own.Tier).Tier {
		all[0].Tier, all[0].File = own.Tier, SideOf(own).File
	}
	return all
}

// Relocated replaces the file of an embedded side by that of own, if it has moved there with its project.
func Relocated(own config.Config, side migrate.Side) migrate.Side {
	if !side.Embedded || side.File == "" || filepath.Base(side.File) != filepath.Base(own.File()) {
		return side
	}
	if _, err := os.Stat(side.File); errors.Is(err, os.ErrNotExist) {
		side.File = SideOf(own).File
	}
	return side
}

// Load returns the process's configuration with the backends of a side, and with the rules that the side's file adds.
func Load(own config.Config, side migrate.Side) (cfg config.Config, err error) {
	side = Relocated(own, side)
	// Prefer the process's configuration, which includes flag values. Reload its file only if a region has been added since.
	lacksRegion := slices.ContainsFunc(side.RegionNames(), func(name string) bool {
		return !side.Embedded && !slices.Contains(own.RegionNames(), name)
	})
	cfg = own
	if side.File != "" && (side.File != SideOf(own).File || lacksRegion) {
		if cfg, err = loadFile(side.File); err != nil {
			return cfg, err
		}
	}
	cfg = inRegion(cfg, side, cmp.Or(side.Region, own.Region))

	// If the process is configured for a tier without a log, its roles do not say whether it should aggregate. In that
	// case the side's configuration file decides. Without a file, the process aggregates.
	aggregates := own.Has(config.RoleAggregator) || (!own.Needs().Log && (side.File == "" || cfg.Has(config.RoleAggregator)))

	// Combine the process's settings with the side's backends and rules.
	if !own.Policy().Authorizer {
		own.Visibility.Authorizer = cfg.Visibility.Authorizer
	}
	cfg = own.WithBackends(cfg).WithPolicy(own.Policy().Or(cfg.Policy()))
	cfg.Tier = side.Tier
	cfg.Roles = slices.DeleteFunc(slices.Clone(own.Roles), func(role string) bool { return role == config.RoleAggregator })
	if aggregates {
		cfg.Roles = append(cfg.Roles, config.RoleAggregator)
	}

	cfg.Embedded = side.Embedded
	if cfg.Embedded {
		cfg.Postgres.DSN, cfg.Postgres.Clusters = "", nil
	}
	if side.Topic != "" {
		cfg.Kafka.Topic = side.Topic
	}
	return cfg, nil
}

// MovedConfig returns the configuration to use when a migration has made the process's own configuration outdated.
func MovedConfig(own config.Config, r *migrate.Record, serve bool) (config.Config, error) {
	side := OpenSides(own, r)[0]
	if own.Needs().Regions && !side.Needs().Regions && !r.Regional {
		return own, invalid("this service has been migrated to %v; take it to tier 5 with `likectl migrate run --to 5 --execute`", side)
	}
	cfg, err := Load(own, side)
	if err == nil && serve {
		err = CheckBackends(cfg, true)
	}
	if err != nil && !serve && SideOf(own).Embedded == side.Embedded && !side.Needs().Registers {
		side.File = "" // commands need little more than the database
		return Load(own, side)
	}
	if err != nil {
		return cfg, likes.Errorf(likes.ErrInvalid, "this service has been migrated to %v, but the configuration does not match; nothing was changed; %s (%w)",
			side, RestartAdvice(side), err)
	}
	return cfg, nil
}

// RestartAdvice says how to start the instances of a side.
func RestartAdvice(side migrate.Side) string {
	switch {
	case side.File != "" && !side.Embedded && config.InPod():
		return fmt.Sprintf("give the pods the keys of %s and `tier: %d` from now on: with the Helm chart, move them from migrationTarget into config, "+
			"and run `helm upgrade`", side.File, side.Tier)
	case side.File != "" && side.Region != "" && !side.Embedded:
		return fmt.Sprintf("start likectl with `-c %s --region %s` from now on", side.File, side.Region)
	case side.File != "" && side.Region != "":
		return fmt.Sprintf("start likectl with `-c %s --embedded` from now on", side.File)
	case side.File != "" && fileDescribes(side):
		return fmt.Sprintf("start likectl with `-c %s` from now on", side.File)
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

// fileDescribes reports whether a side's file selects the side without further flags.
func fileDescribes(side migrate.Side) bool {
	cfg, err := loadFile(side.File)
	if err != nil || cfg.Tier != side.Tier || cfg.Embedded != side.Embedded {
		return false
	}
	return side.Embedded || SideOf(cfg).Topic == side.Topic
}

// CheckBackends fails if cfg lacks a backend that its tier needs. Pass true if the user chose a configuration file or a
// tier. A missing Postgres is then an error, instead of selecting the embedded store.
func CheckBackends(cfg config.Config, explicit bool) error {
	switch {
	case cfg.Needs().Regions && len(cfg.Regions) == 0:
		return likes.Errorf(likes.ErrInvalid, "tier 5 needs regions: list them in a file given with -c; configs/tier5.yaml shows how; "+
			"or add --embedded (embedded: true in the file) to run three in this process")
	case cfg.Needs().Regions && cfg.Region == "":
		return likes.Errorf(likes.ErrInvalid, "name the region of this process with --region or LIKECTL_REGION: one of %v", cfg.RegionNames())
	case cfg.Needs().Log:
		return checkLog(cfg)
	case explicit && !cfg.Embedded && cfg.Postgres.DSN == "":
		return likes.Errorf(likes.ErrInvalid, "tier %d needs a Postgres: set postgres.dsn in a file given with -c, LIKECTL_POSTGRES_DSN or --dsn; "+
			"or add --embedded (embedded: true in the file) to use SQLite in %s", cfg.Tier, cfg.Data)
	case cfg.Needs().Cache && !cfg.Embedded && len(cfg.Redis.Addrs) == 0:
		return likes.Errorf(likes.ErrInvalid, "tier %d needs a Redis: set redis.addrs in a file given with -c, LIKECTL_REDIS_ADDRS, or REDIS_URL with --platform-env; "+
			"or add --embedded (embedded: true in the file) to run all of it in this process", cfg.Tier)
	default:
		return nil
	}
}

// checkLog says which backend a tier with a log lacks.
func checkLog(cfg config.Config) error {
	missing := func(what, key, variable string) error {
		return likes.Errorf(likes.ErrInvalid, "tier %d needs a %s: set %s in a file given with -c, or %s; configs/tier%[1]d.yaml shows all of it; "+
			"or add --embedded (embedded: true in the file) to run all of it in this process", cfg.Tier, what, key, variable)
	}
	switch {
	case cfg.Embedded:
		return nil
	case cfg.Postgres.DSN == "":
		return missing("Postgres", "postgres.dsn or postgres.clusters", "LIKECTL_POSTGRES_DSN")
	case len(cfg.Redis.Addrs) == 0:
		return missing("Redis", "redis.addrs", "LIKECTL_REDIS_ADDRS")
	case len(cfg.Kafka.Addrs) == 0:
		return missing("Kafka", "kafka.addrs", "LIKECTL_KAFKA_ADDRS")
	case cfg.Needs().Registers && len(cfg.Cassandra.Addrs) == 0:
		return missing("Cassandra", "cassandra.addrs", "LIKECTL_CASSANDRA_ADDRS")
	default:
		return nil
	}
}

// Command returns the given command line with the flags that select the store of cfg.
func Command(name string, cfg config.Config) string {
	switch {
	case cfg.File() != "":
		return fmt.Sprintf("%s -c %s", name, cfg.File())
	case os.Getenv("LIKECTL_POSTGRES_DSN") != "":
		return name
	case cfg.PlatformEnv:
		return name + " --platform-env"
	default:
		return name + " --dsn DSN"
	}
}
