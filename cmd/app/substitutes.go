package app

import (
	"strings"

	"likectl/migrate/installation"
	"likectl/pkg/config"
)

// substitutes names the servers that a tier needs, and that this process replaces.
func substitutes(cfg config.Config) (names []string) {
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

// architecture says what a tier runs on. Its contract names the servers of production, which an embedded tier lacks.
func architecture(t *installation.Tier) string {
	if t.Config.Postgres.DSN != "" {
		return t.Service.Contract().Name
	}
	const database = "embedded SQLite"
	names := substitutes(t.Config)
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
