# One service that grows from tier 1 to tier 4: three likectl behind a load balancer, and a Postgres.
# Redis, Kafka and Cassandra start when you name them. configs/deploy/climb.md has all commands.
#
#   export COMPOSE_FILE=configs/deploy/compose.climb.yaml CLIMB=$PWD/climb   # the folder with tier1.yaml
#   export POSTGRES_PASSWORD=... LIKECTL_SECRET=...
#   docker compose up --detach --wait
#
# Each backend is a single node. The other Compose files show replicas and clusters.
name: likectl-climb

x-likectl: &likectl
  image: likectl
  working_dir: /etc/likectl
  environment:
    PGPASSWORD: ${POSTGRES_PASSWORD:?choose one}
    LIKECTL_SECRET: ${LIKECTL_SECRET:?choose at least 32 random characters}
  volumes: [&configuration "${CLIMB:?name the folder with tier1.yaml}:/etc/likectl:ro"]
  networks: [likectl]

x-instance: &instance
  <<: *likectl
  restart: unless-stopped
  command: [serve, -c, "tier${TIER:-1}.yaml"]
  stop_grace_period: 30s # stop_delay and stop_timeout
  depends_on:
    schema: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, /likectl, ready]
    interval: 5s
    start_period: 5m

services:
  postgres:
    image: postgres:15
    shm_size: 1gb # Docker's 64 MB are less than a parallel vacuum takes
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
      POSTGRES_DB: likectl
    volumes: ["postgres:/var/lib/postgresql/data"]
    networks: [likectl]
    stop_grace_period: 60s
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1]
      interval: 3s
      start_period: 5m

  schema:
    <<: *likectl
    build: {context: ../.., dockerfile: configs/deploy/Dockerfile}
    command: [schema, up, -c, "tier${TIER:-1}.yaml"]
    depends_on:
      postgres: {condition: service_healthy}

  # A migration knows an instance by its host name, which must outlast the container.
  likectl-1: {<<: *instance, hostname: likectl-1, volumes: [*configuration, "likectl-1:/data"]}
  likectl-2: {<<: *instance, hostname: likectl-2, volumes: [*configuration, "likectl-2:/data"]}
  likectl-3: {<<: *instance, hostname: likectl-3, volumes: [*configuration, "likectl-3:/data"]}

  haproxy:
    image: haproxy:2.6
    restart: unless-stopped
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:${LIKECTL_PORT:-8080}:8080"]
    networks: [likectl]
    depends_on:
      likectl-1: {condition: service_healthy}
      likectl-2: {condition: service_healthy}
      likectl-3: {condition: service_healthy}

  redis:
    profiles: [tier2]
    image: redis:7
    restart: unless-stopped
    command: redis-server --protected-mode no --save "" --maxmemory 256mb --maxmemory-policy allkeys-lfu
    networks: [likectl]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 3s
      start_period: 1m

  # One broker: the loss of its disk loses likes that are not yet counted.
  kafka:
    profiles: [tier3]
    extends: {file: compose.tier3.yaml, service: kafka}

  cassandra:
    profiles: [tier4]
    extends: {file: compose.tier4.yaml, service: cassandra}

networks:
  likectl:
    ipam: {config: [{subnet: 172.30.6.0/24}]}

volumes:
  postgres:
  kafka:
  cassandra:
  likectl-1:
  likectl-2:
  likectl-3:
