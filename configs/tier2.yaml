# Tier 2: one Postgres with Redis in front of it, any number of likectl instances.
#
#   likectl schema up -c configs/tier2.yaml
#   likectl serve -c configs/tier2.yaml
#
# Here is what tier 2 adds. Every key of tier1.yaml holds too, with the same default.

tier: 2

# Only services may list who saved an item (not a default).
likers: {service: [saves]}

postgres:
  # Connection string (not a default). Several hosts, as in
  # postgres://likectl@db1,db2/likectl, are tried for the one that takes writes.
  dsn: postgres://likectl@127.0.0.1:5432/likectl
  # A streaming replica. Lists of likers are read from it while its lag is small, and
  # everything, marked as stale, while the primary is down. Empty: none.
  replica_dsn: ""
  # Hash partitions of the edges table, applied by `likectl schema up` while the table
  # is empty (not a default).
  partitions: 16

# The shared cache. It holds only copies: losing it makes reads slower for a while.
redis:
  # A Redis, or some nodes of a Redis Cluster (not a default).
  addrs: [127.0.0.1:6379]
  # Instead of addrs: redis://user:password@host:port, or rediss:// for TLS; prefer LIKECTL_REDIS_URL.
  url: ""
  # ACL user and password; prefer LIKECTL_REDIS_PASSWORD. Empty: none.
  username: ""
  password: ""
  tls: false
  # PEM files: the certificate authorities to trust instead of the system's, and a
  # client certificate with its key. They need tls: true.
  ca_file: ""
  cert_file: ""
  key_file: ""
  # Accept any certificate, for a service that signs its own. Traffic is encrypted, but
  # anyone on the network path can pose as the server.
  tls_skip_verify: false
  # With a master's name, addrs are Redis Sentinels, which have credentials of their own.
  sentinel:
    master: ""
    username: ""
    password: ""
  # Connections of this instance to each node.
  max_conns: 32
  # Limit of one round trip; then the read goes to the database.
  timeout: 50ms
  # How long a count is kept without being written, give or take a tenth, and the
  # state of an edge that was written.
  counter_ttl: 1h
  recent_ttl: 24h
  # From tier 3 on: how long that state is still kept once the edge is stored. 0s: all of recent_ttl.
  applied_ttl: 0s

# The in-process cache in front of Redis.
near:
  # Recently read or written counts kept, in at most half of max_bytes; the rest holds memberships.
  entries: 200000
  # max_bytes: 104857600   # less under a memory limit, unless set
  # Text ids, visibility and counts, kept until they change: 210 bytes an item.
  # item_bytes: 218103808   # less under a memory limit, unless set
  # How long an entry is served without asking Redis; at most 1s. With less, counts are not kept until they change.
  fresh: 1s

# While the database is down, writes are stored in the data folder, acknowledged with
# 202, and applied when it is back.
spool:
  max_entries: 1000000
  max_bytes: 1073741824

visibility:
  # How long an instance without a database uses the last known visibility
  # before it returns 503 (the default is 5m). Its clock allows spooling for an hour at
  # most. An instance that is cut off does not learn for this long that an item became
  # private. It also limits a replica that receives nothing.
  stale: 1h

limits:
  # true: instances share all limits except ip through Redis. While Redis is down, or
  # with false, each counts alone, and N instances allow up to N times as much.
  shared: true
