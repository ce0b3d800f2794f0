#!/bin/bash
# Runs a command beside a one-node Kubernetes, which ends when the command does. Both live in namespaces of their own,
# whose network has no route out.
#   cluster.sh IMAGES COMMAND...    each program IMAGES/NAME:TAG becomes an image
#   cluster.sh --check              fails, and says why, if this machine cannot run pods
set -euo pipefail
here=$(dirname "$(realpath "$0")")
isolate=(unshare --net --mount --uts --ipc --cgroup --pid --mount-proc --kill-child)

cannot() { echo "this machine cannot run pods: $1" >&2; exit 1; }
check() {
  [ "$(id -u)" = 0 ] || cannot "the kubelet needs root"
  [ -w /sys/fs/cgroup/memory/cgroup.procs ] || cannot "the test's node needs writable cgroups of version 1"
  grep -qw overlay /proc/filesystems || cannot "the kernel lacks overlayfs"
  command -v ip >/dev/null && command -v iptables >/dev/null || cannot "install iproute2 and iptables"
  "${isolate[@]}" ip link add type veth || cannot "it may not create namespaces and network devices"
  unshare --user true || cannot "it may not create a user namespace"
}

clean_up() {
  local code=$? group
  [ $code = 0 ] || tail -n 5 "$state"/log/*.log | cut -c-300 >&2 || true
  kill -9 $(jobs -p) 2>/dev/null || true
  for group in "${groups[@]}"; do # busy until its last process has ended
    timeout 60 sh -c 'until find "$0" -depth -type d -delete 2>/dev/null; do sleep 1; done' "$group" || echo "$group remains" >&2
  done
  rm -rf "$state"
}

check
[ "$1" != --check ] || exit 0
tools=$("$here/../../scripts/tools.sh" kube-apiserver kubelet containerd prometheus)
for tool in $tools; do PATH=${tool%/*}:$PATH; done
state=$(mktemp -d) groups=()
trap clean_up EXIT

# The kubelet takes these cgroups for the machine's. They are children of ours, so our limits hold for the pods too.
for entry in $(grep -v '^0:' /proc/self/cgroup); do
  IFS=: read -r _ controllers path <<<"$entry"
  parent=/sys/fs/cgroup/${controllers#name=}$path
  group=$parent/likectl-pods-$$
  mkdir "$group"
  groups+=("$group")
  [ "$controllers" != cpuset ] || cp "$parent"/cpuset.{cpus,mems} "$group"
done
(
  for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
  exec env -i PATH="$PATH" HOME="$state" "${isolate[@]}" "$here/node.sh" "$@"
) &
wait $!
