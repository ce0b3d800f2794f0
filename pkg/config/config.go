// Package config defines and loads likectl's configuration. In order of precedence, values come from flags,
// environment variables (such as LIKECTL_POSTGRES_DSN for postgres.dsn), the file and the defaults.
//
// An unknown key in the file is an error. Numeric limits must be positive: neither 0 nor a negative number means
// "unlimited".
package config

import (
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/config/defaults"
	"likectl/pkg/jobs/erase"
)

// Config holds all settings. A test checks that every field has a doc tag, a default in [Default], and an entry in the
// example file of the first tier that uses it. rules.go explains the tag "is".
type Config struct {
	Tier        int           `mapstructure:"tier" is:"backend" doc:"the architecture, 1 to 5"`
	Listen      string        `mapstructure:"listen" is:"local" doc:"address of the API"`
	AdminListen string        `mapstructure:"admin_listen" is:"local" doc:"loopback address of metrics, profiles and the admin API"`
	Data        string        `mapstructure:"data" is:"local" doc:"data folder: the secret, and the database when embedded"`
	Embedded    bool          `mapstructure:"embedded" is:"backend" doc:"keep the likes in SQLite in the data folder; excludes postgres.dsn"`
	StopDelay   time.Duration `mapstructure:"stop_delay" is:"local" doc:"how long a stopping server keeps serving while /readyz returns 503; 0s: not at all"`
	Stop        time.Duration `mapstructure:"stop_timeout" is:"local" doc:"how long a shutdown waits for requests in flight"`
	Roles       []string      `mapstructure:"roles" is:"local" doc:"what this instance does: api, aggregator, reconciler"`
	PlatformEnv bool          `mapstructure:"platform_env" is:"local" doc:"follow the variables PORT, DATABASE_URL and REDIS_URL of a hosting platform"`

	Region  string   `mapstructure:"region" is:"backend" doc:"at tier 5: the region of this process, one of regions"`
	Regions []Region `mapstructure:"regions" is:"backend" doc:"at tier 5: all regions and their backends; the first is the home region"`
	Global  Global   `mapstructure:"global" is:"backend" doc:"at tier 5: the global counter store"`

	IDs      IDs      `mapstructure:"ids" doc:"whether ids are integers or text"`
	Likers   Likers   `mapstructure:"likers" doc:"who may list the users of each counter"`
	Counters Counters `mapstructure:"counters" is:"schema" doc:"counters besides likes, saves, views and shares, by name"`
	Live     Live     `mapstructure:"live" is:"local" doc:"live counts over /v1/stream and /v1/ws"`
	Changes  Changes  `mapstructure:"changes" doc:"the change feed and its webhooks"`
	Top      Top      `mapstructure:"top" doc:"the most liked and the trending items"`
	Demo     bool     `mapstructure:"demo" is:"local" doc:"serve a page of like buttons at /demo; needs a loopback listen address"`

	Items     Items     `mapstructure:"items" doc:"item types and registration"`
	Postgres  Postgres  `mapstructure:"postgres" is:"backend" doc:"the database, or the databases of tier 3"`
	Kafka     Kafka     `mapstructure:"kafka" is:"backend" doc:"the log of tier 3"`
	Cassandra Cassandra `mapstructure:"cassandra" is:"backend" doc:"the edges, from tier 4 on"`
	Filter    Filter    `mapstructure:"filter" is:"backend" doc:"the Bloom filter that spares reads of Cassandra, from tier 4 on"`
	Redis     Redis     `mapstructure:"redis" is:"backend" doc:"the shared cache of tier 2"`
	Near      Near      `mapstructure:"near" is:"backend" doc:"the in-process cache, from tier 2 on"`
	Spool     Spool     `mapstructure:"spool" is:"backend" doc:"operations stored on this machine while the database is down, from tier 2 on"`
	Aggregate Aggregate `mapstructure:"aggregate" is:"backend" doc:"applying the log to the databases, at tier 3"`
	Write     Batch     `mapstructure:"write" is:"backend" doc:"batching of likes and unlikes"`
	Replay    Batch     `mapstructure:"replay" is:"backend" doc:"batching of imports and other replays"`
	Tally     Batch     `mapstructure:"tally" is:"backend" doc:"batching of views and shares"`
	Events    Events    `mapstructure:"events" doc:"the events of views and shares"`
	Erase     Erase     `mapstructure:"erase" doc:"erasing users"`
	HTTP      HTTP      `mapstructure:"http" is:"local" doc:"limits of the API listener"`
	Limits    Limits    `mapstructure:"limits" is:"local" doc:"rate limits"`
	Abuse     Abuse     `mapstructure:"abuse" is:"local" doc:"protection against fake likes"`
	Hot       Hot       `mapstructure:"hot" is:"backend" doc:"items that are written most often"`
	Auth      Auth      `mapstructure:"auth" is:"local" doc:"token verification"`
	Log       Log       `mapstructure:"log" is:"local" doc:"logging to standard error"`

	Reconcile  Reconcile  `mapstructure:"reconcile" is:"local" doc:"comparing counters with their edges on schedule"`
	Metrics    Metrics    `mapstructure:"metrics" is:"local" doc:"a listener for Prometheus and health checks"`
	Telemetry  Telemetry  `mapstructure:"telemetry" is:"local" doc:"traces of requests"`
	Visibility Visibility `mapstructure:"visibility" doc:"who may see and like an item"`

	file string // the source file, if any
	// spelled lists the [recordedKeys] that the user has set, even to their defaults.
	spelled []string
	// ignoresPlatform means that only the file chooses SQLite, although the platform has a database.
	ignoresPlatform bool
}

