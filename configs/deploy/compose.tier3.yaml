# All of tier 3 on one machine: a Kafka, two Postgres, a Redis Cluster of six
# nodes, three API instances, two aggregators, a reconciler, and
# a load balancer in front.
#
#   export POSTGRES_PASSWORD=... # any text; in this shell or in an .env file of your own
#   docker compose -f configs/deploy/compose.tier3.yaml up --build -d
#   docker compose -f configs/deploy/compose.tier3.yaml exec likectl-1 /likectl ready --wait 1m
#   curl 'http://127.0.0.1:8080/v1/count?item_id=1&item_type=post'
#   docker compose -f configs/deploy/compose.tier3.yaml exec likectl-1 /likectl token --user 42
#   docker compose -f configs/deploy/compose.tier3.yaml exec aggregator-1 /likectl top
#   docker compose -f configs/deploy/compose.tier3.yaml exec likectl-1 /likectl doctor -c /tier3.yaml --instances 6
#
# One machine is a single point of failure. In production, run each part separately, and
#   - Kafka has three brokers: see the service kafka;
#   - each Postgres has a synchronous standby, as in compose.tier2.yaml; its dsn then names
#     both: postgres://postgres@postgres-0,standby-0/likectl;
#   - a cache for public counts is in front of the load balancer: nginx.conf.
# Only the load balancer is published, and on this machine's loopback; the admin listeners
# (metrics, erasures, imports) are on the loopback of their own containers. A Prometheus gets
# to one from a container with network_mode: service:likectl-1.
name: likectl-tier3

# The limits below are for a machine with 8 GB. GOMEMLIMIT keeps the garbage collector
# within the limit of the container, so that it is not OOM-killed.
x-likectl: &likectl
  image: likectl
  restart: unless-stopped
  stop_grace_period: 30s # stop_delay and stop_timeout
  configs: &config [{source: likectl, target: /tier3.yaml}]
  environment: &environment
    PGPASSWORD: ${POSTGRES_PASSWORD:?choose one}
    GOMEMLIMIT: 400MiB
    LIKECTL_NEAR_ITEM_BYTES: "67108864"
  networks: [likectl]
  depends_on:
    schema: {condition: service_completed_successfully}
    redis-create: {condition: service_completed_successfully}
    kafka: {condition: service_healthy}
  healthcheck:
    test: [CMD, /likectl, ready]
    interval: 10s
    timeout: 5s
    start_period: 5m
  deploy: {resources: {limits: {cpus: "2", memory: 512M}}}

x-postgres: &postgres
  image: postgres:15
  shm_size: 1gb # Docker's 64 MB are less than a parallel vacuum takes
  restart: unless-stopped
  environment:
    POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    POSTGRES_DB: likectl
  networks: [likectl]
  stop_grace_period: 60s
  healthcheck:
    test: [CMD, pg_isready, -h, 127.0.0.1]
    interval: 3s
    start_period: 5m
  deploy: {resources: {limits: {cpus: "2", memory: 1G}}}

x-redis: &redis
  image: redis:7
  restart: unless-stopped
  command: >-
    redis-server --cluster-enabled yes --cluster-node-timeout 2000 --cluster-require-full-coverage no
    --appendonly yes --protected-mode no --maxmemory 256mb --maxmemory-policy allkeys-lfu
  healthcheck:
    test: [CMD, redis-cli, ping]
    interval: 10s
    start_period: 10s
  deploy: {resources: {limits: {cpus: "1", memory: 400M}}}

