#!/bin/bash
# Runs every check on a fresh Debian machine (root, Go installed); `make test` calls it.
#   test.sh [PART...]        default: all parts
# After everything is installed and compiled, two lanes run side by side. Fleets come last and alone: they judge modes and
# timeouts. More at once is no faster on two cores, and makes backends look down.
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
  local name; for name in $(awk '/FAILED/ { print $1 }' "$work/parts"); do # the report knows only Go's tests
    [ -e "$logs/$name.json" ] || { printf '\n--- FAILED: %s\n' "$name"; tail -n 60 "$logs/$name.log"; }
  done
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

# Under the race detector, tests on servers take several times as long. It sees the packages without servers whole, and of the
# others the tests that contend; the nightly shard `shuffle` races them all. Fleets run likectl in processes that it would not see.
contending='Concurrent|DoNotDeadlock|ComeAndGo|^Test(Apply|Counts)_|^Test(LedgerSuite|WritersReaders|PromotingAndFolding|Conflicts)'
fleets=likectl/tiers/balancetest
imports=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestImports}} {{.XTestImports}}{{end}}' ./... | sort -r) || exit
pick() { grep -E "$1" <<<"$2"; }
omit() { grep -vxF "$1" <<<"$2"; }
tested=$(omit $fleets "$(cut -d' ' -f1 <<<"$imports")")
logged=$(pick '^likectl/tiers/(tier[345]|internal/logtier)$' "$tested")
stores=$(pick '^likectl/(tiers/tier[12]|pkg/store/(postgres|redis|kafka))$' "$tested")
# Commands, file formats and test support have next to no concurrency of their own.
units=$(pick '^likectl/(pkg|tiers|migrate)(/|$)' "$(grep -vE '[[ ]likectl/testcontainers[] ]' <<<"$imports" | cut -d' ' -f1)" |
  grep -vE '/pkg/(config|export|deadletter)$')
commands=$(omit "$logged"$'\n'"$stores"$'\n'"$units" "$tested")

# Compiling beside the tests would take their processor time.
compile() {
  make -s build && go build -o "$work/report" ./testcontainers/report &&
    go build -tags killpoints -o "$LIKECTL_TEST_BIN/likectl-killpoints" ./cmd/likectl &&
    go list -export -deps -test $logged $stores $commands $fleets >/dev/null &&
    go list -export -deps -test "${race[@]}" $logged $stores $units >/dev/null
}
install() { # one after the other: all use apt
  step images testcontainers/images/setup.sh
  step tools testcontainers/tools.sh
  step chromium testcontainers/browser.sh install
}

heavy() {
  part logged tests logged -p 1 -skip "$simulations|$contending" $logged
  part race tests race -p 1 "${race[@]}" -run "$contending" $logged $stores
  part units tests units -p 1 "${race[@]}" -skip "$simulations" $units
  part manual testcontainers/readme.sh
  part schemathesis testcontainers/schemathesis.sh
  part browser testcontainers/browser.sh test
  spare
}
light() {
  part stores tests stores -p 1 -skip "$simulations|$contending" $stores
  part commands tests commands -p 1 $commands
}
# These need only the processor, and get what the other lane leaves of it.
spare() {
  renice -n 19 -p $BASHPID >/dev/null
  part modules go mod tidy -diff
  part lint make -s lint # includes go vet
  part typescript testcontainers/browser.sh check
  part api testcontainers/released/api.sh
  part alerts testcontainers/alerts.sh
  part simulations tests simulations -p 1 -run "$simulations" $(packages_with "${simulations//[$^]/}")
}

step packages system_packages || exit
lane install
step compile compile
wait
! failed || exit
lane heavy
lane light
wait
lane part fleets tests fleets -parallel 1 $fleets
wait
[ $# = 0 ] || for name; do grep -q "^$name " "$work/parts" || { echo "there is no part $name" >&2; exit 2; }; done
! failed