// File returns the name of the file that the configuration was loaded from, or "".
func (c Config) File() string { return c.file }

// Items configures the item types.
type Items struct {
	Types      map[string]int `mapstructure:"types" is:"schema" doc:"item type names and their stored numbers, 1 to 32767; never renumber"`
	Registered bool           `mapstructure:"registered" is:"rule" doc:"only items that PUT /v1/items has named exist; others answer 404"`
	RefuseOwn  []string       `mapstructure:"refuse_own" is:"rule" doc:"counters that users cannot set on their own items, such as [likes]"`
}

// Postgres configures the Postgres database, or several databases from tier 3 on.
type Postgres struct {
	DSN              Secret        `mapstructure:"dsn" doc:"connection string; a file needs it or embedded, without a file the default is SQLite in the data folder"`
	Clusters         []Database    `mapstructure:"clusters" doc:"several databases instead of dsn, at tier 3, each with its slots"`
	Schema           string        `mapstructure:"schema" doc:"schema of likectl's tables, which likectl schema up creates; empty: the role's default, usually public"`
	ReplicaDSN       Secret        `mapstructure:"replica_dsn" doc:"connection string of a standby, which answers reads while the primary is down, and lists at tier 2; tier 1 needs replica_reads"`
	ReplicaReads     bool          `mapstructure:"replica_reads" doc:"let tier 1 answer from replica_dsn, marked stale, while the primary is down; the other tiers always do"`
	MaxConns         int           `mapstructure:"max_conns" doc:"most connections of this instance to each database, opened when needed; lanes take one each, reads use the rest"`
	StatementTimeout time.Duration `mapstructure:"statement_timeout" doc:"time after which Postgres cancels a statement"`
	Partitions       int           `mapstructure:"partitions" doc:"hash partitions of the edges table, applied by likectl schema up while it is empty; 1: not partitioned"`
	AllowUnsafe      bool          `mapstructure:"allow_unsafe" doc:"start even if the server's fsync or full_page_writes is off and a crash loses likes"`
}

// Batch configures how writes are queued and grouped into transactions.
type Batch struct {
	Lanes    int           `mapstructure:"lanes" doc:"most transactions in flight at once"`
	MaxBatch int           `mapstructure:"max_batch" doc:"operations in one transaction"`
	MaxQueue int           `mapstructure:"max_queue" doc:"operations that may wait in a lane; beyond it calls are refused at once"`
	Timeout  time.Duration `mapstructure:"timeout" doc:"time after which a transaction is abandoned and reported as uncertain"`
}

// Events configures the retention of view and share events.
type Events struct {
	Retention time.Duration `mapstructure:"retention" is:"rule" doc:"how long an event id is remembered; must exceed the longest delay of a retry"`
}

// Erase configures the erasure of users' data, and the receipt that documents each erasure.
type Erase struct {
	API             bool          `mapstructure:"api" is:"local" doc:"let service tokens erase users with DELETE /v1/users/{id}"`
	MaxRate         int           `mapstructure:"max_rate" is:"local" doc:"rows per second at which a server erases in the background"`
	LogRetention    time.Duration `mapstructure:"log_retention" is:"rule" doc:"how long archived logs of the database and logs of requests are kept; named on receipts"`
	BackupRetention time.Duration `mapstructure:"backup_retention" is:"rule" doc:"how long backups are kept; named on receipts"`
}

