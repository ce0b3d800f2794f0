#!/bin/bash
# Runs every check on a fresh Debian machine (root, Go installed); `make test` calls it.
#   test.sh [PART...]        default: all parts
# After everything is installed and compiled, tests with servers run beside those without. Fleets come last and alone:
# they judge modes and timeouts. More at once is slower on two cores, since waiting servers poll.
# A failed part does not end the run. The run ends with the skipped tests, the slowest ones, and the time of each part.
# New packages and tests are found without a change here. Logs are kept in .cache/test.
set -uo pipefail
source "$(dirname "$0")/env.sh"
export RAPID_SEED=${RAPID_SEED:-1} RAPID_CHECKS=${RAPID_CHECKS:-40}
logs=.cache/test; rm -rf "$logs"; mkdir -p "$logs"; : >"$work/parts"
wanted=" $* "

finish() {
  local code=$?
  local job; for job in $(jobs -p); do kill -- "-$job"; done 2>/dev/null
  wait
  if compgen -G "$logs/*.json" >/dev/null; then "$work/report" "$logs"/*.json; fi
  printf '\n%-14s %8s  %s\n' part seconds result
  cat "$work/parts"
  printf '%-14s %8d  %s\n' total $SECONDS "$([ $code = 0 ] && echo ok || echo FAILED)"
  clean_up
}
trap finish EXIT
trap 'exit 130' INT TERM

step() { # NAME COMMAND...: its output is shown when it ends, so that lanes do not mix theirs
  local name=$1 begun=$SECONDS result=ok; shift
  echo "--- $name begins; see $logs/$name.log"
  "$@" >"$logs/$name.log" 2>&1 </dev/null || result=FAILED
  printf '%-14s %8d  %s\n' "$name" $((SECONDS - begun)) $result >>"$work/parts"
  { printf '\n=== %s: %s\n' "$name" $result; cat "$logs/$name.log"; } >"$work/$name.out"
  flock "$work/parts" cat "$work/$name.out"
  [ $result = ok ]
}
part() { [[ $wanted != "  " && $wanted != *" $1 "* ]] || step "$@"; }
lane() { set -m; "$@" & set +m; } # a process group of its own, which finish can end
failed() { grep -q FAILED "$work/parts"; }

tests() { # NAME ARGUMENT...: go test, with a report of what fails
  local name=$1; shift
  go test -json -count=1 -vet=off -timeout 30m "$@" | tee "$logs/$name.json" | "$work/report"
}

# Fleets run likectl in processes of their own, which the race detector would not see. Nor does it need to see test support.
# Tier 4's suites would take too long under it; the nightly shard `shuffle` runs them so.
fleets='^likectl/tiers/balancetest$'
plain='^likectl/(tiers/tiertest|tiers/tier4|migrate/e2etest|testcontainers|benchmarks)(/|$)'
imports=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestImports}} {{.XTestImports}}{{end}}' ./... | sort -r) || exit
tested=$(cut -d' ' -f1 <<<"$imports")
raced=$(grep -vE "$fleets|$plain" <<<"$tested")
with_servers=$(grep -E '[[ ]likectl/testcontainers[] ]' <<<"$imports" | cut -d' ' -f1)

# Compiling beside the tests would take their processor time.
compile() {
  make -s build && go build -o "$work/report" ./testcontainers/report &&
    go build -tags killpoints -o "$LIKECTL_TEST_BIN/likectl-killpoints" ./cmd/likectl &&
    go list -export -deps -test $(grep -E "$fleets|$plain" <<<"$tested") >/dev/null &&
    go list -export -deps -test "${race[@]}" $raced >/dev/null
}
install() { step images testcontainers/images/setup.sh; step tools testcontainers/tools.sh; } # both use apt

servers() {
  part race tests race -p 2 "${race[@]}" -skip "$simulations" $(grep -xF "$with_servers" <<<"$raced")
  part plain tests plain -p 1 $(grep -E "$plain" <<<"$tested")
}
serverless() {
  part units tests units -p 1 "${race[@]}" -skip "$simulations" $(grep -vxF "$with_servers" <<<"$raced")
  part manual testcontainers/readme.sh
  part schemathesis testcontainers/schemathesis.sh
}
suites() {
  serverless &
  servers
  wait
  part fleets tests fleets -parallel 1 $(grep -E "$fleets" <<<"$tested")
}
# These need only the processor, and get what the others leave of it.
spare() {
  renice -n 19 -p $BASHPID >/dev/null
  part modules go mod tidy -diff
  part vet go vet ./...
  part lint make -s lint
  part api testcontainers/released/api.sh
  part alerts testcontainers/alerts.sh
  part simulations tests simulations -p 1 -run "$simulations" $(packages_with "${simulations//[$^]/}")
}

step packages system_packages || exit
lane install
step compile compile
wait
! failed || exit
lane suites
lane spare
wait
[ $# = 0 ] || for name; do grep -q "^$name " "$work/parts" || { echo "there is no part $name" >&2; exit 2; }; done
! failed
