package config

import (
	"net/url"
	"regexp"
	"strings"

	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
)

// The methods below build the settings of each backend's client. The server, Preflight and `likectl doctor` all use
// them, so the checks see the same settings as the server.

// Store returns the configuration for one of this section's databases.
func (p Postgres) Store(dsn Secret) postgres.Config {
	return postgres.Config{DSN: dsn.Reveal(), MaxConns: p.MaxConns, StatementTimeout: p.StatementTimeout, AllowUnsafe: p.AllowUnsafe}
}

// Store returns the configuration of the cache.
func (r Redis) Store() redis.Config {
	return redis.Config{
		Addrs: r.Addrs, Username: r.Username, Password: r.Password.Reveal(),
		TLS: r.TLS, TLSSkipVerify: r.TLSSkipVerify, CAFile: r.CAFile, CertFile: r.CertFile, KeyFile: r.KeyFile,
		SentinelMaster: r.Sentinel.Master, SentinelUsername: r.Sentinel.Username, SentinelPassword: r.Sentinel.Password.Reveal(),
		MaxConns: r.MaxConns, Timeout: r.Timeout, CounterTTL: r.CounterTTL, RecentTTL: r.RecentTTL,
	}
}

// Store returns the configuration of the Kafka client, with topic creation turned off.
func (k Kafka) Store() kafka.Config {
	return kafka.Config{
		Addrs: k.Addrs, Topic: k.Topic, Partitions: k.Partitions, Replication: k.Replication, MinISR: k.MinISR, Retention: k.Retention,
		Username: k.Username, Password: k.Password.Reveal(), Mechanism: kafka.Mechanism(k.Mechanism),
		TLS: k.TLS, CAFile: k.CAFile, CertFile: k.CertFile, KeyFile: k.KeyFile,
		Compression: kafka.Compression(k.Compression), Timeout: k.Timeout, MaxFetch: k.MaxFetch,
	}
}

// schemaName matches identifiers that Postgres treats the same with and without quotes.
var schemaName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// applySchema sets search_path to postgres.schema in every DSN, so that every connection uses that schema.
func (p *Postgres) applySchema() {
	if !schemaName.MatchString(p.Schema) {
		return
	}
	dsns := []*Secret{&p.DSN, &p.ReplicaDSN}
	for i := range p.Clusters {
		dsns = append(dsns, &p.Clusters[i].DSN, &p.Clusters[i].ReplicaDSN)
	}
	for _, dsn := range dsns {
		text := dsn.Reveal()
		switch u, err := url.Parse(text); {
		case text == "":
		case !strings.HasPrefix(text, "postgres://") && !strings.HasPrefix(text, "postgresql://"):
			*dsn += Secret(" search_path=" + p.Schema)
		case err == nil && u.Query().Has("search_path"):
			query := u.Query()
			query.Set("search_path", p.Schema)
			u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
			*dsn = Secret(u.String())
		case strings.Contains(text, "?"):
			*dsn += Secret("&search_path=" + p.Schema)
		default:
			*dsn += Secret("?search_path=" + p.Schema)
		}
	}
}