// HTTP holds the API listener's limits.
type HTTP struct {
	RequestTimeout    time.Duration `mapstructure:"request_timeout" doc:"time for one request in the service"`
	ReadHeaderTimeout time.Duration `mapstructure:"read_header_timeout" doc:"time for a client to send its headers and the first byte of its body"`
	ReadTimeout       time.Duration `mapstructure:"read_timeout" doc:"time for a client to send the rest of a body that did not come at once"`
	WriteTimeout      time.Duration `mapstructure:"write_timeout" doc:"time for a client to read the response"`
	IdleTimeout       time.Duration `mapstructure:"idle_timeout" doc:"how long an unused connection is kept"`
	MaxBody           int64         `mapstructure:"max_body" doc:"bytes of a request body"`
	MaxHeader         int           `mapstructure:"max_header" doc:"bytes of a request's line and headers, and of each connection's buffer"`
	MaxConnections    int           `mapstructure:"max_connections" doc:"open connections, by default fewer in a small container; a further one replaces an idle one, or is closed"`
	MaxInFlight       int           `mapstructure:"max_in_flight" doc:"reads in the service at once; writes get a quarter as many places, or three quarters from tier 3 on; more wait"`
	MaxWait           time.Duration `mapstructure:"max_wait" doc:"how long a read queues before it is refused as overloaded, and a write while no write succeeds"`
	MaxWriteWait      time.Duration `mapstructure:"max_write_wait" doc:"how long a write waits for its turn in a burst; give clients and proxies 10 s more"`

	MinVersionWait time.Duration `mapstructure:"min_version_wait" doc:"how long a read waits for the version in Like-Min-Version, at most request_timeout"`

	BasePath string `mapstructure:"base_path" doc:"path under which a proxy mounts the API without rewriting, such as /likes; empty: none"`

	Gzip bool `mapstructure:"gzip" doc:"compress responses of 1400 bytes or more for clients that accept it"`
	CORS CORS `mapstructure:"cors" doc:"pages of other origins that may call the API from a browser"`
}

// CORS says which web pages may call the API from a browser.
type CORS struct {
	Origins []string      `mapstructure:"origins" doc:"origins such as https://app.example.com, patterns such as https://*.example.com, or * alone; empty: CORS is off"`
	MaxAge  time.Duration `mapstructure:"max_age" doc:"how long a browser may cache a preflight response, 1s to 24h"`
}

// Limits holds the rate limits. At tier 1 they apply per process.
type Limits struct {
	Enabled        bool     `mapstructure:"enabled" doc:"false: no call is limited"`
	Shared         bool     `mapstructure:"shared" doc:"from tier 2 on, instances share all limits except ip through Redis; false, and at tier 1: each process counts alone"`
	TrustedProxies []string `mapstructure:"trusted_proxies" doc:"addresses or networks whose X-Forwarded-For is trusted; a list replaces the default one"`
	MaxKeys        int      `mapstructure:"max_keys" doc:"users or addresses remembered for each limit, about 150 bytes each; the least recently used is evicted"`

	Like    []Limit `mapstructure:"like" doc:"likes of a user; all limits of a list apply together"`
	Unlike  []Limit `mapstructure:"unlike" doc:"unlikes of a user, counted separately so that a user can always unlike"`
	Save    []Limit `mapstructure:"save" doc:"saves of a user"`
	Unsave  []Limit `mapstructure:"unsave" doc:"unsaves of a user"`
	View    []Limit `mapstructure:"view" doc:"views of a user, or of an address without a token"`
	Share   []Limit `mapstructure:"share" doc:"shares of a user"`
	NewItem []Limit `mapstructure:"new_item" doc:"views and shares of text ids that the store does not have yet, by user or address"`
	IP      []Limit `mapstructure:"ip" doc:"requests of a client address, except those with a service token"`
	Service []Limit `mapstructure:"service" doc:"requests of the subject of a service token; empty: not limited"`
}

// Limit is a maximum number of calls per time window.
type Limit struct {
	Limit  int           `mapstructure:"limit" doc:"calls in the window"`
	Window time.Duration `mapstructure:"window" doc:"whole seconds; the allowance refills evenly over it"`
	Burst  int           `mapstructure:"burst" doc:"calls allowed at once, 1 to limit; default: limit"`
}

