# Tier 3: a log in Kafka, aggregators that count in batches, any number of Postgres, and
# Redis in front of them.
#
#   likectl schema up -c configs/tier3.yaml
#   likectl serve -c configs/tier3.yaml                       # does everything
#   likectl serve -c configs/tier3.yaml --roles api           # or each role by itself
#   likectl serve -c configs/tier3.yaml --roles aggregator
#
# Here is what tier 3 adds. Every key of tier1.yaml and tier2.yaml holds too, with the same
# default.

tier: 3

# Only services may list who saved an item (not a default).
likers: {service: [saves]}

# What this instance does: serve requests, apply the log, reconcile counters.
roles: [api, aggregator, reconciler]

postgres:
  # The databases, instead of dsn, and which of the slots 0-255 each has (not a
  # default). An item always maps to the same slot, so an outage of one database affects
  # only its items. After the first start the databases store the slot map, and likectl
  # slots move changes it. Keep their order; add a new one last, without slots.
  # Connection strings are secrets: protect this file.
  # Give each a replica_dsn, which answers reads while its database is down.
  clusters:
    - {dsn: "postgres://likectl@127.0.0.1:5432/likectl", slots: "0-127"}
    - {dsn: "postgres://likectl@127.0.0.1:5433/likectl", slots: "128-255"}

redis:
  # As at tier 2 (not a default).
  addrs: [127.0.0.1:6379]

kafka:
  # Some brokers (not a default).
  addrs: [127.0.0.1:9092]
  # A write is acknowledged once min_isr replicas have it. Missing topics are created;
  # existing ones keep their settings. partitions is a power of two up to 256.
  topic: like-events
  dead_letter_topic: like-events-dead
  partitions: 64
  replication: 3
  min_isr: 2
  # Must exceed the longest outage of a database, or records expire before they are
  # applied.
  retention: 168h
  # Prefer LIKECTL_KAFKA_PASSWORD. Empty: no login. mechanism is scram-sha-512,
  # scram-sha-256, or plain, which needs tls.
  username: ""
  password: ""
  mechanism: scram-sha-512
  tls: false
  # PEM files: the certificate authorities to trust instead of the system's, and a
  # client certificate with its key. They need tls: true.
  ca_file: ""
  cert_file: ""
  key_file: ""
  # Compression of appended records: none, or lz4 to save network and disk.
  compression: none
  # Limit of one append; then the write is spooled on this machine and acknowledged with
  # 202.
  timeout: 3s
  # Bytes of one read of a partition. In a backlog, all partitions share 32 times as much.
  max_fetch: 1048576

aggregate:
  # Lease TTL: how long a dead aggregator's partitions wait for another one.
  life: 2s
  # Most concurrent transactions per database and instance, and operations in each.
  # Two are used while they are fast.
  lanes: 16
  max_events: 4096

visibility:
  # How long an instance uses the last known visibility while the first database is down,
  # before it returns 503 (the default is 5m). An instance that is cut off does not learn
  # for this long that an item became private. It also limits a replica that
  # receives nothing.
  stale: 1h
