# Tier 4: tier 3 with the edges in Cassandra, a Bloom filter before it, and hot counters that
# shard themselves. docs/scaling.md explains it.
#
#   likectl schema up -c configs/tier4.yaml
#   likectl doctor -c configs/tier4.yaml
#   likectl serve -c configs/tier4.yaml
#
# This file shows what tier 4 adds. Every key of the lower tiers applies too, with the same default.
# An existing service gets here with likectl migrate, not by changing its tier.

tier: 4

# Only services may list who saved an item (not a default).
likers: {service: [saves]}

postgres:
  # Counts, views, items and erasures (not a default). Or clusters, as at tier 3.
  dsn: postgres://likectl@127.0.0.1:5432/likectl

redis:
  # Not a default.
  addrs: [127.0.0.1:6379]
  # A Redis or cluster for the Bloom filters alone, with persistence. Empty: they are in addrs.
  # It shares the user, TLS and timeout with addrs, and the password unless this one is set.
  filter_addrs: []
  filter_password: ""

kafka:
  # Not defaults. Tiers 3 and 4 never share a topic.
  addrs: [127.0.0.1:9092]
  topic: like-events-4
  dead_letter_topic: like-events-4-dead
  # One item's likes are spread over this many partitions, and a hot counter has as many shards.
  # A power of two, at most 64 and at most partitions. It cannot be changed later.
  stripes: 16

cassandra:
  # Some nodes (not a default).
  addrs: [127.0.0.1:9042]
  keyspace: likectl
  # Only nodes of this data centre are used. nodetool status shows the name.
  datacenter: datacenter1
  # Replicas of each edge, when likectl schema up creates the keyspace.
  replication: 3
  # Empty: no login. Prefer LIKECTL_CASSANDRA_PASSWORD.
  username: ""
  password: ""
  # ca_file is a PEM file of a private certificate authority. Empty: the system's.
  tls: false
  ca_file: ""
  # PEM files of a client certificate and its private key. Empty: none.
  cert_file: ""
  key_file: ""
  # The name in the nodes' certificates, or "*.DOMAIN". Empty: the node's address or a host in addrs.
  server_name: ""
  # For one statement.
  timeout: 2s
  # Serve although commitlog_sync is periodic, where a crash loses edges that were counted.
  allow_unsafe: false

filter:
  # Redis keeps Bloom filters of all edges, at 10 bits for each that they have room for.
  enabled: true
  # Together they start with room for min_keys edges, and double when full, up to max_bytes.
  min_keys: 1000000
  max_bytes: 1073741824

hot:
  # An item with this many writes a second, on average over the window, is promoted to shards.
  threshold: 1000
  window: 10s
  # Promote it a few seconds earlier when its rate is rising to the threshold.
  predict: true
  # Its shards are folded when it has been below this rate for this long.
  fold_below: 100
  fold_after: 1h

visibility:
  # How long an instance uses the last known visibility while the first database is down,
  # before it returns 503 (the default is 5m). An instance that is cut off does not learn
  # for this long that an item became private. It also limits a replica that
  # receives nothing.
  stale: 1h