// Hot configures the detection of hot items.
type Hot struct {
	Threshold int `mapstructure:"threshold" doc:"writes per second on an item, over 10 seconds, above which it is counted as hot"`

	Window    time.Duration `mapstructure:"window" doc:"from tier 4 on: an item at the threshold on average over this long is promoted to shards"`
	Predict   bool          `mapstructure:"predict" doc:"promote an item early when its rate is rising to the threshold"`
	FoldBelow int           `mapstructure:"fold_below" doc:"writes a second below which a promoted item is quiet"`
	FoldAfter time.Duration `mapstructure:"fold_after" doc:"how long it must be quiet before its shards are folded"`
}

// Auth says whose tokens are accepted.
type Auth struct {
	Issuer   string        `mapstructure:"issuer" doc:"the iss claim of accepted tokens"`
	Audience string        `mapstructure:"audience" doc:"the aud claim of accepted tokens"`
	Leeway   time.Duration `mapstructure:"leeway" doc:"tolerated clock difference in exp and nbf"`
	Cache    int           `mapstructure:"cache" doc:"verified tokens remembered, so that the signature is checked once"`

	SecondSecret Secret `mapstructure:"second_secret" doc:"during a rotation: a secret in hex or base64 that verifies tokens, but signs none"`

	Keys        []AuthKey     `mapstructure:"keys" doc:"public keys of other issuers, beside the secret in the data folder"`
	FileRefresh time.Duration `mapstructure:"file_refresh" doc:"how often key files are read again; a removed key then stops working"`
	JWKSRefresh time.Duration `mapstructure:"jwks_refresh" doc:"how often JWKS URLs are read again; a removed key then stops working"`
}

// AuthKey configures a file or URL with public keys for verifying tokens. It also specifies the claims that such
// tokens must have.
type AuthKey struct {
	File          string            `mapstructure:"file" doc:"a public key or certificate in PEM, a JWK or a JWKS; excludes jwks_url"`
	JWKSURL       string            `mapstructure:"jwks_url" doc:"https URL of a JWKS, or of certificates by key id; http on this machine only"`
	Alg           string            `mapstructure:"alg" doc:"EdDSA, ES256 or RS256: the one algorithm of these keys"`
	KID           string            `mapstructure:"kid" doc:"key id of a key without one; in a set, selects that key"`
	Issuer        string            `mapstructure:"issuer" doc:"the iss claim of its tokens"`
	Audience      string            `mapstructure:"audience" doc:"what their aud claim must contain"`
	AudienceClaim string            `mapstructure:"audience_claim" doc:"the claim that must contain audience, such as client_id or azp; empty: aud"`
	Scopes        []string          `mapstructure:"scopes" doc:"the scopes that its tokens may have: user, service, admin"`
	ScopeClaim    string            `mapstructure:"scope_claim" doc:"the claim with the scope; empty: all tokens have the one in scopes"`
	ScopeValues   map[string]string `mapstructure:"scope_values" doc:"for a scope, the value that stands for it in the claim"`
	UserClaim     string            `mapstructure:"user_claim" doc:"the claim with the user id, or a path such as app_metadata.id; empty: sub"`

	Audiences      []string `mapstructure:"audiences" doc:"several audiences, of which a token needs one; instead of audience, or beside it"`
	RequiredClaims []string `mapstructure:"required_claims" doc:"conditions that its tokens must meet, as CLAIM=VALUE or CLAIM!=VALUE"`
	AllowGuests    bool     `mapstructure:"allow_guests" doc:"accept anonymous sessions of Firebase and Supabase, although each counts as a new user"`
}

// Log configures logging.
type Log struct {
	Level  string `mapstructure:"level" doc:"debug, info, warn or error"`
	Format string `mapstructure:"format" doc:"text or json"`
}

// Metrics configures the listener that other machines may scrape.
type Metrics struct {
	Listen string `mapstructure:"listen" doc:"address that serves only /metrics, /healthz and /readyz, such as :9464; empty: none"`
}

// Telemetry configures request tracing.
type Telemetry struct {
	OTLPEndpoint string  `mapstructure:"otlp_endpoint" doc:"URL of a collector of traces (OTLP/HTTP), such as http://127.0.0.1:4318; empty: no traces, at no cost"`
	SampleRatio  float64 `mapstructure:"sample_ratio" doc:"share of requests that are traced, above 0 and at most 1; a traceparent header overrides it"`
}

// Secret is a value that is redacted in output, logs and errors.
type Secret string

// String hides the value.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return "[redacted]"
}

// GoString hides the value from %#v as well.
func (s Secret) GoString() string { return s.String() }

