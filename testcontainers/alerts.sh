#!/bin/bash
# Checks configs/alerts with Prometheus' own promtool: the rules' syntax, and that each fires when it should and not else.
set -euo pipefail
cd "$(dirname "$0")/.."
promtool=$(testcontainers/tools.sh promtool)
"$promtool" check rules configs/alerts/*.rules.yml
"$promtool" test rules configs/alerts/*.test.yml
