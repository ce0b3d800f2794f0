# All of tier 2 on one machine: Postgres with a synchronous replica, a Redis
# Cluster of six nodes, three likectl, a load balancer and a cache in front.
#
#   export POSTGRES_PASSWORD=... # letters and digits
#   docker compose -f configs/deploy/compose.tier2.yaml up --build -d
#   curl 'http://127.0.0.1:8080/v1/count?item_id=1&item_type=post'
#   docker compose -f configs/deploy/compose.tier2.yaml exec likectl-1 /likectl token --user 42
#
# One machine is a single point of failure. In production, run each part separately.
name: likectl-tier2

x-likectl: &likectl
  image: likectl
  restart: unless-stopped
  command: [serve, -c, /configs/tier2.yaml]
  stop_grace_period: 30s # stop_delay and stop_timeout
  environment: &environment
    # Whichever of the two takes writes: after a promotion that is the other one.
    LIKECTL_POSTGRES_DSN: postgres://postgres:${POSTGRES_PASSWORD:?choose one}@postgres,replica/likectl
    LIKECTL_POSTGRES_REPLICA_DSN: postgres://postgres:${POSTGRES_PASSWORD}@replica/likectl
    LIKECTL_REDIS_ADDRS: 172.30.7.11:6379,172.30.7.12:6379,172.30.7.13:6379
    LIKECTL_LIMITS_TRUSTED_PROXIES: 172.30.7.0/24
    LIKECTL_STOP_DELAY: 3s
  depends_on:
    schema: {condition: service_completed_successfully}
    redis-create: {condition: service_completed_successfully}

x-redis: &redis
  image: redis:7
  restart: unless-stopped
  command: >-
    redis-server --cluster-enabled yes --cluster-node-timeout 2000 --cluster-require-full-coverage no
    --appendonly yes --protected-mode no --maxmemory 256mb --maxmemory-policy allkeys-lfu

services:
  postgres:
    image: postgres:15
    shm_size: 1gb # Docker's 64 MB are less than a parallel vacuum takes
    restart: unless-stopped
    environment: &postgres
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
      POSTGRES_DB: likectl
    volumes: [postgres:/var/lib/postgresql/data]
    configs: [{source: primary, target: /docker-entrypoint-initdb.d/primary.sh}]
    networks: [likectl]
    healthcheck: &answers
      test: [CMD, pg_isready, -h, 127.0.0.1]
      interval: 3s
      start_period: 5m

  # A like is acknowledged when it is on both disks. To promote the replica, with POSTGRES_PASSWORD set:
  #   export COMPOSE_FILE=configs/deploy/compose.tier2.yaml
  #   docker compose stop postgres
  #   docker compose exec -u postgres replica pg_ctl promote -D /var/lib/postgresql/data/replica
  #   docker compose exec replica psql -U postgres -c "alter system reset synchronous_standby_names" -c "select pg_reload_conf()"
  # Then take "postgres," out of LIKECTL_POSTGRES_DSN above: the next `up` starts the old primary
  # again, and an instance that starts would use it, since it is named first.
  replica:
    image: postgres:15
    shm_size: 1gb # Docker's 64 MB are less than a parallel vacuum takes
    restart: unless-stopped
    environment:
      <<: *postgres
      PGPASSWORD: ${POSTGRES_PASSWORD}
      PGDATA: /var/lib/postgresql/data/replica
    entrypoint: [bash, /replica.sh]
    volumes: [replica:/var/lib/postgresql/data]
    configs: [{source: replica, target: /replica.sh}]
    networks: [likectl]
    depends_on:
      postgres: {condition: service_healthy}
    healthcheck: *answers

  redis-1: {<<: *redis, volumes: ["redis-1:/data"], networks: {likectl: {ipv4_address: 172.30.7.11}}}
  redis-2: {<<: *redis, volumes: ["redis-2:/data"], networks: {likectl: {ipv4_address: 172.30.7.12}}}
  redis-3: {<<: *redis, volumes: ["redis-3:/data"], networks: {likectl: {ipv4_address: 172.30.7.13}}}
  redis-4: {<<: *redis, volumes: ["redis-4:/data"], networks: {likectl: {ipv4_address: 172.30.7.14}}}
  redis-5: {<<: *redis, volumes: ["redis-5:/data"], networks: {likectl: {ipv4_address: 172.30.7.15}}}
  redis-6: {<<: *redis, volumes: ["redis-6:/data"], networks: {likectl: {ipv4_address: 172.30.7.16}}}

  redis-create:
    image: redis:7
    command: [sh, /create.sh]
    configs: [{source: redis-create, target: /create.sh}]
    networks: [likectl]
    depends_on: [redis-1, redis-2, redis-3, redis-4, redis-5, redis-6]

  # All instances sign with one secret; each has a data folder of its own.
  secret:
    image: redis:7
    user: root
    entrypoint: [sh, /secret.sh]
    configs: [{source: secret, target: /secret.sh}]
    volumes: ["likectl-1:/folders/1", "likectl-2:/folders/2", "likectl-3:/folders/3"]
    network_mode: none

  schema:
    image: likectl
    build: {context: ../.., dockerfile: configs/deploy/Dockerfile}
    command: [schema, up, -c, /configs/tier2.yaml]
    environment: *environment
    volumes: ["likectl-1:/data"]
    networks: [likectl]
    depends_on:
      secret: {condition: service_completed_successfully}
      postgres: {condition: service_healthy}
      replica: {condition: service_healthy}

  likectl-1: {<<: *likectl, volumes: ["likectl-1:/data"], networks: [likectl]}
  likectl-2: {<<: *likectl, volumes: ["likectl-2:/data"], networks: [likectl]}
  likectl-3: {<<: *likectl, volumes: ["likectl-3:/data"], networks: [likectl]}

  haproxy:
    image: haproxy:2.6
    restart: unless-stopped
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    networks: [likectl]
    depends_on: [likectl-1, likectl-2, likectl-3]

  nginx:
    image: nginx:1.22
    restart: unless-stopped
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro", "nginx:/var/cache/nginx"]
    ports: ["127.0.0.1:${LIKECTL_PORT:-8080}:80"]
    networks: [likectl]
    depends_on: [haproxy]

