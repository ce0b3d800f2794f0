# All of tier 4 on one machine: what compose.tier3.yaml has, and a Cassandra. Name both files:
#
#   export POSTGRES_PASSWORD=... COMPOSE_FILE=configs/deploy/compose.tier3.yaml:configs/deploy/compose.tier4.yaml
#   docker compose up --build -d
#   docker compose exec likectl-1 /likectl ready --wait 2m
#   curl 'http://127.0.0.1:8080/v1/count?item_id=1&item_type=post'
#   docker compose exec likectl-1 /likectl hot --admin http://127.0.0.1:9090
#
# It is a new, empty installation with volumes of its own. Its configuration is mounted where
# tier 3's was, at /tier3.yaml. In production, run three or more Cassandra nodes, and remove
# cassandra.replication below.
name: likectl-tier4

services:
  cassandra:
    image: cassandra:5.0
    restart: unless-stopped
    environment:
      MAX_HEAP_SIZE: 1G
      HEAP_NEWSIZE: 256M
      # The default syncs the commit log every 10 s, which would lose edges in a crash.
      JVM_EXTRA_OPTS: >-
        -Dcassandra.config.allow_system_properties=true
        -Dcassandra.settings.commitlog_sync=batch -Dcassandra.settings.commitlog_sync_period=0ms
    volumes: ["cassandra:/var/lib/cassandra"]
    networks: [likectl]
    stop_grace_period: 60s
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9042"]
      interval: 3s
      start_period: 5m
    deploy: {resources: {limits: {cpus: "2", memory: 2G}}}

  schema:
    depends_on:
      cassandra: {condition: service_healthy}

configs:
  likectl:
    content: |
      tier: 4
      postgres:
        clusters:
          - {dsn: "postgres://postgres@postgres-0/likectl", slots: "0-127"}
          - {dsn: "postgres://postgres@postgres-1/likectl", slots: "128-255"}
      redis:
        addrs: ["172.30.8.11:6379", "172.30.8.12:6379", "172.30.8.13:6379"]
      kafka:
        addrs: ["kafka:9092"]
        replication: 1
        min_isr: 1
      cassandra:
        addrs: ["cassandra:9042"]
        replication: 1
      filter:
        max_bytes: 134217728 # within the containers' memory limit
      limits:
        trusted_proxies: [172.30.8.0/24]
      stop_delay: 3s

volumes:
  cassandra:
