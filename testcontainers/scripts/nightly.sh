#!/bin/bash
# The long and random runs, in shards of at most 30 minutes each; `make nightly` calls it.
#   nightly.sh [SHARD...]    default: all. Several shards run two at a time, and keep their logs in .cache/nightly
#   nightly.sh --list
# To add a shard, add a function shard_NAME. A test that only runs here calls longtest.Only(t, "NAME").
# A shard that this machine cannot run says why, and exits with 77.
set -uo pipefail
source "$(dirname "$0")/env.sh"
compile_faster
trap clean_up EXIT

# One package and one test at a time: these load the machine, and some measure it.
long() { LIKECTL_TEST_LONG=1 go test -count=1 -vet=off -timeout 30m -p 1 -parallel 1 -v "$@"; }
# Only the files whose tests differ at night, in size or seed: the others would repeat `make test-all`.
differing='longtest\.|rapid\.|storetest\.Run|tiertest\.(Run|Seed|HTTP|Metamorphic|Concurrent|Outages|Storm)'
long_files() { # PATTERN-TO-SKIP PACKAGE...
  local folder names code=0
  for folder in $(go list -f '{{.Dir}}' "${@:2}"); do
    names=$(grep -lsE "$differing" "$folder"/*_test.go | xargs -r grep -hoP '^func \KTest\w+' | paste -sd'|')
    [ -z "$names" ] || long -skip "$1" -run "^($names)\$" "$folder" || code=1
  done
  return $code
}
growth='WorkIsDivided|BatchesShrink|NeitherAStart|SlotsMove|TwoTopics' interrupted='^TestKilled' backfills='InstancesShare|SlowBackfill'
cassandra='ThreeSecuredNodes|^TestRecovery|CountsHeal|Tombstones' crashes='^TestCrash|CountsOnceOnRealServers'
shuffled() { go test -short -count=1 -vet=off -timeout 30m -p 2 -shuffle=on "${race[@]}" -skip "$simulations" "$@"; }
# Races between instances, regions and background jobs show when four copies of a test compete for the processor.
contend() { # PACKAGE PATTERN COUNT; the variables TESTS and ROUNDS replace the last two
  go test -c -vet=off -ldflags='-s -w' -o "$work/contending" "$1" && (cd "$1" && seq 4 |
    xargs -P 4 -I{} "$work/contending" -test.timeout 30m -test.run "${TESTS:-$2}" -test.count "${ROUNDS:-$3}")
}

shard_contention() { contend ./cmd/internal/server 'Features|Region|Eras|Merge' 5; }
shard_crashes() { LIKECTL_KILLS=200 long -run "$crashes" ./testcontainers/suites/tiertest ./testcontainers/e2e/conformancetest; }
shard_outages1() { long -skip '^TestTier|^TestRecovery' ./testcontainers/e2e/balancetest; }
shard_outages2() { long -run '^TestTier2' -skip UnderOverload ./testcontainers/e2e/balancetest; }
shard_outages3() { long -run '^TestTier3' -skip UnderOverload ./testcontainers/e2e/balancetest; }
shard_outages4() { long -run '^TestTier4' ./testcontainers/e2e/balancetest; }
shard_drill() { long -run '^TestDrill' ./testcontainers/e2e/drilltest; }
shard_nodes() { long -run '^TestNodes' ./testcontainers/e2e/drilltest; }
shard_bursts() { long -run '^TestBursts' ./testcontainers/e2e/drilltest; }
shard_events() { long -run '^TestEvent' -skip LongSnapshot ./testcontainers/e2e/drilltest; }
shard_snapshot() { long -run '^TestEventALongSnapshot$' ./testcontainers/e2e/drilltest; }
shard_scans() { long -run '^TestOldStore' -skip 'Jobs|Copies' ./testcontainers/e2e/drilltest; }
shard_copies() { long -run '^TestOldStoreCopies$' ./testcontainers/e2e/drilltest; }
shard_jobs1() { long -run '^TestOldStoreJobs$/tier1' ./testcontainers/e2e/drilltest; }
shard_jobs2() { long -run '^TestOldStoreJobs$/tier2' ./testcontainers/e2e/drilltest; }
shard_simulations() { LIKECTL_RUNS=150 long -run '^Test(Split)?Simulation$' $(packages_with TestSimulation); }
shard_suites() { LIKECTL_OPS=20000 long -run 'Metamorphic|Concurrent|Remote|FirstLikes' ./tiers/tier1; }
shard_tiers() { long_files "$simulations|$growth|$cassandra" $(go list ./tiers/... | grep -v '/tier[15]$'); }
shard_cassandra() { long -run "$cassandra" ./tiers/tier4 ./testcontainers/e2e/balancetest; }
shard_regions() { long_files 'Flink|Datacenters|Failover|Growing' ./tiers/tier5 ./migrate/regionsync; }
shard_datacenters() { long -run Datacenters ./tiers/tier5; }
shard_failover() { long -run Failover ./tiers/tier5; }
shard_growing() { long -run Growing ./tiers/tier5; }
shard_flink() { testcontainers/images/setup.sh likectl/flink:2.2 && long -run Flink ./tiers/tier5; }
# The backends, and the code that starts their servers. The shard `commands` has the rest of pkg.
backends() { go list ./pkg/store/... | grep -vE '/(datadir|fold|logrecord|slots)$'; }
shard_stores() { long_files '' $(backends) ./testcontainers/{,images,support/fleet,suites/storetest,e2e/{pods,released}}; }
on_versions() { # POSTGRES REDIS
  local -x LIKECTL_TEST_POSTGRES=$1 LIKECTL_TEST_REDIS=$2 LIKECTL_TEST_POOL= RAPID_CHECKS=40 # a pool would mix the versions
  testcontainers/images/setup.sh "$@" || return
  local code=0 run=(go test -count=1 -vet=off -timeout 30m)
  "${run[@]}" ./pkg/store/{postgres,redis} || code=1
  "${run[@]}" -run '^Test(Postgres)?Conformance$' ./tiers/tier{1,2} || code=1
  return $code
}
shard_versions() {
  local code=0
  store_in_memory
  on_versions postgres:14 redis:8 || code=1
  on_versions postgres:18 valkey/valkey:9 || code=1
  return $code
}
shard_browsers() { make -s build && testcontainers/scripts/browser.sh install-all && LIKECTL_TEST_LONG=1 testcontainers/scripts/browser.sh test engines provider released; }
shard_ids() { long -run TestTextIDsConform ./cmd/internal/server; }
shard_walk() { long -parallel 3 -run '^TestWalk' ./cmd/likectl; }
shard_commands() {
  long_files "TestTextIDsConform|^TestWalk|$crashes" ./cmd/... ./testcontainers/{e2e/conformancetest,support/{bubbletest,memory}} \
    $(go list ./pkg/... | grep -vxF "$(backends)" | grep -v /jobs/backup)
}
shard_growth() { long -run "$growth" ./tiers/tier{3,4}; }
shard_migrate() { long -skip "$simulations|$interrupted|$backfills" ./pkg/jobs/backup ./testcontainers/e2e/migratetest; }
shard_backfills() { long -run "$backfills" ./migrate ./testcontainers/e2e/migratetest; }
shard_interrupted() { long -run "$interrupted" ./testcontainers/e2e/migratetest; }
shard_million() {
  LIKECTL_TEST_EVENTS=1000000 long -run TestImportEqualsRecount ./benchmarks/tools/recount &&
    LIKECTL_TEST_ERASE=1000000 long -run TestEraseAUser ./tiers/tier1
}
shard_timing() { long -run 'Overload|DoesNotSlow|DoNotSlow|Unseen|PlantedDelay' ./tiers/tier1 ./testcontainers/suites/tiertest ./testcontainers/e2e/balancetest; }
shard_benchmarks() { long_files 256MiB ./benchmarks/...; }
shard_memory() { long -run 256MiB ./benchmarks/tiers; }
shard_shuffle() {
  shuffled ./{cmd,docs,migrate,pkg,tiers}/... ./testcontainers/{support/{bubbletest,memory},suites/storetest,e2e/{app,conformance,hosting,migrate,recipe}test}
}
shard_fuzz() { make -s fuzz FUZZ_INPUTS=50000 FUZZ_SECONDS=15; }
shard_install() { testcontainers/scripts/install.sh; }
shard_compose() { testcontainers/scripts/compose.sh; }
shard_climb() { testcontainers/scripts/climb.sh; }
shard_clients() { make -s build && testcontainers/scripts/browser.sh install && LIKECTL_TEST_LONG=1 testcontainers/scripts/browser.sh test clients frameworks inprocess nextjs runtimes swaps; }
shard_apps() { testcontainers/scripts/compose.sh build && long ./testcontainers/e2e/apptest; }
shard_helm() { make -s build && testcontainers/scripts/helm.sh; }
shard_pods() { testcontainers/e2e/pods/run.sh; }
shard_api() { make -s build && LIKECTL_TEST_LONG=1 testcontainers/scripts/schemathesis.sh; }

shards=$(compgen -A function shard_ | sed 's/^shard_//')
if [ "${1:-}" = --list ]; then echo "$shards"; exit; fi
[ $# -gt 0 ] || set -- $shards
for name; do
  grep -qxF -- "$name" <<<"$shards" || { echo "there is no shard $name; there are:" $shards >&2; exit 2; }
done
system_packages && testcontainers/images/setup.sh || exit
export LIKECTL_SEED=${LIKECTL_SEED:-$SRANDOM} RAPID_CHECKS=${RAPID_CHECKS:-200}
row() { printf '%-14s %8s  %s\n' "$@"; }
if [ $# = 1 ]; then
  echo "=== $1, LIKECTL_SEED=$LIKECTL_SEED"
  SECONDS=0
  "shard_$1"
  case $? in 0) result=ok ;; 77) result=skipped ;; *) result=FAILED ;; esac
  echo; row shard seconds result; row "$1" $SECONDS $result
  [ $result != FAILED ]; exit
fi

# These judge response times or availability, or use every core, so they get the machine to themselves.
alone='timing|outages.|drill|nodes|bursts|events|snapshot|scans|copies|jobs.|climb|pods|growing|failover|million|memory|fuzz|flink'
# Each shard is a run of its own, so that its servers end with it.
run_shard() {
  local result=ok log=.cache/nightly/$1.log
  testcontainers/scripts/nightly.sh "$1" >"$log" 2>&1 || result="FAILED, see $log"
  [[ $(tail -n 1 "$log") != *skipped ]] || result="skipped, see $log"
  row "$1" $SECONDS "$result"
  [[ $result != FAILED* ]]
}
run_shards() { xargs -r -n 1 -P "$1" bash -c "$(declare -f row run_shard)"'; run_shard "$0"'; } # LANES; reads the names
mkdir -p .cache/nightly
echo "LIKECTL_SEED=$LIKECTL_SEED; the logs are in .cache/nightly"; row shard seconds result
names=$(printf '%s\n' "$@") result=ok
run_shards 1 < <(grep -xE "$alone" <<<"$names") || result=FAILED
run_shards 2 < <(grep -vxE "$alone" <<<"$names") || result=FAILED
row total $SECONDS $result
[ $result = ok ]
