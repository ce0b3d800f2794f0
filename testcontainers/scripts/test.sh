#!/bin/bash
# Runs the checks. On Debian, as root, it installs what they need.
#   test.sh [PART...]        default: all parts, for `make test-all`. With SINCE=COMMIT, only what the changes since then can affect
#   test.sh --again          all parts, but of those that have passed only what the changes since then can affect
#   test.sh --static         formatting, the linters and the type checkers. Meanwhile it installs what the other parts need
#   test.sh --first          the parts of `make test`. Unless CI is set, it skips what needs root or Docker where they are missing
#   test.sh --rest           all other parts
# The static checks come first, and a failure there ends the run.
# After everything is installed, two lanes run side by side. Fleets come after them: they judge modes and
# timeouts, so only light or low-priority work runs beside them. More at once is no faster on two cores, and makes
# backends look down.
# A failed test does not end the run. The run ends with the skipped tests, the slowest ones, and the time of each part.
# A part's CPU time leaves out the servers in containers.
# New packages and tests are found without a change here. Logs are kept in .cache/test.
set -uo pipefail
source "$(dirname "$0")/env.sh"
export RAPID_SEED=${RAPID_SEED:-1} RAPID_CHECKS=${RAPID_CHECKS:-40}
export GOGC=${GOGC:-400} # the compiler, the linker and the tests have small heaps, and would collect them all the time
stage=all
case ${1:-} in --again | --static | --first | --rest) stage=${1#--}; shift ;; esac
static_parts=" typescript modules lint "
first_parts=" units allocations embedded conformance migration "
[ $stage = first ] || export CI=true
# In CI the linter and all stages share one build. Elsewhere `make test` shares that of `make build`.
[ -z "${CI:-}" ] || compile_faster
logs=.cache/test
passed=.cache/passed # has a file for each part that has passed, with the commit
commit=$(git rev-parse HEAD)
[ $stage = rest ] || rm -rf "$logs"
mkdir -p "$logs" "$passed"; : >"$work/parts"
wanted=" $* "

finish() {
  local code=$?
  local job; for job in $(jobs -p); do kill -- "-$job"; done 2>/dev/null
  wait
  if compgen -G "$logs/*.json" >/dev/null; then "$work/report" "$logs"/*.json; fi
  local name; for name in $(awk '/FAILED/ { print $1 }' "$work/parts"); do # the report knows only Go's tests
    [ -e "$logs/$name.json" ] || { printf '\n--- FAILED: %s\n' "$name"; tail -n 60 "$logs/$name.log"; }
  done
  printf '\n%-14s %8s %8s  %s\n' part seconds CPU result
  cat "$work/parts"
  printf '%-14s %8d %8s  %s\n' total $SECONDS '' "$([ $code = 0 ] && echo ok || echo FAILED)"
  ! grep -q skipped "$work/parts" || printf '\nSkipped, because no Docker engine answers this user: tiers 1 to 4 and a migration on real servers.\n'
  [ $stage != first ] || echo '`make test-all` adds outages, crashes, the race detector, the browser, the manual and the linters.'
  [ $code = 0 ] || [ $stage = first ] || echo '`make test-again` runs only the parts that have not passed, and what your changes affect.'
  clean_up
}
trap finish EXIT
trap 'exit 130' INT TERM

step() { # NAME COMMAND...: its output is shown when it ends, so that lanes do not mix theirs
  local name=$1 result=ok TIMEFORMAT='%0R %0U %0S' seconds user system; shift
  echo "--- $name begins; see $logs/$name.log"
  { time ("$@" >"$logs/$name.log" 2>&1 </dev/null); } 2>"$work/$name.time" || result=FAILED
  read -r seconds user system <"$work/$name.time"
  printf '%-14s %8d %8d  %s\n' "$name" "$seconds" $((user + system)) $result >>"$work/parts"
  { printf '\n=== %s: %s\n' "$name" $result; cat "$logs/$name.log"; } >"$work/$name.out"
  flock "$work/parts" cat "$work/$name.out"
  [ $result = ok ]
}
wants() {
  case $stage in
    static) [[ $static_parts == *" $1 "* ]] ;;
    first) [[ $first_parts == *" $1 "* ]] ;;
    rest) [[ $static_parts$first_parts != *" $1 "* ]] ;;
    all | again) [[ $wanted == "  " || $wanted == *" $1 "* ]] ;;
  esac
}
skip() { mkdir "$work/$1.taken"; printf '%-14s %8s %8s  %s\n' "$1" - - skipped >>"$work/parts"; }
part() { # NAME COMMAND...: runs in the first lane that reaches it
  wants "$1" && mkdir "$work/$1.taken" 2>/dev/null || return 0
  local since=${SINCE:-}
  [ $stage != again ] || since=$(cat "$passed/$1" 2>/dev/null)
  rm -f "$passed/$1"
  step "$1" if_changed "${@:2}" || return
  [ -n "${SINCE:-}" ] || [ -z "${CI:-}" ] || echo "$commit" >"$passed/$1" # otherwise tests may have been left out
}
if_changed() { # COMMAND...: runs it with $affected, unless nothing has changed after the commit $since
  local affected=all
  [ -z "$since" ] || affected=$(affected_since "$since") || return
  if [ -n "$affected" ]; then "$@"; else echo "nothing has changed"; fi
}
affected_since() ( # COMMIT: is worked out once for all parts
  list=$work/affected-${1//\//-}
  exec 9>"$list.lock" && flock 9
  [ -e "$list" ] || { testcontainers/scripts/affected.sh "$1" >"$list.new" && mv "$list.new" "$list"; } && cat "$list"
)
is_affected() { [ "$affected" = all ] || grep -qxF "$1" <<<"$affected"; }
product() { if is_affected product; then "$@"; else echo "the product is not affected"; fi; }
lane() { set -m; "$@" & set +m; } # a process group of its own, which finish can end
failed() { grep -q FAILED "$work/parts"; }

tests() { # NAME FLAG... PACKAGE...: go test, with a report of what fails
  local name=$1 word words=(); shift
  for word; do [[ $word == likectl/* ]] && ! is_affected "$word" || words+=("$word"); done
  set -- "${words[@]}"
  [[ ${!#} == likectl/* ]] || { echo "no package is affected"; return; }
  # One package runs at a time, while the next is linked.
  go test -json -count=1 -vet=off -timeout 30m -p 2 -exec "flock -o $work/$name.running" "$@" | tee "$logs/$name.json" | "$work/report"
}

# Under the race detector, tests on servers take several times as long. It sees the packages without servers whole, and of the
# others the tests that contend; the nightly shard `shuffle` races more. Fleets run likectl in processes that it would not see.
contending='Concurrent|DoNotDeadlock|ComeAndGo|^Test(Apply|Counts)_|^Test(LedgerSuite|WritersReaders|PromotingAndFolding|Conflicts)'
contending+='|^Test(ALargeItemIsRepaired|ARecountDoesNotSpan|ListsSkipUnlikes|OnlyAWindowWith|AnEarlierHolders|AWindowWithoutEdges|TheFilterFollows|TwoTopicsTake)'
imports=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestImports}} {{.XTestImports}}{{end}}' ./... | sort -r) || exit
pick() { grep -E "$1" <<<"$2"; }
omit() { grep -vxF "$1" <<<"$2"; }
tested=$(cut -d' ' -f1 <<<"$imports")
fleets=$(pick '^likectl/testcontainers/e2e/balancetest$' "$tested")
drills=$(pick '^likectl/testcontainers/e2e/drilltest$' "$tested")
simulated=$(packages_with "${simulations//[$^]/}" | sed 's/^\./likectl/' | grep -xF "$tested")
logged=$(pick '^likectl/tiers/tier[345]$' "$tested")
stores=$(pick '^likectl/(tiers/tier[12]|pkg/store/(postgres|redis|kafka))$' "$tested")
# Commands, file formats and test support have next to no concurrency of their own.
units=$(pick '^likectl/(pkg|tiers|migrate|cmd/internal/service|testcontainers/(support|suites))(/|$)' "$(grep -vE '[[ ]likectl/testcontainers[] ]' <<<"$imports" | cut -d' ' -f1)" |
  grep -vE '/(config|export|deadletter|fleet)$')
migrations=$(omit "$units" "$(pick '^likectl/(migrate/|pkg/jobs/backup$|cmd/internal/service$|testcontainers/e2e/(migrate|recipe)test$)' "$tested")")
commands=$(omit "$(printf '%s\n' $units $migrations)" "$(pick '^likectl/cmd/' "$tested")")
others=$(omit "$(printf '%s\n' $logged $stores $units $migrations $commands $fleets $drills)" "$tested")

# The tests of `make test` that are in the packages of other parts, which skip them.
conformance='^Test(Postgres)?Conformance$' conforming=$(pick '^likectl/tiers/tier[1-4]$' "$tested")
embedded='^Test(EmbeddedConformance|Scripts|AFolderMigratesWhole)$' embedding=$(pick '^likectl/(tiers/tier1|cmd/likectl)$' "$tested")
allocations='_Allocates(Little|Nothing)$' allocating=$(pick '^likectl/pkg/api/(httpapi|versiontoken)$' "$tested")
migration='^TestSQLiteToPostgresAndBack$' migrating=$(pick '^likectl/testcontainers/e2e/migratetest$' "$tested")

# Compiling beside the tests would take their processor time, so they are compiled before they start, by the linter or here.
# A run of some parts compiles what they need as it goes.
ahead() { [ "$wanted${SINCE:-}" != "  " ] || [ $stage = again ] || "$@" >/dev/null; }
compile() { # [PACKAGE...]
  go build -o "$work/report" ./testcontainers/tools/report && make -s build && cp bin/likectl "$LIKECTL_TEST_BIN" || return
  [ $# = 0 ] || ahead go list -export -deps -test "$@"
}
# The race detector needs everything compiled again, so its tests come last.
compile_raced() { ahead flock "$work/raced" go list -export -deps -test "${race[@]}" $logged $stores $units; }
install() { # one after the other: all use apt. The static checks need only the first
  step chromium testcontainers/scripts/browser.sh install && part typescript testcontainers/scripts/browser.sh check || return
  step images testcontainers/images/setup.sh
  step tools testcontainers/scripts/tools.sh
}

# Both lanes work through these lists, so they end together. The long parts come first.
first_suites() {
  part conformance tests conformance -run "$conformance" $conforming
  part embedded tests embedded -run "$embedded" $embedding
  part migration tests migration -run "$migration" $migrating
  part allocations tests allocations -gcflags=likectl/...= -run "$allocations" $allocating # they need inlining, and no race detector
}
suites() {
  part logged tests logged -skip "$simulations|$contending|$conformance" $logged
  part stores tests stores -skip "$simulations|$contending|$conformance|$embedded" $stores
  part commands tests commands -skip "$embedded" $commands
  first_suites
  part others tests others $others
  part browser product testcontainers/scripts/browser.sh test
  part migrations tests migrations -skip "$migration" $migrations
  compile_raced
  part race tests race "${race[@]}" -run "$contending" $logged $stores
  part manual product testcontainers/scripts/readme.sh
  part schemathesis product testcontainers/scripts/schemathesis.sh
}
# A lane for work that needs only the processor, and gets it while the others wait. Linux shares it out by session first,
# so without a session of its own the lane would compete with the servers however nice it was.
nice_lane() { # NICENESS FUNCTION
  local known; known=$(declare -p stage static_parts first_parts work logs passed commit wanted race logged stores units migrations commands others fleets drills simulations simulated allocations; declare -f)
  setsid nice -n "$1" bash -uo pipefail -c "$known; { echo $1 >/proc/self/autogroup; } 2>/dev/null; $2" &
}
spare() {
  compile_raced
  part api testcontainers/e2e/released/api.sh
  part alerts testcontainers/scripts/alerts.sh
  part simulations tests simulations -run "$simulations" $simulated
}
# They have no servers, so two packages run at a time. Some use real time, and must not starve as the spare lane may.
unit_tests() { part units tests units "${race[@]}" -exec env -skip "$simulations|$allocations" $units; }

has_docker() { timeout 20 docker version >/dev/null 2>&1 || { can_install && testcontainers/images/engine.sh; }; }

run_static() {
  step packages system_packages || exit
  lane install
  part modules go mod tidy -diff && part lint env GOGC=200 make -s lint # includes gofmt and go vet, and has a large heap
  wait # an installation that is ended halfway would break the next one
  ! failed || exit
}

run_first() {
  [ -n "${CI:-}" ] || race=() # the detector would compile everything again
  ! can_install || step packages system_packages || exit
  if [ -n "${CI:-}" ] || has_docker; then
    lane step images testcontainers/images/setup.sh postgres:15 redis:7 apache/kafka:4.1.2 cassandra:5.0
  else
    skip conformance
    skip migration
    conforming= migrating=
  fi
  step compile compile $embedding $conforming $migrating
  wait
  ! failed || exit
  store_in_memory
  lane first_suites; local first=$!
  lane first_suites; wait -n $first $!
  lane unit_tests
  wait
}

run_rest() {
  step compile compile || exit
  store_in_memory
  nice_lane 19 spare
  lane suites; local first=$!
  lane suites; wait $first $!
  part drills tests drills $drills # alone: no feed may time out
  lane part fleets tests fleets -parallel 1 -run Tier $fleets
  lane part proxies tests proxies -parallel 1 -skip Tier $fleets # tier 1, which mostly waits
  wait $!
  nice_lane 5 unit_tests
  wait
}

case $stage in
  static | first | rest) run_$stage ;;
  *) run_static; run_rest ;;
esac
[ $# = 0 ] || for name; do grep -q "^$name " "$work/parts" || { echo "there is no part $name" >&2; exit 2; }; done
! failed
