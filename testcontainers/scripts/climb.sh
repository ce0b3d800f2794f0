#!/bin/bash
# Follows configs/deploy/climb.md: its blocks take one Compose project from tier 1 to 4 under traffic, and fail for a failed request
# or a wrong count. This script also checks the time that `migrate status` estimates during the move from 3 to 4.
#   climb.sh [BINARY]        with a binary, the image is made of it instead of the sources
# Only the names of the images and of the project, and the port, differ from what a user runs.
set -euo pipefail
binary=${1:+$(realpath "$1")}
cd "$(dirname "$0")/../.."
compose=$(testcontainers/scripts/tools.sh docker-compose)
image=likectl/test work=$(mktemp -d) watcher=
export COMPOSE_PROJECT_NAME=likectl-climb-$$ COMPOSE_PROGRESS=quiet

finish() {
  local code=$?
  [ -z "$watcher" ] || kill "$watcher" 2>/dev/null || true
  # The traffic's trace fills the end of the page's output, so show the rest.
  [ $code = 0 ] || { "$compose" -p "$COMPOSE_PROJECT_NAME" logs --tail 12; grep -v '^[+{]' .cache/climb.log | tail -n 40; } >&2 || true
  "$compose" -p "$COMPOSE_PROJECT_NAME" down --volumes --timeout 0
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

# The Dockerfile's last stage, with a folder in place of the first.
image_of_binary() {
  local root=$work/image
  mkdir -p "$root"/{data,out/tmp}
  cp "$binary" "$root/out/likectl"
  cp --parents /etc/ssl/certs/ca-certificates.crt "$root"
  { ldd "$binary" 2>/dev/null || true; } | { grep -o '/[^ ]*' || true; } | xargs -r cp --parents -t "$root/out"
  chmod 1777 "$root/out/tmp"
  sed -n '/^FROM scratch/,$s/--from=build //; /^FROM scratch/,$p' configs/deploy/Dockerfile >"$root/Dockerfile"
  docker build -q -t $image "$root" >/dev/null
}

# The page runs in a copy of the files that it needs, where bin/docker has the pinned Compose.
copy_project() {
  local file
  mkdir -p "$work"/{bin,configs/deploy}
  ln -s "$PWD/testcontainers" "$work"
  cp configs/deploy/{haproxy.cfg,climb.md} "$work/configs/deploy"
  for file in configs/deploy/compose.*.yaml; do
    sed "s|image: likectl$|image: $image|" "$file" | testcontainers/images/substitute.sh >"$work/$file"
  done
  printf '#!/bin/bash\n[ "$1" != compose ] || exec %q "${@:2}"\nexec %q "$@"\n' "$compose" "$(command -v docker)" >"$work/bin/docker"
  chmod +x "$work/bin/docker"
}

# Prints "SECONDS STEP ESTIMATE" about once a second while tier 4 is the target. The estimate is in seconds, or missing.
watch_estimates() {
  local status= step left
  until [[ $status = '{"tier":4,"phase":"finished"'* ]]; do
    sleep 1
    [ -s "$work/climb/tier4.yaml" ] || continue
    status=$(docker exec "$COMPOSE_PROJECT_NAME-likectl-2-1" /likectl migrate status --output json) || continue
    step=0 left=
    [[ ! $status =~ \"task\":\{\"number\":([0-9]+) ]] || step=${BASH_REMATCH[1]}
    [[ ! $status =~ \"left_ns\":([0-9]+) ]] || left=$((BASH_REMATCH[1] / 1000000000))
    echo "$SECONDS $step $left"
  done
}

# A step has ended when another one is first seen.
check_estimates() {
  awk '
    $2 != step {
      if (step) printf "     step %d took %d s, with %d estimates\n", step, $1 - begun, seen
      if (short && $1 - short > 30) { print "an estimate of under 5 s came " $1 - short " s before the end"; failed = 1 }
      step = $2; begun = $1; short = seen = 0
    }
    NF == 3 { seen++; all++ }
    NF == 3 && $3 < 5 && !short { short = $1 }
    END {
      if (!all) print "the move from 3 to 4 gave no estimate"
      exit failed || !all
    }' "$work/estimates"
}

if [ -n "$binary" ]; then image_of_binary; else testcontainers/scripts/compose.sh build; fi
copy_project
watch_estimates >"$work/estimates" &
watcher=$!
mkdir -p .cache
LIKECTL_PORT=28081 MARK='tested at night' PAGE_SECONDS=1500 PAGE_LOG=$PWD/.cache/climb.log "$work/testcontainers/scripts/readme.sh" configs/deploy/climb.md </dev/null
check_estimates
echo "     $(grep -c ^visitor "$work/climb/likes.csv") visitors' likes stayed; the page's output is in .cache/climb.log"
