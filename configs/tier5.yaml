# Tier 5: several active regions, each a whole tier 4, connected by MirrorMaker 2.
# docs/regions.md explains it. All regions use this one file and the same secret.
#
#   likectl schema up -c configs/tier5.yaml --region us-west      # and in each other region
#   likectl serve -c configs/tier5.yaml --region us-west
#   likectl regions join -c configs/tier5.yaml --region eu-west   # each region but the first, once
#   likectl serve -c configs/tier5.yaml --region eu-west
#   likectl regions mirror-config -c configs/tier5.yaml --from us-west --to eu-west > mm2.properties   # for each flow
#   likectl regions -c configs/tier5.yaml
#
# This file shows what tier 5 adds. Every key of the lower tiers applies too, in all regions alike,
# except the addresses of the backends.

tier: 5

# Only services may list who saved an item (not a default).
likers: {service: [saves]}

# The region of this process (no default). Set it with --region or LIKECTL_REGION.
region: ""

# Up to 8 (not defaults). The first is the home region, until likectl regions promote names
# another. Passwords of Postgres belong in PGPASSWORD or a file named by PGPASSFILE.
regions:
  - name: us-west
    # One database or several, as postgres.clusters. The other regions connect to them too.
    postgres: ["postgres://likectl@postgres.us-west.example.com:5432/likectl"]
    # Their standbys, in the same order, which answer reads during an outage.
    postgres_replicas: []
    redis: ["redis.us-west.example.com:6379"]
    # A Redis for its Bloom filters alone. Empty: they are in the one above.
    filter_redis: []
    kafka: ["kafka.us-west.example.com:9092"]
    cassandra: ["cassandra.us-west.example.com:9042"]
    # Each region has its own keyspace, with replicas in its own data centre only.
    keyspace: likectl_us_west
    datacenter: us-west
  - name: eu-west
    postgres: ["postgres://likectl@postgres.eu-west.example.com:5432/likectl"]
    redis: ["redis.eu-west.example.com:6379"]
    kafka: ["kafka.eu-west.example.com:9092"]
    cassandra: ["cassandra.eu-west.example.com:9042"]
    keyspace: likectl_eu_west
    datacenter: eu-west
  - name: ap-south
    postgres: ["postgres://likectl@postgres.ap-south.example.com:5432/likectl"]
    redis: ["redis.ap-south.example.com:6379"]
    kafka: ["kafka.ap-south.example.com:9092"]
    cassandra: ["cassandra.ap-south.example.com:9042"]
    keyspace: likectl_ap_south
    datacenter: ap-south

kafka:
  # The same in every region (not defaults). A service that comes from tier 4 keeps its topics.
  topic: like-events-4
  dead_letter_topic: like-events-4-dead

# Optional: one place with every region's counts, for other systems and for likectl audit.
# Set one of dsn and keyspace; likectl schema up creates the tables.
global:
  # A database that speaks the Postgres protocol. Prefer LIKECTL_GLOBAL_DSN.
  dsn: ""
  # A keyspace with replicas in every region's data centre, if all are one Cassandra cluster.
  keyspace: ""
  # What writes the counts: aggregators, or flink for the job in configs/flink, which needs dsn.
  writer: aggregators
  # Also keep each count's versions, up to one a second from each aggregator, for this long.
  audit: false
  audit_retention: 720h

visibility:
  # How long an instance uses the last known visibility while the first database is down,
  # before it returns 503 (the default is 5m). An instance that is cut off does not learn
  # for this long that an item became private. It also limits a replica that
  # receives nothing.
  stale: 1h
