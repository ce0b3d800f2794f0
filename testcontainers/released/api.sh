#!/bin/bash
# Fails if the exported Go API under pkg/, tiers/ and migrate/ is incompatible with that of a release. Test support is left out.
#   api.sh                   compares with every release in testdata
#   api.sh NAME SOURCE       records the API of a release from a folder with its source
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
apidiff=$("$here/../tools.sh" apidiff)
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
if [ $# = 2 ]; then
  (cd "$2" && "$apidiff" -m -w "$work/all" likectl && "$apidiff" -w "$work/tier3" likectl/tiers/tier3)
  # Only what is promised, and uncompressed: xz finds what the packages have in common.
  python3 - "$work/all" "$work/module" <<'END'
import re, sys, zipfile

with zipfile.ZipFile(sys.argv[1]) as whole, zipfile.ZipFile(sys.argv[2], "w") as promised:
    for name in whole.namelist():
        if re.match(r"module$|likectl/(pkg|tiers|migrate)(?!.*test\.x)", name):
            promised.writestr(name, whole.read(name))
END
  XZ_OPT=-9 tar -C "$work" --mtime=@0 -cJf "$here/testdata/$1/api.tar.xz" module tier3
  exit
fi
cd "$here/../.."
"$apidiff" -m -w "$work/now" likectl

# To apidiff, a type that has moved behind an alias is another type, and so is every signature that names it. Such reports
# are dropped, and the members of these types are compared with the package that has them now.
moved=likectl/tiers/internal/logtier
changes() {
  "$apidiff" -m -incompatible "$work/module" "$work/now" 2>/dev/null | sed -nE "
    s#$moved\.##g
    \#^- \./tiers/tier3\.\w+: changed from (.*) to \1\$#d
    /^- /p" || return
  "$apidiff" -incompatible -allow-internal "$work/tier3" $moved | sed -nE 's#^- ((\(\*)?\w+\)?\.)#- ./tiers/tier3.\1#p'
}
for recorded in "$here"/testdata/*/api.tar.xz; do
  tar -C "$work" -xJf "$recorded"
  broken=$(changes)
  [ -z "$broken" ] || { printf '%s\nthese changes break programs written against release %s\n' "$broken" "$(basename "${recorded%/*}")"; exit 1; }
done
echo "the Go API is compatible with every release"