services:
  # One broker: the loss of its disk loses likes that are not yet counted. In production
  # there are three, each with its own KAFKA_NODE_ID and advertised name and all three in
  # KAFKA_CONTROLLER_QUORUM_VOTERS; the three replication factors below are then 3 and the
  # two MIN_ISR 2, and you remove replication and min_isr from the configuration below (the
  # defaults are 3 and 2). Existing topics keep their settings:
  # kafka-reassign-partitions.sh and kafka-configs.sh change them, doctor says what they have.
  kafka:
    image: apache/kafka:4.1.2
    restart: unless-stopped
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: 1
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false" # a misspelt kafka.topic is an error
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_HEAP_OPTS: -Xms512m -Xmx512m
    volumes: ["kafka:/var/lib/kafka/data"]
    networks: [likectl]
    stop_grace_period: 60s
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9092"]
      interval: 3s
      start_period: 5m
    deploy: {resources: {limits: {cpus: "2", memory: 1G}}}

  postgres-0: {<<: *postgres, volumes: ["postgres-0:/var/lib/postgresql/data"]}
  postgres-1: {<<: *postgres, volumes: ["postgres-1:/var/lib/postgresql/data"]}

  redis-1: {<<: *redis, volumes: ["redis-1:/data"], networks: {likectl: {ipv4_address: 172.30.8.11}}}
  redis-2: {<<: *redis, volumes: ["redis-2:/data"], networks: {likectl: {ipv4_address: 172.30.8.12}}}
  redis-3: {<<: *redis, volumes: ["redis-3:/data"], networks: {likectl: {ipv4_address: 172.30.8.13}}}
  redis-4: {<<: *redis, volumes: ["redis-4:/data"], networks: {likectl: {ipv4_address: 172.30.8.14}}}
  redis-5: {<<: *redis, volumes: ["redis-5:/data"], networks: {likectl: {ipv4_address: 172.30.8.15}}}
  redis-6: {<<: *redis, volumes: ["redis-6:/data"], networks: {likectl: {ipv4_address: 172.30.8.16}}}

  redis-create:
    image: redis:7
    command: [sh, /create.sh]
    configs: [{source: redis-create, target: /create.sh}]
    networks: [likectl]
    depends_on: [redis-1, redis-2, redis-3, redis-4, redis-5, redis-6]

  # All instances sign with one secret; each has a data folder of its own, with its spool:
  # likes accepted while Kafka was down wait there.
  secret:
    image: redis:7
    user: root
    entrypoint: [sh, /secret.sh]
    configs: [{source: secret, target: /secret.sh}]
    volumes:
      - likectl-1:/folders/1
      - likectl-2:/folders/2
      - likectl-3:/folders/3
      - aggregator-1:/folders/4
      - aggregator-2:/folders/5
      - reconciler:/folders/6
    network_mode: none

  schema:
    image: likectl
    build: {context: ../.., dockerfile: configs/deploy/Dockerfile}
    command: [schema, up, -c, /tier3.yaml]
    configs: *config
    environment: *environment
    volumes: ["likectl-1:/data"]
    networks: [likectl]
    depends_on:
      secret: {condition: service_completed_successfully}
      postgres-0: {condition: service_healthy}
      postgres-1: {condition: service_healthy}

  # Any number of each; haproxy.cfg lists the API instances.
  likectl-1: {<<: *likectl, command: &api [serve, -c, /tier3.yaml, --roles, api], volumes: ["likectl-1:/data"]}
  likectl-2: {<<: *likectl, command: *api, volumes: ["likectl-2:/data"]}
  likectl-3: {<<: *likectl, command: *api, volumes: ["likectl-3:/data"]}
  aggregator-1: {<<: *likectl, command: &aggregator [serve, -c, /tier3.yaml, --roles, aggregator], volumes: ["aggregator-1:/data"]}
  aggregator-2: {<<: *likectl, command: *aggregator, volumes: ["aggregator-2:/data"]}
  reconciler: {<<: *likectl, command: [serve, -c, /tier3.yaml, --roles, reconciler], volumes: ["reconciler:/data"]}

  haproxy:
    image: haproxy:2.6
    restart: unless-stopped
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:${LIKECTL_PORT:-8080}:8080"]
    networks: [likectl]
    depends_on: [likectl-1, likectl-2, likectl-3]
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8404"]
      interval: 10s
      start_period: 10s
    deploy: {resources: {limits: {cpus: "1", memory: 256M}}}

configs:
  likectl:
    content: |
      tier: 3
      postgres:
        # The password is in PGPASSWORD; databases with one each take them from a passfile,
        # which PGPASSFILE names.
        clusters:
          - {dsn: "postgres://postgres@postgres-0/likectl", slots: "0-127"}
          - {dsn: "postgres://postgres@postgres-1/likectl", slots: "128-255"}
      redis:
        addrs: ["172.30.8.11:6379", "172.30.8.12:6379", "172.30.8.13:6379"]
      kafka:
        addrs: ["kafka:9092"]
        # For one broker. With three, remove both lines: the defaults are 3 and 2.
        replication: 1
        min_isr: 1
      limits:
        trusted_proxies: [172.30.8.0/24]
      # Until the load balancer sends nothing new.
      stop_delay: 3s
  redis-create:
    content: |
      set -e
      for n in 1 2 3 4 5 6; do until redis-cli -h redis-$$n ping >/dev/null 2>&1; do sleep 0.2; done; done
      if redis-cli -h redis-1 cluster info | grep -qw cluster_known_nodes:1; then
        redis-cli --cluster create 172.30.8.11:6379 172.30.8.12:6379 172.30.8.13:6379 \
          172.30.8.14:6379 172.30.8.15:6379 172.30.8.16:6379 --cluster-replicas 1 --cluster-yes
      fi
  secret:
    content: |
      set -e
      cd /folders
      [ -s 1/secret ] || head -c 32 /dev/urandom >1/secret
      for n in 2 3 4 5 6; do [ -s $$n/secret ] || cp 1/secret $$n/secret; done
      chmod 600 */secret
      chmod 700 *
      chown -R 65532:65532 *

networks:
  likectl:
    # Dynamic addresses come from the upper half, away from the fixed ones of Redis.
    ipam: {config: [{subnet: 172.30.8.0/24, ip_range: 172.30.8.128/25}]}

volumes:
  kafka:
  postgres-0:
  postgres-1:
  redis-1:
  redis-2:
  redis-3:
  redis-4:
  redis-5:
  redis-6:
  likectl-1:
  likectl-2:
  likectl-3:
  aggregator-1:
  aggregator-2:
  reconciler:
