# Tier 2: one Postgres with Redis in front of it, any number of likectl instances.
#
#   likectl schema up -c configs/tier2.yaml
#   likectl serve -c configs/tier2.yaml
#
# Here is what tier 2 adds. Every key of tier1.yaml holds too, with the same default.

tier: 2

postgres:
  # Connection string (not a default). Several hosts, as in
  # postgres://likectl@db1,db2/likectl, are tried for the one that takes writes.
  dsn: postgres://likectl@127.0.0.1:5432/likectl
  # A streaming replica: lists of likers are read from it while it is close behind,
  # and everything, marked as stale, while the primary is away. Empty: none.
  replica_dsn: ""
  # Tables that `likectl schema up` divides the edges into, by user, while there are
  # none (not a default). An existing table stays as it is.
  partitions: 16

# The shared cache. Nothing is ever only there: losing it costs time.
redis:
  # A Redis, or some nodes of a Redis Cluster (not a default).
  addrs: [127.0.0.1:6379]
  # ACL user and password; prefer LIKECTL_REDIS_PASSWORD. Empty: none.
  username: ""
  password: ""
  tls: false
  # PEM files: the certificate authorities to trust instead of the system's, and a
  # client certificate with its key. They need tls: true.
  ca_file: ""
  cert_file: ""
  key_file: ""
  # With a master's name, addrs are Redis Sentinels, which have credentials of their own.
  sentinel:
    master: ""
    username: ""
    password: ""
  # Connections of this instance to each node.
  max_conns: 32
  # For one round trip; then the database answers instead.
  timeout: 50ms
  # How long a count is kept without being written, give or take a tenth, and the
  # state of an edge that was written.
  counter_ttl: 1h
  recent_ttl: 24h

# The cache in each process in front of Redis.
near:
  # Counts kept; what they leave of max_bytes is for memberships.
  entries: 10000
  max_bytes: 104857600
  # How long either is an answer without a look at Redis; at most 1s.
  fresh: 1s

# Operations kept on this machine's disk, in the data folder, while the database is
# away. They are answered 202 and applied when it is back.
spool:
  max_entries: 1000000
  max_bytes: 1073741824

visibility:
  # How long an instance goes on without the database and a replica, by what it last knew of
  # who may see what; then it answers 503 (not a default: 5m). An hour is as long as its clock
  # lets it spool. One that is cut off alone misses for as long that something became private.
  stale: 1h

limits:
  # true: all instances count together, in Redis, except by address (ip). While that does not answer, each
  # counts alone, and N instances allow up to N times as much. false: always so.
  shared: true
