#!/bin/bash
# Builds configs/deploy/Dockerfile, and runs the image alone and in each Compose file. The tier 5 file needs ports 8080 and 8081.
#   compose.sh [STEP...]     default: build alone 2 3 4 5
# Only the names of the images and of the project differ from the shipped files, so that a user's own stay untouched.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || set -- build alone 2 3 4 5
compose=$(testcontainers/scripts/tools.sh docker-compose)
image=likectl/test work=$(mktemp -d) bystander=
export COMPOSE_PROJECT_NAME=likectl-test-$$ COMPOSE_FILE= COMPOSE_PROGRESS=quiet POSTGRES_PASSWORD=p$SRANDOM LIKECTL_PORT=28080

down() { [ -z "$COMPOSE_FILE" ] || "$compose" down --volumes --timeout 0; COMPOSE_FILE=; }
finish() {
  [ $? = 0 ] || [ -z "$COMPOSE_FILE" ] || { "$compose" ps --all; "$compose" logs --tail 12; } >&2 || true
  down
  docker rm -fv "$COMPOSE_PROJECT_NAME" >/dev/null 2>&1 || true
  [ -z "$bystander" ] || docker rmi "$bystander" >/dev/null
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

await() { # PATTERN CURL-ARGUMENT...
  local end=$((SECONDS + 180)) got
  until got=$(curl -sS --max-time 20 "${@:2}" 2>&1) && [[ $got = *"$1"* ]]; do
    [ $SECONDS -lt $end ] || { echo "$2: want $1, got $got" >&2; return 1; }
    sleep 0.5
  done
}
like() { await '"user_liked":true' "http://127.0.0.1:$1/v1/like" -H "Authorization: Bearer $2" --json '{"item_id":"1","item_type":"post"}'; }
counts() { await "\"likes\":$2" "http://127.0.0.1:$1/v1/count?item_id=1&item_type=post"; }

# This also checks that making an image removes nobody else's, and takes no official name.
build() {
  local substitutes=(docker images --filter label=likectl.context --format '{{.Repository}}') before
  before=$("${substitutes[@]}" golang)
  bystander=$(tar -c LICENSE | docker import -)
  testcontainers/images/setup.sh golang:1.26
  docker image inspect "$bystander" >/dev/null
  [ "$("${substitutes[@]}" golang)" = "$before" ]
  docker build -q --build-arg "GO=${LIKECTL_GO_IMAGE:-$(testcontainers/images/substitute.sh <<<golang:1.26)}" -f configs/deploy/Dockerfile -t $image .
}

alone() {
  local name=$COMPOSE_PROJECT_NAME
  docker run -d --name "$name" -p 127.0.0.1:$LIKECTL_PORT:8080 $image >/dev/null
  docker exec "$name" /likectl ready --wait 2m >/dev/null
  like $LIKECTL_PORT "$(docker exec "$name" /likectl token --user 42)"
  docker stop "$name" >/dev/null
  local again=(docker run --rm -i --volumes-from "$name" $image)
  "${again[@]}" backup - </dev/null | "${again[@]}" restore - --data /data/restored
  "${again[@]}" export --data /data/restored </dev/null | grep '^42,'
}

up() { # TIER...
  cp configs/deploy/{haproxy.cfg,nginx.conf} "$work"
  for tier; do
    sed "s|image: likectl$|image: $image|" "configs/deploy/compose.tier$tier.yaml" | testcontainers/images/substitute.sh >"$work/$tier.yaml"
    COMPOSE_FILE+=${COMPOSE_FILE:+:}$work/$tier.yaml
  done
  "$compose" up --detach --no-build
  echo "     up after $((SECONDS - begun)) s"
}
token() { "$compose" exec -T "$1" /likectl token --user "$2" </dev/null; }

# From tier 3 on the cache counts a like at once. It is listed only when it has passed the log and reached the database.
one_region() {
  up "$@"
  local token; token=$(token likectl-1 42)
  like $LIKECTL_PORT "$token"
  counts $LIKECTL_PORT 1
  await '"user_id":"42"' "http://127.0.0.1:$LIKECTL_PORT/v1/likers?item_id=1&item_type=post" -H "Authorization: Bearer $token"
  "$compose" stop
  "$compose" up --detach --no-build
  like $LIKECTL_PORT "$(token likectl-1 43)"
  counts $LIKECTL_PORT 2
}

two_regions() {
  up 5
  like 8080 "$(token us-west 42)"
  like 8081 "$(token us-west 43)"
  counts 8080 2
  counts 8081 2
}

for step; do
  begun=$SECONDS
  case $step in
    build | alone) $step ;;
    2 | 3) one_region "$step" ;;
    4) one_region 3 4 ;;
    5) two_regions ;;
    *) echo "there is no step $step" >&2; exit 2 ;;
  esac
  printf 'ok   %4d s  %s\n' $((SECONDS - begun)) "$step"
  down
done
