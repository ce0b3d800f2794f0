#!/bin/bash
# Installs the last commit as a user would, outside the checkout: with `make install` from a clone, and from the Debian
# package into a container. PLATFORMS limits `make dist`; it must include this machine's.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d) container=
trap '[ -z "$container" ] || docker rm -f "$container" >/dev/null; rm -rf "$work"' EXIT
commit=$(git rev-parse HEAD)

# try SERVE...: checks the installed likectl, and that this command serves a like from $data.
try() {
  set -euo pipefail
  likectl version | grep "revision $commit,"
  for tier in 1 2 3 4 5; do
    likectl config init --tier $tier >tier$tier.yaml
    likectl config validate -c tier$tier.yaml
  done
  "$@" &
  trap "kill $!; wait" EXIT
  likectl ready --admin "http://$admin" --wait 2m
  local body='{"item_id":"1","item_type":"post"}'
  exec 3<>"/dev/tcp/${api/://}" # the container has no curl
  printf '%s\r\n' 'POST /v1/like HTTP/1.1' "Host: $api" 'Connection: close' 'Content-Type: application/json' \
    "Authorization: Bearer $(likectl token --user 1 --data "$data")" "Content-Length: ${#body}" '' >&3
  printf %s "$body" >&3
  grep '"status":"liked","count":1' <&3
}

git clone -q "file://$PWD" "$work/clone"
make -s -C "$work/clone" install PREFIX="$work/prefix"
make -s -C "$work/clone" dist ${PLATFORMS:+"PLATFORMS=$PLATFORMS"}
cd "$work"
mv clone/dist .
(cd dist && sha256sum -c SHA256SUMS)

test -s prefix/share/man/man1/likectl-serve.1
(
  PATH=$work/prefix/bin:$PATH api=127.0.0.1:8087 admin=127.0.0.1:9097 data=likectl-data
  try likectl serve --listen $api --admin-listen $admin
)
make -s -C clone uninstall PREFIX="$work/prefix"
[ -z "$(find prefix -type f)" ]

# The container has no systemd, so the unit's command is run by hand, as the unit's user.
container=$(docker run -d --init --network none -v "$work/dist:/dist:ro" debian:bookworm sleep 600)
docker exec -i "$container" bash -e <<END
dpkg -i /dist/likectl_*_\$(dpkg --print-architecture).deb
dpkg -L likectl | grep -c -e /man1/likectl-serve.1.gz -e completions/likectl -e /_likectl -e likectl.fish | grep -x 4
ldd /usr/bin/likectl 2>&1 | grep 'not a dynamic'
$(declare -f try)
commit=$commit api=127.0.0.1:8080 admin=127.0.0.1:9090 data=/var/lib/likectl
(try setpriv --reuid likectl --regid likectl --clear-groups \$(sed -n 's/^ExecStart=//p' /lib/systemd/system/likectl.service))
dpkg --purge likectl
test ! -e /usr/bin/likectl -a -s /var/lib/likectl/likes.db
END
