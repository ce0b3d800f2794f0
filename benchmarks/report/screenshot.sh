#!/bin/bash
# Takes the picture in docs/bench.md: searches for the capacity of tier 1 on SQLite, and shows the report in Chromium.
#   screenshot.sh [LIKECTL [FLAG...]]    the binary, and more flags for `likectl bench capacity`
set -euo pipefail
cd "$(dirname "$0")/../.."
likectl=${1:-bin/likectl}
work=$(mktemp -d)
LIKECTL_LIMITS_ENABLED=false "$likectl" serve --embedded --data "$work/data" \
  --listen 127.0.0.1:28180 --admin-listen 127.0.0.1:29190 2>"$work/log" &
server=$!
trap 'kill $server; wait; rm -rf "$work"' EXIT
"$likectl" ready --admin http://127.0.0.1:29190 --wait 1m
"$likectl" bench capacity --data "$work/data" --workload mixed --users 5000 --items 10000 --preload 15000 \
  --warmup 1s --duration 5s --out "$work/runs.json" "${@:2}"
"$likectl" bench report --out "$work/report.html" "$work/runs.json"
"${LIKECTL_CHROMIUM:-chromium}" --headless --no-sandbox --hide-scrollbars --user-data-dir="$work/chromium" \
  --window-size=1280,860 --screenshot=docs/bench.png "file://$work/report.html" 2>/dev/null
