package config

import (
	"context"
	"fmt"
	"log/slog"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
)

// Preflight returns the startup problems that can be detected without a network. It finds files that cannot be used,
// and settings that a backend's client would reject.
func (c Config) Preflight(ctx context.Context) (bad []Problem) {
	check := func(key string, err error) {
		if err != nil {
			bad = append(bad, Problem{key, err.Error()})
		}
	}
	sources, _ := c.Auth.Sources() // Validate has already checked the sources and the item types
	types, _ := c.ItemTypes()
	check("auth.keys", auth.CheckFiles(c.Auth.Issuer, sources))
	quiet := slog.New(slog.DiscardHandler)
	if g := c.Guard(); !g.Empty() {
		g.Types, g.Log = types, quiet
		guard, err := abuse.Open(ctx, g)
		if err == nil {
			err = guard.Close(ctx)
		}
		check("abuse", err)
	}
	if a := c.Visibility.Authorizer; a.URL != "" {
		authorizer, err := visibility.OpenAuthorizer(ctx, visibility.AuthorizerConfig{Endpoint: a.Endpoint(), Types: types, Log: quiet})
		if err == nil {
			err = authorizer.Close(ctx)
		}
		check("visibility.authorizer", err)
	}

	p, needs := c.Postgres, c.Needs()
	for i, dsn := range p.DSNs() {
		key := "postgres.dsn"
		if len(p.Clusters) > 0 {
			key = fmt.Sprintf("postgres.clusters[%d].dsn", i)
		}
		if dsn != "" {
			store := p.Store(dsn)
			if needs.Log { // for lower tiers, Validate has checked that there are enough connections
				store.Writers = c.Writers()
			}
			check(key, store.Check())
		}
	}
	for i, dsn := range c.ReplicaDSNs() {
		key := "postgres.replica_dsn"
		if dsn != p.ReplicaDSN {
			key = fmt.Sprintf("postgres.clusters[%d].replica_dsn", i)
		}
		if dsn != "" {
			check(key, p.Store(dsn).Check())
		}
	}
	const inProcess = "127.0.0.1:1" // placeholder, because an embedded backend has no configured address
	if cache := c.Redis.Store(); needs.Cache {
		if len(cache.Addrs) == 0 {
			cache.Addrs = []string{inProcess}
		}
		check("redis", cache.Check())
	}
	if filters, separate := c.FilterRedis(); separate {
		check("redis.filter_addrs", filters.Check())
	}
	if log := c.Kafka.Store(); needs.Log {
		if log.Create = true; len(log.Addrs) == 0 {
			log.Addrs = []string{inProcess}
		}
		err := log.Check()
		if log.Topic = c.Kafka.DeadLetterTopic; err == nil {
			err = log.Check()
		}
		check("kafka", err)
	}
	if needs.Registers {
		_, err := c.CassandraStore()
		check("cassandra", err)
	}
	return bad
}