configs:
  # In the file that the server reads after this script has run: the script's own commits
  # must not wait for a replica.
  primary:
    content: |
      set -e
      echo "host replication postgres all scram-sha-256" >>"$$PGDATA/pg_hba.conf"
      psql -v ON_ERROR_STOP=1 -U postgres -c "alter system set synchronous_standby_names = 'FIRST 1 (replica)'"
  replica:
    content: |
      set -e
      if [ ! -s "$$PGDATA/PG_VERSION" ]; then
        install -d -o postgres -g postgres -m 700 "$$PGDATA"
        setpriv --reuid=postgres --regid=postgres --init-groups \
          pg_basebackup -d "host=postgres user=postgres application_name=replica" -D "$$PGDATA" -R -X stream
      fi
      exec docker-entrypoint.sh postgres
  redis-create:
    content: |
      set -e
      for n in 1 2 3 4 5 6; do until redis-cli -h redis-$$n ping >/dev/null 2>&1; do sleep 0.2; done; done
      if redis-cli -h redis-1 cluster info | grep -qw cluster_known_nodes:1; then
        redis-cli --cluster create 172.30.7.11:6379 172.30.7.12:6379 172.30.7.13:6379 \
          172.30.7.14:6379 172.30.7.15:6379 172.30.7.16:6379 --cluster-replicas 1 --cluster-yes
      fi
  secret:
    content: |
      set -e
      cd /folders
      [ -s 1/secret ] || head -c 32 /dev/urandom >1/secret
      for n in 2 3; do [ -s $$n/secret ] || cp 1/secret $$n/secret; done
      chmod 600 */secret
      chmod 700 *
      chown -R 65532:65532 *

networks:
  likectl:
    # Dynamic addresses come from the upper half, away from the fixed ones of Redis.
    ipam: {config: [{subnet: 172.30.7.0/24, ip_range: 172.30.7.128/25}]}

volumes:
  postgres:
  replica:
  redis-1:
  redis-2:
  redis-3:
  redis-4:
  redis-5:
  redis-6:
  likectl-1:
  likectl-2:
  likectl-3:
  nginx:
