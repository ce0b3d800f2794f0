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

# What this instance does: answers calls, applies the log, compares counters.
roles: [api, aggregator, reconciler]

postgres:
  # The databases, instead of dsn, and the slots of 0-255 that each one has (not a
  # default). An item is in one slot for ever; a database that is away stops the counts of
  # its items only. After the first start the databases know their slots themselves, and
  # likectl slots move changes that: their order stays, and a new one comes last, without
  # slots. Connection strings are secrets: keep this file to yourself.
  clusters:
    - {dsn: "postgres://likectl@127.0.0.1:5432/likectl", slots: "0-127"}
    - {dsn: "postgres://likectl@127.0.0.1:5433/likectl", slots: "128-255"}

redis:
  # As at tier 2 (not a default).
  addrs: [127.0.0.1:6379]

kafka:
  # Some brokers (not a default).
  addrs: [127.0.0.1:9092]
  # An operation is answered once so many replicas of its partition have it. Topics are
  # made if they are missing; one that is there keeps what it was made with. partitions is a
  # power of two up to 256.
  topic: like-events
  dead_letter_topic: like-events-dead
  partitions: 64
  replication: 3
  min_isr: 2
  # Longer than a database may be away, or its part of the log expires unread.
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
  # Of what is appended: none, or lz4 where the network or the disks are short.
  compression: none
  # For one append; then the operation is kept on this machine and answered 202.
  timeout: 3s
  # Bytes of one read of a partition.
  max_fetch: 1048576

aggregate:
  # How long an aggregator that has died keeps its partitions from the others.
  life: 2s
  # Windows that each database has under way at once, for each instance.
  lanes: 2
  max_events: 4096
