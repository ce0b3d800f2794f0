#!/bin/bash
# Builds the release files into dist/; `make dist` calls it.
#   dist.sh OS/ARCH...
# VERSION and MAINTAINER go into the Debian packages, which need dpkg-deb.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
[ $# -gt 0 ] || { echo "name a platform, such as linux/amd64" >&2; exit 2; }
[[ $* != *linux/* ]] || command -v dpkg-deb >/dev/null || { echo "the Debian packages need dpkg-deb: install dpkg" >&2; exit 1; }
version=${VERSION:-$(git describe --tags --exact-match 2>/dev/null || TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=0~git%cd.%h)}
version=${version#v}
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
mkdir "$work/dist"

build() { CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/} go build -trimpath -buildvcs=auto -ldflags='-s -w' -o "$2" ./cmd/likectl; }

deb() { # ARCH BINARY
  local root=$work/$1
  make -s install-files LIKECTL="$work/native" DESTDIR="$root" PREFIX=/usr
  mv "$root/usr/share/zsh/"{site-functions,vendor-completions}
  gzip -9n "$root"/usr/share/man/man1/*
  install -d "$root"/{DEBIAN,etc/likectl,lib/systemd/system,usr/bin,usr/share/doc/likectl}
  install "$2" "$root/usr/bin/likectl"
  install -m 644 LICENSE "$root/usr/share/doc/likectl/copyright"
  install -m 644 configs/deploy/likectl.service "$root/lib/systemd/system"
  install -m 644 configs/deploy/debian/likectl.yaml "$root/etc/likectl"
  install configs/deploy/debian/{postinst,prerm} "$root/DEBIAN"
  echo /etc/likectl/likectl.yaml >"$root/DEBIAN/conffiles"
  cat >"$root/DEBIAN/control" <<END
Package: likectl
Version: $version
Architecture: $1
Maintainer: ${MAINTAINER:-The likectl authors}
Installed-Size: $(du -sk "$root" | cut -f1)
Depends: passwd
Recommends: ca-certificates
Section: web
Priority: optional
Description: like counter with an HTTP API
 It starts on embedded SQLite and scales out to Postgres, Redis, Kafka and
 Cassandra without changing the API.
END
  dpkg-deb --root-owner-group -Zgzip --build "$root" "$work/dist/likectl_${version}_$1.deb" >/dev/null
}

for platform; do
  binary=$work/dist/likectl_${version}_${platform/\//_}
  build "$platform" "$binary"
  if [[ $platform = linux/* ]]; then
    # It writes the man pages and completions.
    [ -x "$work/native" ] || build "$(go env GOHOSTOS)/$(go env GOHOSTARCH)" "$work/native"
    deb "${platform#*/}" "$binary"
  fi
done
(cd "$work/dist" && sha256sum likectl_* >SHA256SUMS)
rm -rf dist
mv "$work/dist" dist
ls dist
