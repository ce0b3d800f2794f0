#!/bin/bash
# Prints the packages whose tests can be affected by the changes since a commit, uncommitted ones included.
#   affected.sh COMMIT
# The line `product` means that the checks of the binary from outside can be affected too: manual, OpenAPI, browser.
set -euo pipefail
cd "$(dirname "$0")/../.."
files=$(git diff --name-only --no-renames --merge-base "${1:?name a commit}" -- && git ls-files -o --exclude-standard)
graph=$(go list -test -f '{{.ImportPath}} {{join .Deps " "}} ' ./... | sed -E 's/ \[[^]]*\]//g')

package_of() { # FILE: the nearest package above it, which may embed it
  local folder=$1
  while folder=$(dirname "$folder"); [ "$folder" != . ] && ! compgen -G "$folder/*.go" >/dev/null; do :; done
  echo "likectl/$folder"
}
mentioning() { # GREP-ARGUMENT...: the packages whose tests contain a text
  { git grep --untracked -lF "$@" -- '*_test.go' '*test/*.go' '*.txtar' || true; } | while read -r file; do package_of "$file"; done
}
importing() { # PACKAGE: the packages whose tests link it, or run a binary that does
  sed -nE "\# $1 #s/\.test .*//p" <<<"$graph"
  if go list -deps ./cmd/likectl | grep -xF "$1" >/dev/null; then echo product; mentioning -e 'tiertest.Build(' -e '"likectl/testcontainers/support/fleet"' -e likectl/cmd/likectl; fi
  mentioning -e "\"$1\""
}

[ -n "$files" ] || exit 0
{
  declare -A changed=()
  echo likectl/docs # its links may point to any file
  while read -r file; do
    case $file in
      go.mod | go.sum | Makefile | testcontainers/scripts/test.sh | testcontainers/scripts/env.sh | testcontainers/images/*) echo product; go list ./... ;;
      *_test.go | */testdata/*) package_of "$file" ;;
      *.go) changed[$(package_of "$file")]=1 ;;
      sdk/* | testcontainers/e2e/browser/*) echo product ;;
      configs/*) changed[$(package_of "$file")]=1; echo product; mentioning -e configs ;;
      *) changed[$(package_of "$file")]=1; echo product; mentioning -e "${file##*/}" ;;
    esac
  done <<<"$files"
  for package in "${!changed[@]}"; do importing "$package"; done
  git diff --quiet -G'Case\(' --merge-base "$1" -- '*_test.go' || echo likectl/testcontainers/suites/tiertest # it looks for each case's test
} | sort -u
