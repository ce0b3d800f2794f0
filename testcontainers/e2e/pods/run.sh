#!/bin/bash
# The nightly shard `pods`. It builds this release and a next one with one more migration, and runs this folder's test
# beside a cluster that has both as images. Exit code 77 means that this machine cannot run pods.
set -euo pipefail
cd "$(dirname "$0")/../../.."
command -v ip >/dev/null || [ "$(id -u)" != 0 ] || testcontainers/images/apt.sh iproute2
testcontainers/e2e/pods/cluster.sh --check || exit 77
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT

add_migration() { # STORE: prints an entry for Go's overlay
  local folder=pkg/store/$1/migrations version
  version=$(ls "$folder" | wc -l)
  cat >"$work/$1.sql" <<END
-- +goose Up
-- oldest compatible schema: $version
alter table edges add column added_later integer;
END
  printf '"%s/%05d_next.sql": "%s"' "$folder" $((version + 1)) "$work/$1.sql"
}
sed -E 's/^\sschemaVersion = [0-9]+/& + 1/' pkg/store/postgres/schema.go >"$work/schema.go"
cat >"$work/overlay.json" <<END
{"Replace": {"pkg/store/postgres/schema.go": "$work/schema.go", $(add_migration postgres), $(add_migration sqlite)}}
END
go build -o "$work/likectl:current" ./cmd/likectl
go build -o "$work/likectl:next" -overlay "$work/overlay.json" ./cmd/likectl
go test -c -vet=off -o "$work/test" ./testcontainers/e2e/pods
cd testcontainers/e2e/pods
./cluster.sh "$work" "$work/test" -test.v -test.timeout 20m -programs "$work"
