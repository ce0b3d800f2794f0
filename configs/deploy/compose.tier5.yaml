# Two regions of tier 5 on one machine, to see how the parts fit together. Each has its own likectl,
# Kafka, Redis, Postgres and MirrorMaker; they share one Cassandra node, with a keyspace each.
# Nothing is replicated, so it is not a layout for production. It needs about 6 GB.
#
#   export POSTGRES_PASSWORD=... # any text; in this shell or in an .env file of your own
#   docker compose -f configs/deploy/compose.tier5.yaml up --build -d
#   docker compose -f configs/deploy/compose.tier5.yaml exec us-west /likectl regions -c /tier5.yaml
#   docker compose -f configs/deploy/compose.tier5.yaml exec us-west /likectl token --user 42
#
# us-west is published on 127.0.0.1:8080 and eu-west on 127.0.0.1:8081. To cut them apart, stop
# mirror-us-west and mirror-eu-west.
name: likectl-tier5

x-likectl: &likectl
  image: likectl
  configs: [{source: likectl, target: /tier5.yaml}]
  environment:
    PGPASSWORD: ${POSTGRES_PASSWORD:?choose one}

x-server: &server
  <<: *likectl
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on: {join: {condition: service_completed_successfully}}
  healthcheck: {test: [CMD, /likectl, ready], interval: 10s, timeout: 5s, start_period: 5m}

x-postgres: &postgres
  image: postgres:15
  restart: unless-stopped
  environment:
    POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    POSTGRES_DB: likectl
  healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 3s, start_period: 5m}

x-redis: &redis
  image: redis:7
  restart: unless-stopped
  command: redis-server --protected-mode no --maxmemory 256mb --maxmemory-policy allkeys-lfu

x-kafka: &kafka
  image: apache/kafka:4.1.2
  restart: unless-stopped
  healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9092"], interval: 3s, start_period: 5m}

x-broker: &broker
  KAFKA_NODE_ID: 1
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_HEAP_OPTS: -Xms512m -Xmx512m

# Each runs beside its source, with the properties that likectl prints.
x-mirror: &mirror
  image: apache/kafka:4.1.2
  restart: unless-stopped
  environment: {KAFKA_HEAP_OPTS: -Xmx512m}
  volumes: ["mirror:/mirror:ro"]
  depends_on:
    join: {condition: service_completed_successfully}
    mirror-config: {condition: service_completed_successfully}

services:
  postgres-us-west: {<<: *postgres, volumes: ["postgres-us-west:/var/lib/postgresql/data"]}
  postgres-eu-west: {<<: *postgres, volumes: ["postgres-eu-west:/var/lib/postgresql/data"]}
  redis-us-west: *redis
  redis-eu-west: *redis
  kafka-us-west:
    <<: *kafka
    environment: {<<: *broker, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka-us-west:9092"}
    volumes: ["kafka-us-west:/var/lib/kafka/data"]
  kafka-eu-west:
    <<: *kafka
    environment: {<<: *broker, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka-eu-west:9092"}
    volumes: ["kafka-eu-west:/var/lib/kafka/data"]
  cassandra:
    image: cassandra:5.0
    restart: unless-stopped
    environment: {MAX_HEAP_SIZE: 1G, HEAP_NEWSIZE: 200M}
    volumes: ["cassandra:/var/lib/cassandra"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9042"], interval: 3s, start_period: 5m}

  # All regions sign with one secret.
  secret:
    image: redis:7
    user: root
    entrypoint: [sh, /secret.sh]
    configs: [{source: secret, target: /secret.sh}]
    volumes: ["us-west:/folders/1", "eu-west:/folders/2"]
    network_mode: none
  schema-us-west:
    <<: *likectl
    build: {context: ../.., dockerfile: configs/deploy/Dockerfile}
    command: [schema, up, -c, /tier5.yaml, --region, us-west]
    depends_on: {postgres-us-west: {condition: service_healthy}, cassandra: {condition: service_healthy}}
  schema-eu-west:
    <<: *likectl
    command: [schema, up, -c, /tier5.yaml, --region, eu-west]
    depends_on: {postgres-eu-west: {condition: service_healthy}, schema-us-west: {condition: service_completed_successfully}}
  join:
    <<: *likectl
    command: [regions, join, -c, /tier5.yaml, --region, eu-west]
    volumes: ["eu-west:/data"]
    depends_on:
      secret: {condition: service_completed_successfully}
      schema-eu-west: {condition: service_completed_successfully}
      kafka-us-west: {condition: service_healthy}
      kafka-eu-west: {condition: service_healthy}

  us-west:
    <<: *server
    command: [serve, -c, /tier5.yaml, --region, us-west]
    volumes: ["us-west:/data"]
    ports: ["127.0.0.1:8080:8080"]
  eu-west:
    <<: *server
    command: [serve, -c, /tier5.yaml, --region, eu-west]
    volumes: ["eu-west:/data"]
    ports: ["127.0.0.1:8081:8080"]

  mirror-us-west: {<<: *mirror, command: [/opt/kafka/bin/connect-mirror-maker.sh, /mirror/us-west.properties]}
  mirror-eu-west: {<<: *mirror, command: [/opt/kafka/bin/connect-mirror-maker.sh, /mirror/eu-west.properties]}
  mirror-config:
    <<: *likectl
    user: "0" # the image has no user names
    command: [regions, mirror-config, -c, /tier5.yaml, --dir, /mirror]
    volumes: ["mirror:/mirror"]
    depends_on: {schema-us-west: {condition: service_completed_successfully}}

configs:
  likectl:
    content: |
      tier: 5
      regions:
        - name: us-west
          postgres: ["postgres://postgres@postgres-us-west/likectl"]
          redis: ["redis-us-west:6379"]
          kafka: ["kafka-us-west:9092"]
          cassandra: ["cassandra:9042"]
          keyspace: likectl_us_west
        - name: eu-west
          postgres: ["postgres://postgres@postgres-eu-west/likectl"]
          redis: ["redis-eu-west:6379"]
          kafka: ["kafka-eu-west:9092"]
          cassandra: ["cassandra:9042"]
          keyspace: likectl_eu_west
      # For single nodes. The image's commitlog_sync is periodic, where a crash loses edges.
      kafka: {partitions: 16, stripes: 4, replication: 1, min_isr: 1}
      cassandra: {replication: 1, allow_unsafe: true}
  secret:
    content: |
      set -e
      cd /folders
      [ -s 1/secret ] || head -c 32 /dev/urandom >1/secret
      [ -s 2/secret ] || cp 1/secret 2/secret
      chmod 600 */secret
      chmod 700 *
      chown -R 65532:65532 *

volumes:
  cassandra:
  mirror:
  us-west:
  eu-west:
  kafka-us-west:
  kafka-eu-west:
  postgres-us-west:
  postgres-eu-west:
