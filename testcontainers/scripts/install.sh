#!/bin/bash
# Installs the last commit as a user would, outside the checkout: with `make install` from a clone, and from the release
# files. PLATFORMS limits `make dist`; it must include this machine's.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
commit=$(git rev-parse HEAD)

git clone -q "file://$PWD" "$work/clone"
cd "$work"
make -s -C clone install PREFIX="$work/prefix"
make -s -C clone dist ${PLATFORMS:+"PLATFORMS=$PLATFORMS"}
(cd clone/dist && sha256sum -c SHA256SUMS)
clone/dist/likectl_*_linux_"$(dpkg --print-architecture)" version | grep "revision $commit,"

test -s prefix/share/man/man1/likectl-serve.1
test -s prefix/share/doc/likectl/docs/start.md
grep -rhoE '[^ ]*configs/tier[0-9]\.yaml' prefix/share/man | sort -u | xargs ls
(
  PATH=$work/prefix/bin:$PATH
  likectl version | grep "revision $commit,"
  for tier in 1 2 3 4 5; do
    likectl config init --tier $tier >tier$tier.yaml
    likectl config validate -c tier$tier.yaml
  done
  likectl serve --listen 127.0.0.1:8087 --admin-listen 127.0.0.1:9097 &
  trap "kill $!; wait" EXIT
  likectl ready --admin http://127.0.0.1:9097 --wait 2m
  curl -sS http://127.0.0.1:8087/v1/like -H "Authorization: Bearer $(likectl token --user 1)" \
    --json '{"item_id":"1","item_type":"post"}' | grep '"status":"liked","count":1'
)
make -s -C clone uninstall PREFIX="$work/prefix"
[ -z "$(find prefix -type f)" ]

clone/testcontainers/scripts/packages.sh clone/dist
