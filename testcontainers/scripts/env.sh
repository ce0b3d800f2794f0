# Sourced by test.sh and nightly.sh: the environment of a run, and how it calls `go test`.
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export PATH=$PATH:/usr/sbin:/sbin
# Without -trimpath every clone would compile the project anew.
GOFLAGS="$(go env GOFLAGS) -trimpath '-ldflags=-s -w'"; export GOFLAGS
# Each importer compiles thousands of generic methods again, which takes half as long without inlining and DWARF.
without_inlining='-gcflags=likectl/...=-l -dwarf=false -c=1'
compile_faster() { GOFLAGS+=" '$without_inlining'"; }
unset KUBERNETES_SERVICE_HOST # likectl gives other advice in a pod, such as a CI runner
# Beside the variables of a database or a hosting platform, likectl makes no SQLite store.
unset PORT REDIS_URL $(env | grep -E '^(DSN|CONNECTION_STRING|(DATABASE|DB|PG|POSTGRES)\w*)=|^\w+=.*postgres(ql)?://' | cut -d= -f1 | grep -v ^LIKECTL_TEST_)
export GORACE=atexit_sleep_ms=0
work=$(mktemp -d) memory=
export LIKECTL_TEST_POOL=$work/servers LIKECTL_TEST_BIN=$work/bin
mkdir "$LIKECTL_TEST_POOL" "$LIKECTL_TEST_BIN"

clean_up() { # the servers that the packages have shared, and those of a package that crashed
  docker ps -aq --filter "label=likectl.pool=$LIKECTL_TEST_POOL" 2>/dev/null | xargs -r docker rm -fv >/dev/null
  if [ -n "$memory" ] && ! rm -rf "$memory" 2>/dev/null; then # the servers' files belong to their images' users
    docker run --rm --network none -v "$memory:/files" "$(testcontainers/images/substitute.sh <<<redis:7)" find /files -mindepth 1 -delete
  fi
  rm -rf "$work" ${memory:+"$memory"}
}

# Keeps the files of tests and servers in memory, if 8 GB of it are free. They survive kill -9 there as they do in the
# page cache. Tests that need a flush to take time use StartPostgres or FolderOnDisk.
store_in_memory() {
  [ -z "${ON_DISK:-}" ] || return 0
  local free; free=$({ df -k --output=avail /dev/shm; grep MemAvailable /proc/meminfo; } | grep -oE '[0-9]+' | sort -n | head -1)
  [ "${free:-0}" -ge 8000000 ] && ! grep -q ' /dev/shm .*noexec' /proc/mounts && memory=$(mktemp -d /dev/shm/XXXX) || return 0
  chmod 1777 "$memory"
  export TMPDIR=$memory LIKECTL_TEST_MEMORY=$memory
}

can_install() { [ $EUID = 0 ] && command -v apt-get >/dev/null; }

# The race detector needs a C compiler, durability is shown by a trace of system calls, the manual uses curl,
# the released API is packed with xz.
system_packages() {
  local missing=()
  command -v gcc >/dev/null || missing+=(gcc libc6-dev)
  command -v strace >/dev/null || missing+=(strace)
  command -v sqlite3 >/dev/null || missing+=(sqlite3)
  command -v jq >/dev/null || missing+=(jq)
  command -v xz >/dev/null || missing+=(xz-utils)
  command -v curl >/dev/null || missing+=(curl ca-certificates)
  [ ${#missing[@]} = 0 ] || testcontainers/images/apt.sh "${missing[@]}"
}

# SQLite's translated C is left out: its memory is not Go's, so the detector sees nothing there and makes it ten times slower.
race=(-race "$without_inlining" -gcflags=modernc.org/{sqlite/lib,libc,memory}='-race=false -d=checkptr=0')

# Simulations run in virtual time, and take six times as long under the race detector.
simulations='^(TestSimulation|TestEveryRuleIsNeeded|TestSplitSimulation|TestSplitRulesAreNeeded)$'
packages_with() { # PATTERN: the packages that have a test function of that name
  grep -rlE --include='*_test.go' "^func $1\(" cmd tiers migrate pkg benchmarks testcontainers |
    xargs -r dirname | sort -u | sed 's|^|./|'
}