// MarshalText hides the value from encoders.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Reveal returns the value.
func (s Secret) Reveal() string { return string(s) }

// Default returns the configuration that `likectl serve` uses if nothing is set. [Load] shrinks its caches to fit a memory limit.
func Default() Config {
	writes := defaults.Writes()
	return Config{
		Tier:        1,
		Listen:      "127.0.0.1:8080",
		AdminListen: "127.0.0.1:9090",
		Data:        "likectl-data",
		Stop:        20 * time.Second,
		Items:       Items{Types: defaults.ItemTypes(), RefuseOwn: []string{}},
		IDs:         IDs{Users: integerIDs, Items: integerIDs},
		Counters:    Counters{},
		Likers:      Likers{Everyone: []string{}, Owner: []string{}, Service: []string{}},
		Live:        Live{Interval: 500 * time.Millisecond, MaxWatchers: 10_000, MaxItems: 20_000, WriteTimeout: 10 * time.Second},
		Changes:     defaultChanges(),
		Top:         Top{PrivateOwners: true},
		Roles:       roles(),
		Regions:     []Region{},
		Global:      Global{Writer: WriterAggregators, AuditRetention: 30 * 24 * time.Hour},
		Postgres:    Postgres{Clusters: []Database{}, MaxConns: 32, StatementTimeout: defaults.StatementTimeout, Partitions: 1},
		Kafka:       defaultKafka(),
		Cassandra:   defaultCassandra(),
		Filter:      defaultFilter(),
		Redis:       defaultRedis(),
		Aggregate:   defaultAggregate(),
		Near:        Near{Entries: 200_000, MaxBytes: 100 << 20, ItemBytes: 208 << 20, Fresh: MaxNearFresh},
		Spool:       Spool{MaxEntries: 1_000_000, MaxBytes: 1 << 30},

		Write: batchOf(writes.Issue), Replay: batchOf(writes.Replay), Tally: batchOf(writes.Tally),
		Events: Events{Retention: writes.Retention},
		Erase:  Erase{MaxRate: erase.DefaultPerSecond, LogRetention: defaults.LogRetention, BackupRetention: defaults.BackupRetention},
		HTTP: HTTP{
			RequestTimeout: 5 * time.Second, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second,
			WriteTimeout: 30 * time.Second, IdleTimeout: 60 * time.Second,
			MaxBody: 1 << 20, MaxHeader: 16 << 10, MaxConnections: 16_384, MaxInFlight: 1024,
			MaxWait: time.Second, MaxWriteWait: 20 * time.Second,
			MinVersionWait: 200 * time.Millisecond, Gzip: true, CORS: CORS{Origins: []string{}, MaxAge: 2 * time.Hour},
		},
		Limits: Limits{
			Enabled: true, Shared: true, TrustedProxies: defaults.TrustedProxies(), MaxKeys: defaults.LimitKeys,
			Like: userLimit("like"), Unlike: userLimit("unlike"), Save: userLimit("save"), Unsave: userLimit("unsave"),
			View: userLimit("view"), Share: userLimit("share"), NewItem: userLimit("new_item"),
			// This limit is high because many users can share an address. Its only purpose is to keep one client from
			// using all of the service's capacity.
			IP: perMinute(60_000), Service: []Limit{},
		},
		Abuse: defaultAbuse(),
		Hot:   Hot{Threshold: 1000, Window: 10 * time.Second, Predict: true, FoldBelow: 100, FoldAfter: time.Hour},
		Auth: Auth{
			Issuer: "likectl", Audience: "likectl", Leeway: 30 * time.Second, Cache: 50_000,
			Keys: []AuthKey{}, FileRefresh: 5 * time.Second, JWKSRefresh: 5 * time.Minute,
		},
		Log:       Log{Level: "info", Format: "text"},
		Reconcile: defaultReconcile(),
		// A trace takes about 1 KB. At 1,000 requests a second, this ratio produces 50 KB of traces a second.
		Telemetry: Telemetry{SampleRatio: 0.05},

		Visibility: defaultVisibility(),
	}
}

func perMinute(n int) []Limit { return []Limit{{Limit: n, Window: time.Minute}} }

func userLimit(name string) []Limit {
	l := defaults.UserLimits()[name]
	return []Limit{{Limit: l.Max, Window: l.Window}}
}

func batchOf(b batch.Config) Batch {
	return Batch{Lanes: b.Lanes, MaxBatch: b.MaxBatch, MaxQueue: b.MaxQueue, Timeout: b.FlushTimeout}
}
