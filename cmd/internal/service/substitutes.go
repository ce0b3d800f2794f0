package service

import (
	"fmt"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
)

// Substitutes names the servers that a tier needs, and that this process replaces.
func Substitutes(cfg config.Config) (names []string) {
	needs := cfg.Needs()
	if needs.Cache && len(cfg.Redis.Addrs) == 0 {
		names = append(names, "Redis")
	}
	if needs.Log && len(cfg.Kafka.Addrs) == 0 {
		names = append(names, "Kafka")
	}
	if needs.Registers && len(cfg.Cassandra.Addrs) == 0 {
		names = append(names, "Cassandra")
	}
	if needs.Regions && cfg.Embedded {
		names = append(names, "MirrorMaker")
	}
	return names
}

// Architecture says what the tier runs on. Its contract names the servers of production, which an embedded tier lacks.
func (a *Assembly) Architecture() string {
	if a.Config.Postgres.DSN != "" {
		return a.Tier.Service.Contract().Name
	}
	const database = "embedded SQLite"
	names := Substitutes(a.Config)
	switch len(names) {
	case 0:
		return database
	case 1:
		return database + ", with a substitute for " + names[0]
	default:
		last := len(names) - 1
		return database + ", with substitutes for " + strings.Join(names[:last], ", ") + " and " + names[last]
	}
}

func diagnoseSubstitutes(cfg config.Config) []doctor.Finding {
	names := Substitutes(cfg)
	if len(names) == 0 {
		return nil
	}
	return []doctor.Finding{{
		Check: "substitutes",
		State: doctor.Warn,
		Found: fmt.Sprintf("tier %d runs without a real %s", cfg.Tier, strings.Join(names, " or ")),
		Means: "substitutes are for trials: they are slower than tier 1, and that of Kafka can lose likes in a power failure",
		Do:    "for production, run `likectl migrate --to 1 --execute`, or move to real servers",
	}}
}
