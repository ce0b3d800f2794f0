#!/bin/bash
# Runs the commands that the manual shows: every ```sh block that follows a line `<!-- tested -->`.
#   readme.sh [PAGE...]      default: README.md and docs/*.md
# The blocks of a page run in order in one shell, at the root of the clone with bin/ first in PATH. The first command that
# fails ends the page, and its output is shown. Background jobs end with the shell.
# The README uses the default folder and ports, which may hold the reader's own service. It runs in a fresh copy, on other ports.
# Its `make run` goes into the background. Each line of a block after `<!-- output -->` must appear in the page's output.
# MARK selects the blocks after another comment. PAGE_SECONDS limits a page (600), and PAGE_LOG keeps its output.
set -euo pipefail
shopt -s nullglob
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || set -- README.md docs/*.md
export PATH=$PWD/bin:$PATH
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
log=${PAGE_LOG:-$work/log}

shows_output() { # PAGE
  local line
  while IFS= read -r line; do
    grep -qF -- "$line" "$log" || { echo "the output lacks: $line" >>"$log"; return 1; }
  done < <(sed -n '/^<!-- output -->$/,/^```$/{/^<!--\|^```/!p}' "$1")
}

pages=0 code=0
for page; do
  script=$(awk -v mark="<!-- ${MARK:-tested} -->" '
    $0 == mark          { tested = 1; next }
    tested && /^```sh$/ { inside = 1; tested = 0; next }
    inside && /^```$/   { inside = 0; next }
    inside              { print }
    /[^[:space:]]/      { tested = 0 }' "$page" | testcontainers/images/substitute.sh)
  [ -n "$script" ] || continue
  if [ "$page" = README.md ]; then
    git ls-files -z -co --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$work"
    script="cd '$work'; export LIKECTL_LISTEN=127.0.0.1:8079 LIKECTL_ADMIN_LISTEN=127.0.0.1:9079
${script//:8080/:8079}"
    script=${script/make run/make build; make run \& bin/likectl ready --admin http://127.0.0.1:9079 --wait 1m}
  fi
  pages=$((pages + 1)) begun=$SECONDS
  # A server that does not come up would be waited for without end.
  if timeout "${PAGE_SECONDS:-600}" bash -euxo pipefail -c 'trap "kill \$(jobs -p) 2>/dev/null || true; wait" EXIT
'"$script" >"$log" 2>&1 && shows_output "$page"; then
    printf 'ok   %4d s  %s\n' $((SECONDS - begun)) "$page"
  else
    tail -n 80 "$log"
    echo "FAILED: $page"
    code=1
  fi
done
[ $pages -gt 0 ] || { echo "no page shows a tested command" >&2; exit 1; }
exit $code
