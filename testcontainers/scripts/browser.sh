#!/bin/bash
# Builds and checks the TypeScript: the npm package in sdk, and the scripts that likectl serves.
#   browser.sh install          installs Node.js, Chromium and the pinned packages where they are missing
#   browser.sh install-all      also Firefox and WebKit, with their drivers
#   browser.sh build            compiles sdk/src into sdk/dist, and each pkg/**/web/main.ts into main.js beside it
#   browser.sh check            the linter, the type checker, and that the built files match their sources
#   browser.sh test [FILTER]    the tests of testcontainers/e2e/browser in Chromium, against bin/likectl
set -euo pipefail
cd "$(dirname "$0")/../.."
export PATH=$PWD/node_modules/.bin:$PATH

bundle() { esbuild --bundle --minify --target=es2022 --legal-comments=eof --log-level=warning "$1"; }
# Only likectl/testing may use Node.js, so the other entries are compiled without its types.
compile_sdk() { tsc -p sdk/tsconfig.testing.json --outDir "$1" && tsc -p sdk --outDir "$1"; }
packages() { [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund --ignore-scripts >&2; }
entries=$(find pkg -path '*/web/main.ts')

case ${1:-} in
  install)
    missing=()
    command -v npm >/dev/null || missing+=(nodejs npm)
    command -v "${LIKECTL_CHROMIUM:-chromium}" >/dev/null || missing+=(chromium)
    [ ${#missing[@]} = 0 ] || testcontainers/images/apt.sh "${missing[@]}"
    packages
    (cd testcontainers/e2e/browser/app && packages) ;;
  install-all)
    testcontainers/scripts/browser.sh install
    hash firefox-esr WebKitWebDriver xvfb-run 2>/dev/null || testcontainers/images/apt.sh firefox-esr webkit2gtk-driver xvfb xauth fonts-dejavu-core
    testcontainers/scripts/tools.sh geckodriver ;;
  build)
    rm -rf sdk/dist && compile_sdk sdk/dist
    for entry in $entries; do bundle "$entry" >"${entry%.ts}.js"; done ;;
  check)
    biome check --error-on-warnings
    tsc
    work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
    compile_sdk "$work"
    diff -rq "$work" sdk/dist >&2 || { echo "sdk/dist is out of date: run $0 build" >&2; exit 1; }
    for entry in $entries; do
      bundle "$entry" | cmp -s - "${entry%.ts}.js" || { echo "${entry%.ts}.js is out of date: run $0 build" >&2; exit 1; }
    done ;;
  test) shift; playwright test --config testcontainers/e2e/browser/playwright.config.ts "$@" ;;
  *) sed -n '2,7s/^# //p' "$0" >&2; exit 2 ;;
esac
