#!/bin/bash
# Builds and checks the TypeScript that likectl serves.
#   browser.sh install          installs Node.js, Chromium and the pinned packages where they are missing
#   browser.sh build            bundles each pkg/**/web/main.ts into main.js beside it, which the binary embeds
#   browser.sh pack FOLDER      builds the npm package, and prints the name of its tarball in FOLDER
#   browser.sh check            the linter, the type checker, and that the bundles match their sources
#   browser.sh test [FILTER]    the tests of testcontainers/browser in Chromium, against bin/likectl
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH=$PWD/node_modules/.bin:$PATH

bundle() { esbuild --bundle --minify --target=es2022 --legal-comments=eof --log-level=warning "$1"; }
packages() { [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund --ignore-scripts >&2; }
entries=$(find pkg -path '*/web/main.ts')

case ${1:-} in
  install)
    missing=()
    command -v npm >/dev/null || missing+=(nodejs npm)
    command -v "${LIKECTL_CHROMIUM:-chromium}" >/dev/null || missing+=(chromium)
    [ ${#missing[@]} = 0 ] || testcontainers/images/apt.sh "${missing[@]}"
    packages
    (cd testcontainers/browser/app && packages) ;;
  pack)
    packages
    mkdir -p "${2:?name a folder}"
    work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
    tsc -p pkg/internal/widget --outDir "$work"
    cp pkg/internal/widget/npm/* LICENSE "$work"
    npm pack --silent --pack-destination "$2" "$work" ;;
  build) for entry in $entries; do bundle "$entry" >"${entry%.ts}.js"; done ;;
  check)
    biome check --error-on-warnings
    tsc
    for entry in $entries; do
      bundle "$entry" | cmp -s - "${entry%.ts}.js" || { echo "${entry%.ts}.js is out of date: run $0 build" >&2; exit 1; }
    done ;;
  test) shift; playwright test --config testcontainers/browser/playwright.config.ts "$@" ;;
  *) sed -n '2,7s/^# //p' "$0" >&2; exit 2 ;;
esac
