#!/bin/bash
# From a fresh Debian machine (root) to a running Docker engine that has the images the tests use:
#   setup.sh [IMAGE...]        default: those of `make test-all`; nightly shards name others
# A missing image is pulled. Where no registry answers, a substitute with the real server binaries is built from Debian
# packages and Maven Central. It is named likectl/IMAGE, so that other projects never get it for the official one.
# Idempotent; about 2 minutes from nothing, well under a second when all is there.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
W=${LIKECTL_DOCKER:-/var/tmp/likectl-docker}
[ $EUID = 0 ] || W=${LIKECTL_DOCKER:-$W-$EUID} # root may own the usual one
mkdir -p "$W"
export PATH=$PATH:/usr/sbin:/sbin
known=(postgres:15 redis:7 haproxy:2.6 nginx:1.22 likectl/pgbouncer:1 apache/kafka:4.1.2 cassandra:5.0)
images=("$@"); [ $# -gt 0 ] || images=("${known[@]}")

t0=${EPOCHREALTIME/./}
say() { local us=$((${EPOCHREALTIME/./} - t0)); printf '[%3d.%d s] %s\n' $((us / 1000000)) $((us / 100000 % 10)) "$*"; }
quiet() { # LOG COMMAND...: the output is shown only when the command fails
  local log=$W/$1.log; shift
  "$@" >"$log" 2>&1 || { echo "$* went wrong; the end of $log:" >&2; tail -25 "$log" >&2; return 1; }
}

# One setup at a time: two would debootstrap and build the same things. dockerd must not inherit the lock.
exec 9>"$W/lock"; flock 9
"$here/engine.sh" 9>&-; say "docker engine answers"
"$here/clean.sh" >/dev/null

dir_of() {
  case $1 in
    postgres:15) echo postgres ;;
    redis:7) echo redis ;;
    postgres:14 | postgres:18 | redis:8 | valkey/valkey:9) echo version ;;
    haproxy:2.6) echo haproxy ;;
    nginx:1.22) echo nginx ;;
    likectl/pgbouncer:1) echo pgbouncer ;;
    apache/kafka:4.1.2) echo kafka ;;
    cassandra:5.0) echo cassandra ;;
    likectl/flink:2.2) echo flink ;;
    likectl/systemd:1) echo systemd ;;
    golang:1.26) echo golang ;;
    *) echo "unknown image $1: known are ${known[*]}" >&2; exit 2 ;;
  esac
}
context_hash() { (cd "$here" && find "$1" jre -type f | LC_ALL=C sort | xargs sha256sum | sha256sum | cut -c1-16); }
own() { echo "likectl/${1#likectl/}"; }
# A built image carries the hash of its build context and is built anew when that changes; a pulled one has no such label.
label() { docker image inspect -f '{{index .Config.Labels "likectl.context"}}' "$1" 2>/dev/null; }
built_here() { [ -n "$(label "$1")" ]; }
present() { # IMAGE DIR
  if built_here "$(own "$1")"; then [ "$(label "$(own "$1")")" = "$(context_hash "$2")" ]; else label "$1" >/dev/null; fi
}

missing=()
for image in "${images[@]}"; do
  dir=$(dir_of "$image")
  present "$image" "$dir" || missing+=("$image")
