#!/bin/bash
# Measures what `likectl bench plan` rests on, with bin/likectl, Postgres and Redis on an otherwise idle machine.
#   knees.sh fit               the costs, sizes and knee factors for costs.go and plan.go
#   knees.sh check [SET-UP]    the knees of set-ups that fit does not run, or of one such as "2 2 cold", beside the predictions
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PWD/bin:$PATH
work=$(mktemp -d) containers=() server=
trap 'kill $server 2>/dev/null || true; wait; docker rm -fv "${containers[@]}" >/dev/null; rm -rf "$work"' EXIT
image() { testcontainers/images/substitute.sh <<<"$1"; }

# On the host's network, because the proxy behind a published port would use CPU time that nobody counts.
containers+=("$(docker run -d --network host -e POSTGRES_HOST_AUTH_METHOD=trust "$(image postgres:15)" \
  postgres -p 25432 -c listen_addresses=127.0.0.1 -c shared_buffers=1GB -c max_wal_size=8GB)")
containers+=("$(docker run -d --network host "$(image redis:7)" redis-server --bind 127.0.0.1 --port 26379 --save '')")
until docker exec "${containers[0]}" pg_isready -qh 127.0.0.1 -p 25432; do [ $SECONDS -lt 120 ]; sleep 0.2; done
postgres=$(docker inspect -f '{{.State.Pid}}' "${containers[0]}") redis=$(docker inspect -f '{{.State.Pid}}' "${containers[1]}")
redis_cli() { docker exec "${containers[1]}" redis-cli -p 26379 "$@"; }
flags=(--data "$work/data" --url http://127.0.0.1:28080 --admin http://127.0.0.1:29090 --connections 256 --warmup 500ms --no-check)

start() { # TIER CORES: a server on an empty database
  [ -z "$server" ] || { kill "$server"; wait "$server"; }
  for pid in $$ "$postgres" "$redis"; do taskset -acp "0-$(($2 - 1))" "$pid" >/dev/null; done
  local database=likes$SRANDOM
  docker exec "${containers[0]}" psql -qh 127.0.0.1 -p 25432 -U postgres -c "create database $database"
  redis_cli flushall >/dev/null
  local settings=(LIKECTL_TIER="$1" LIKECTL_POSTGRES_DSN="postgres://postgres@127.0.0.1:25432/$database" LIKECTL_LOG_LEVEL=error)
  watch=(--watch "postgres=$postgres")
  if [ "$1" = 2 ]; then settings+=(LIKECTL_REDIS_ADDRS=127.0.0.1:26379) watch+=(--watch "redis=$redis"); fi
  env "${settings[@]}" likectl schema up --data "$work/data" >/dev/null
  env "${settings[@]}" likectl serve --data "$work/data" --listen 127.0.0.1:28080 --admin-listen 127.0.0.1:29090 >&2 &
  server=$!
  watch+=(--watch "likectl=$server")
  likectl ready --admin http://127.0.0.1:29090 --wait 1m >/dev/null
  saturate write 2s # so that reads find likes
}
saturate() { likectl bench run "${flags[@]}" "${watch[@]}" --workload "$1" --duration "$2" --rate 0 --seed "$SRANDOM" --out "$work/$1.json" >/dev/null 2>&1; }
predict() { likectl bench plan "$@" -o json | jq .one_machine_knee; }
search() { # WORKLOAD FIRST-RATE: the knee, 0 if there is none
  likectl bench capacity "${flags[@]}" --workload "$1" --duration 1500ms --from "$2" --precision 0.1 --seed "$SRANDOM" -o json |
    jq -e '.knee | round' || echo 0
}
knee() { for _ in 1 2 3; do search "$@"; done | sort -n | sed -n 2p; }
likes() { curl -s 127.0.0.1:29090/metrics | sed -n 's/^likectl_commit_operations_sum{kind="write"} //p'; }
space() { # from few connections, because large transactions add nothing to Redis
  local before; before=$(likes)
  redis_cli flushall >/dev/null
  likectl bench run "${flags[@]}" --connections 16 --workload write --duration 5s --rate 0 >/dev/null 2>&1
  echo "Redis: $(redis_cli info memory | sed -n 's/^used_memory:\([0-9]*\).*/\1/p') bytes after $(($(likes) - before)) likes"
}

fit() {
  for tier in 1 2; do
    start $tier 2
    [ $tier = 1 ] || { space; saturate counts 8s; } # fills the cache
    for round in 1 2 3; do
      for workload in write counts count has; do saturate $workload 2s; mv "$work/$workload".{json,$tier$round}; done
    done
    for workload in write counts count has; do
      jq -s 'sort_by(.achieved)[1]' "$work/$workload.$tier"? >"$work/$workload.json"
      jq -r '"tier '$tier', \(.workload.name): \(.achieved | round)/s; µs: \([.processes[] | "\(.name) \(.cpu_us_per_request | round)"] | join(", "))"' "$work/$workload.json"
    done
    for workload in $([ $tier = 2 ] || echo write) counts; do
      limit=$(jq '2e6 / ([.processes[].cpu_us_per_request] | add) | round' "$work/$workload.json")
      found=$(knee $workload $((limit * 3 / 10)))
      echo "tier $tier, $workload: knee $found/s, $((100 * found / limit)) % of what 2 cores give at that cost"
    done
  done
}

# The machine's speed drifts by more than the plan may err, so each search gets costs that were measured just before it:
# on two cores, at saturation, one kind of request at a time.
round() { # TIER CORES WORKLOAD LIKES READS: the error in percent, and the rest of its row
  local from=() load=(--tier "$1" --cores "$2" --likes "$4" --reads "$5" --edges 100K)
  start "$1" 2
  [ "$1 $3" != '2 default' ] || saturate counts 6s # fills the cache
  for kind in write $([ "$5" = 0 ] || echo count counts has); do
    saturate "$kind" 2s
    from+=(--from "$work/$kind.json")
  done
  [ "$2" = 2 ] || start "$1" "$2"
  local shipped predicted found
  shipped=$(predict "${load[@]}") predicted=$(predict "${load[@]}" "${from[@]}")
  found=$(search "$3" $((predicted * 6 / 10)))
  echo "$((found ? 100 * (predicted - found) / found : 100)) $predicted $found $((found ? 100 * (shipped - found) / found : 100))"
}

check() {
  echo '| Tier | Cores | Workload | Predicted | Measured | Error | Errors of all rounds | Error with the shipped costs |'
  echo '|--:|--:|---|--:|--:|--:|---|--:|'
  while read -r tier cores workload likes reads; do
    [[ "$tier $cores $workload" = ${1:-*} ]] || continue
    for _ in 1 2 3; do round "$tier" "$cores" "$workload" "$likes" "$reads"; done </dev/null >"$work/rounds"
    read -r error predicted found _ < <(sort -n "$work/rounds" | sed -n 2p)
    echo "| $tier | $cores | $workload | $predicted | $found | $error % | $(cut -d' ' -f1 "$work/rounds" | xargs) |" \
      "$(cut -d' ' -f4 "$work/rounds" | sort -n | sed -n 2p) % |"
  done <<END
1 2 default 1 100
2 2 default 1 100
2 2 cold 1 0
1 1 write 1 0
END
}

case ${1:-} in
  fit | check) "$@" ;;
  *) sed -n '2,4s/^# //p' "$0" >&2; exit 2 ;;
esac
