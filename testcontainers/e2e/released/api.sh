#!/bin/bash
# Fails if the public Go API is incompatible with that of the last release.
#   api.sh                   compares with the recording in testdata
#   api.sh NAME SOURCE       records the API of a release from a folder with its source
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
apidiff=$("$here/../../scripts/tools.sh" apidiff)
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
public=(pkg/likectl{,/inprocess,/likepgx,/likesqlite,/likectltest,/containertest} pkg/client pkg/likes)

if [ $# = 2 ]; then
  for package in "${public[@]}"; do (cd "$2" && "$apidiff" -w "$work/${package//\//-}" "likectl/$package"); done
  XZ_OPT=-9 tar -C "$work" --mtime=@0 -cJf "$here/testdata/$1/api.tar.xz" "${public[@]//\//-}"
  exit
fi

cd "$here/../../.."
tar -C "$work" -xJf "$here"/testdata/*/api.tar.xz
broken=$(for package in "${public[@]}"; do
  "$apidiff" -incompatible "$work/${package//\//-}" "likectl/$package" | sed "s#^#$package #" || exit
done) || exit
broken=$(grep -vxFf "$here/api-removed.txt" <<<"$broken") || true # each has a step in the changelog, or is in an opaque type
[ -z "$broken" ] || { printf '%s\nthese changes break programs written against the last release\n' "$broken"; exit 1; }
echo "the public Go API is compatible with the last release"