done
if [ ${#missing[@]} -eq 0 ]; then say "all ${#images[@]} images are there"; exit 0; fi

# The first pull decides: where it fails there is no registry, and the rest is not tried.
registry=unknown
pull() {
  [[ $1 != likectl/* ]] || return 1 # has no official image, and is always built
  [ "$registry" != no ] && ! built_here "$(own "$1")" || return 1
  if timeout 600 docker pull -q "$1" >"$W/pull.log" 2>&1 9>&-; then registry=yes; say "pulled $1"; return 0; fi
  [ "$registry" = yes ] || { registry=no; say "no image registry answers ($(tail -c 120 "$W/pull.log" | tr -d '\n')): building substitutes"; }
  return 1
}
to_build=()
for image in "${missing[@]}"; do pull "$image" || to_build+=("$image"); done

ctx=$W/ctx
jars() { # DIR: the server's jars from Maven Central, once per pom
  local libs=$ctx/$1/libs stamp; stamp=$(sha256sum <"$here/$1/pom.xml")
  [ "$(cat "$ctx/$1.jars" 2>/dev/null)" != "$stamp" ] || return 0
  rm -rf "$libs"
  quiet "mvn-$1" mvn -q -B -f "$here/$1/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$libs"
  rm -f "$libs"/*-{osx,windows,linux-aarch_64,linux-riscv64}*.jar
  echo "$stamp" >"$ctx/$1.jars"
}
flink_dist() { # Flink's own jars, from the package that its project publishes on PyPI
  [ ! -d "$ctx/flink/dist" ] || return 0
  python3 -m pip --version >/dev/null 2>&1 || "$here/apt.sh" python3-pip
  local to; to=$(mktemp -d "$W/flink.XXXX")
  quiet pip-flink python3 -m pip install -q --no-deps --target "$to" apache-flink-libraries==2.2.0
  mv "$to/pyflink/lib" "$ctx/flink/dist"; rm -rf "$to"
}
go_dist() {
  rm -rf "$ctx/golang"; mkdir "$ctx/golang"
  cp -rL "$(go env GOROOT)" "$ctx/golang/go"
  cp "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$ctx/golang/ca-certificates.crt"
}
base() { # debian:bookworm: pulled, or made with debootstrap
  if label likectl/debian:bookworm >/dev/null || label debian:bookworm >/dev/null || pull debian:bookworm; then return; fi
  command -v debootstrap >/dev/null || "$here/apt.sh" debootstrap
  local root; root=$(mktemp -d "$W/rootfs.XXXX")
  quiet debootstrap debootstrap --variant=minbase bookworm "$root"
  rm -rf "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*_* "$root"/usr/share/{doc,man,info,locale}/*
  tar -C "$root" --numeric-owner -c . | docker import - likectl/debian:bookworm >/dev/null
  rm -rf --one-file-system "$root"
  say "made likectl/debian:bookworm"
}
build() { # TAG DIR [OPTION...]
  mkdir -p "$ctx/$2"; cp -r "$here/$2/." "$ctx/$2/"
  "$here/substitute.sh" <"$here/$2/Dockerfile" >"$ctx/$2/Dockerfile"
  local old; old=$(docker images -q "$1")
  DOCKER_BUILDKIT=0 quiet "build-$2" docker build -q --label likectl.context="$(context_hash "$2")" -t "$1" "${@:3}" "$ctx/$2"
  # The image that this one replaces goes, unless it has another name or is in use.
  [ -z "$old" ] || [ "$(docker image inspect -f '{{len .RepoTags}}' "$old")" != 0 ] || docker rmi "$old" >/dev/null 2>&1 || true
  say "built $1"
}
build_version() { # IMAGE: needs the image of the usual version
  local base=redis:7 package prefix=$ctx/version/programs
  case $1 in
    postgres:*) base=postgres:15 package=postgresql ;;
    redis:*) package=redis-server ;;
    *) package=valkey-server ;;
  esac
  command -v micromamba >/dev/null || { echo "install micromamba, to get $package from conda-forge" >&2; exit 1; }
  rm -rf "$prefix"
  quiet conda micromamba create -q -y -p "$prefix" -c conda-forge "$package=${1#*:}"
  [ $package != valkey-server ] || ln -sf valkey-server "$prefix/bin/redis-server" # as in the official image
  build "$(own "$1")" version --build-arg "BASE=$("$here/substitute.sh" <<<$base)" --build-arg "PREFIX=$prefix"
}

if [ ${#to_build[@]} -gt 0 ]; then
  mkdir -p "$ctx"
  java_dirs=()
  for image in "${to_build[@]}"; do
    case $image in apache/kafka:*|cassandra:*|likectl/flink:*) java_dirs+=("$(dir_of "$image")") ;; esac
  done
  if [ ${#java_dirs[@]} -gt 0 ]; then
    command -v mvn >/dev/null || { "$here/apt.sh" maven default-jdk-headless; say "maven installed"; }
    # The downloads wait on the network, the base image on the processor: side by side.
    (for dir in "${java_dirs[@]}"; do jars "$dir"; done) 9>&- & jars_pid=$!
  fi
  base
  for image in "${to_build[@]}"; do
    dir=$(dir_of "$image")
    case $dir in
      kafka|cassandra|flink)
        if [ -n "${jars_pid:-}" ]; then wait "$jars_pid"; jars_pid=; say "jars are there"; build likectl/jre:17 jre; fi ;;
    esac
    [ "$dir" != flink ] || flink_dist
    [ "$dir" != golang ] || go_dist
    if [ "$dir" = version ]; then build_version "$image"; else build "$(own "$image")" "$dir"; fi
  done
fi
say "all images are there"
