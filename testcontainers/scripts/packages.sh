#!/bin/bash
# Runs the release files of `make dist`: the Debian package under systemd, and the other architecture's binary under qemu.
#   packages.sh FOLDER
set -euo pipefail
dist=$(realpath "$1")
cd "$(dirname "$0")/../.."
work=$(mktemp -d) container= server=
finish() {
  [ $? = 0 ] || [ -z "$container" ] || inside journalctl --no-pager -n 30 >&2 || docker logs "$container"
  [ -z "$container" ] || docker rm -f "$container" >/dev/null
  [ -z "$server" ] || { kill "$server"; wait; }
  rm -rf "$work"
}
trap finish EXIT

inside() { docker exec "$container" "$@"; }
unit_has() { # PROPERTY=VALUE
  inside timeout 120 sh -c "until systemctl show likectl 2>/dev/null | grep -qx $1; do sleep 0.2; done" ||
    { echo "the unit never had $1" >&2; return 1; }
}
like() { # PORT TOKEN COUNT [WRAPPER...]
  "${@:4}" curl -sS "http://127.0.0.1:$1/v1/like" -H "Authorization: Bearer $2" --json '{"item_id":"1","item_type":"post"}' |
    grep "\"status\":\"liked\",\"count\":$3,"
}
like_inside() { # USER, whose number is also the count
  inside likectl ready --wait 2m
  like 8080 "$(inside likectl token --user "$1" --data /var/lib/likectl)" "$1" nsenter -n -t "$(docker inspect -f '{{.State.Pid}}' "$container")"
}

native=$(dpkg --print-architecture)
testcontainers/images/setup.sh likectl/systemd:1
container=$(docker run -dt --label likectl.test --network none --cap-add SYS_ADMIN --tmpfs /run -v "$dist:/dist:ro" likectl/systemd:1)
unit_has LoadState=not-found
inside sh -c "dpkg -i /dist/likectl_*_$native.deb"
inside dpkg -L likectl | grep -c -e /man1/likectl-serve.1.gz -e completions/likectl -e /_likectl -e likectl.fish | grep -x 4
inside sh -c "ldd /usr/bin/likectl 2>&1 | grep 'not a dynamic'"
inside systemctl enable --now likectl
like_inside 1

# The Go runtime ends on this signal as it does on a panic.
inside systemctl kill --signal=SEGV likectl
unit_has NRestarts=1
like_inside 2

inside sh -c 'echo "mistake: 1" >>/etc/likectl/likectl.yaml && systemctl restart likectl'
unit_has ActiveState=failed
unit_has ExecMainStatus=2
inside dpkg --purge likectl
inside test ! -e /usr/bin/likectl -a -s /var/lib/likectl/likes.db

declare -A emulator=([amd64]=qemu-x86_64 [arm64]=qemu-aarch64)
for binary in "$dist"/likectl_*_linux_*; do
  [ "${binary##*_}" != "$native" ] || continue
  likectl=("${emulator[${binary##*_}]}" "$binary")
  command -v "${likectl[0]}" >/dev/null || testcontainers/images/apt.sh qemu-user
  "${likectl[@]}" serve --data "$work/data" --listen 127.0.0.1:8087 --admin-listen 127.0.0.1:9097 &
  server=$!
  "${likectl[@]}" ready --admin http://127.0.0.1:9097 --wait 2m
  like 8087 "$("${likectl[@]}" token --user 1 --data "$work/data")" 1
done
