#!/bin/bash
# Checks configs/alerts with Prometheus' own promtool: the rules' syntax, and that each fires when it should and not else.
set -euo pipefail
cd "$(dirname "$0")/../.."
for rules in configs/alerts/*.rules.yml; do # Helm reads only files inside the chart
  cmp "$rules" "configs/deploy/helm/alerts/${rules##*/}" || { echo "run: cp $rules configs/deploy/helm/alerts" >&2; exit 1; }
done
promtool=$(testcontainers/scripts/tools.sh promtool)
"$promtool" check rules configs/alerts/*.rules.yml
"$promtool" test rules configs/alerts/*.test.yml
