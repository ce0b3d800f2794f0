#!/bin/bash
# Runs every check on a fresh Debian machine (root, Go installed); `make test` calls it. The cheapest checks come first, but
# for those that need nothing but the processor: they get what the suites leave of it while these wait for their servers. A
# failure ends the run only where the rest depends on it, so that one run shows all; a table of the parts and their times is
# printed in any case. Nothing is skipped.
# To add a part, add a `part NAME COMMAND...` line below.
set -uo pipefail
cd "$(dirname "$0")/.."
logs=.cache/test; mkdir -p "$logs"
export PATH=$PATH:/usr/sbin:/sbin

names=() seconds=() results=()
started=$SECONDS
table() {
  local code=$?
  local job; for job in $(jobs -p); do kill -- "-$job" || kill "$job"; done 2>/dev/null # background parts that the run no longer waits for
  printf '\n%-34s %8s  %s\n' part seconds result
  local i; for i in "${!names[@]}"; do printf '%-34s %8d  %s\n' "${names[i]}" "${seconds[i]}" "${results[i]}"; done
  printf '%-34s %8d  %s\n' total $((SECONDS - started)) "$([ $code = 0 ] && echo ok || echo FAILED)"
}
trap table EXIT
trap 'exit 130' INT TERM

part() { # NAME COMMAND...
  local name=$1 begun=$SECONDS; shift
  printf '\n=== %s\n' "$name"
  "$@"; local code=$?
  names+=("$name") seconds+=($((SECONDS - begun))) results+=("$([ $code = 0 ] && echo ok || echo FAILED)")
  return $code
}
background() { # NAME COMMAND...: starts now, in its own part later
  local name=$1; shift
  "$@" >"$logs/$name.log" 2>&1 &
  declare -g "pid_$name=$!"
}
# Where the kernel groups processes by session (sched(7), autogroup), nice alone yields to no server in a container.
spare() { # PROGRAM ARGUMENT...: for `background`; it gets the processor time that nobody else wants
  exec setsid -w sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 19 "$@"' sh "$@"
}
finish() { # NAME: waits for a background command and shows what it said
  local pid=pid_$1 code
  wait "${!pid}"; code=$?
  cat "$logs/$1.log"
  return $code
}

# Packages whose tests reach the containers package, directly or through a suite.
container_packages() {
  go list -test -f '{{$p := .ImportPath}}{{range .Deps}}{{if eq . "likectl/testcontainers"}}{{$p}}{{"\n"}}{{end}}{{end}}' ./... |
    sed -n 's/\.test$//p' | sort -u
}
plain() { go test -count=1 -timeout 45m -vet=off "$@"; } # vet is a part of its own
# SQLite's translated C is left out: its memory is not Go's, so the detector sees nothing there and makes it ten times slower.
uninstrumented=(-gcflags=modernc.org/{sqlite/lib,libc,memory}='-race=false -d=checkptr=0')
race() { plain -race "${uninstrumented[@]}" "$@"; }

# The race detector needs a C compiler, durability is shown by a trace of system calls, README uses curl.
packages=()
command -v gcc >/dev/null || packages+=(gcc libc6-dev)
command -v strace >/dev/null || packages+=(strace)
command -v curl >/dev/null || packages+=(curl ca-certificates)
[ ${#packages[@]} = 0 ] || part packages testcontainers/images/apt.sh "${packages[@]}" || exit
background tools make -s tools
background images testcontainers/images/setup.sh

part format make -s format-check
part modules go mod tidy -diff
part build make -s build || exit
part vet go vet ./... || exit
# Benchmarks measure: they have a part of their own, without the race detector.
with_containers=$(container_packages | grep -v '^likectl/benchmarks/')
part unit race $(comm -23 <(go list ./... | grep -v '^likectl/benchmarks/' | sort) <(echo "$with_containers"))
part tools finish tools
part fuzz make -s fuzz
part images finish images || exit
# Simulated worlds of tiers 2 and 3, in virtual time: under the race detector they take six times as long.
simulated='TestSimulation|TestEveryRuleIsNeeded'
background simulations spare go test -count=1 -timeout 1h -vet=off -v -run "^($simulated)\$" ./tiers/tier2 ./tiers/tier3
background lint spare make -s lint
# One row per folder (testcontainers, pkg/store, tiers/tier1 ...), one package at a time: they share two cores with the servers.
# In two of them likectl runs in processes of its own, which the race detector would not see, only slow down.
# So it does in the tests that measure it, whose load would take the processor that is measured.
# The stores and the write path are under the detector in tiers 2 and 3; their own long suites are at night (make nightly).
measured='TestOverload|TestAHotItemDoesNotSlowColdOnes|TestSlowClients.*'
for group in $(cut -d/ -f2-3 <<<"$with_containers" | sort -u); do
  case $group in
    tiers/balancetest | tiers/tiertest) run=plain ;;
    pkg/store | tiers/tier1 | cmd/reconcile | testcontainers) run=plain ;;
    *) run=race ;;
  esac
  part "containers: $group" $run -p 1 -skip "^(TestCrash|($simulated|$measured)\$)" $(grep -E "^likectl/$group(/|\$)" <<<"$with_containers")
done
part lint finish lint
part simulations finish simulations
part "under load" plain -v -run "^($measured)\$" ./tiers/tier1
# These print what they did: each kill with what it met, and which cases are covered or due.
part "crashes" plain -v -run '^(TestCrash|TestEveryCase)' ./tiers/tiertest
# One package at a time: some compare what they measure.
part "benchmarks and imports" plain -p 1 -v ./benchmarks/...
part alerts testcontainers/alerts.sh
# Generated requests against the built server: 70 s, and the time to get schemathesis the first time.
part schemathesis testcontainers/schemathesis.sh
part readme testcontainers/readme.sh
[[ ${results[*]} != *FAILED* ]]
