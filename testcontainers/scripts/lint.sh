#!/bin/bash
# Runs golangci-lint on a copy of the working tree; `make lint` and `make quick` call it.
# Most of the linter's time goes into packages that have not changed. Its cache names files by their full paths, which
# the exclusions would not match in another clone, so all clones are linted in one place.
set -euo pipefail
cd "$(dirname "$0")/../.."
linter=$(testcontainers/scripts/tools.sh --path golangci-lint)
home=${XDG_CACHE_HOME:-$HOME/.cache}/likectl-lint
mkdir -p "$home"
exec 9>"$home/lock"
flock 9
rm -rf "$home/tree"
mkdir "$home/tree"
git ls-files -z -co --exclude-standard | tar -c --null -T - --ignore-failed-read --warning=no-failed-read | tar -x -C "$home/tree"
cd "$home/tree"
GOLANGCI_LINT_CACHE=$home/cache "$linter" run
