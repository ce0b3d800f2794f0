#!/bin/bash
# The first process in cluster.sh's namespaces. It starts Kubernetes, Postgres and Redis, and runs the command.
# When it exits, the kernel ends all the others.
set -euo pipefail
[ $$ = 1 ] || { echo "run cluster.sh instead" >&2; exit 2; }
settings=$(dirname "$0")/testdata images=$(realpath "$1")
node=10.200.0.1 services=10.201.0.0/24
export KUBECONFIG=$HOME/kubeconfig PGHOST=$node PGUSER=likectl

daemon() { "$@" >"/var/log/$1.log" 2>&1 & }
await() {
  local limit=$((SECONDS + 300))
  until "$@" >/var/log/await.log 2>&1; do
    [ $SECONDS -lt $limit ] || { echo "still failing after five minutes: $*" >&2; exit 1; }
    sleep 1
  done
}

private_files() {
  local folder controllers
  for folder in lib log; do
    mkdir "$folder"
    mount --bind "$folder" "/var/$folder"
  done
  mount -t tmpfs none /run
  mount -t tmpfs none /dev/shm
  umount --lazy /sys
  mount -t sysfs none /sys
  mount -t tmpfs none /sys/fs/cgroup
  for controllers in $(cut -d: -f2 /proc/self/cgroup); do
    mount --mkdir -t cgroup -o "${controllers/#name=/none,name=}" none "/sys/fs/cgroup/${controllers#name=}"
  done
  # The kubelet insists on these values, which would apply to the whole machine.
  private_sysctl kernel/panic 10
  private_sysctl kernel/panic_on_oops 1
  private_sysctl vm/overcommit_memory 1
}
private_sysctl() { # NAME VALUE
  echo "$2" >"/run/${1#*/}"
  mount --bind "/run/${1#*/}" "/proc/sys/$1"
}

network() {
  hostname node
  ip link set lo up
  # Without a fixed address, a bridge takes that of one of its pods.
  ip link add pods address 02:6c:69:6b:65:01 type bridge
  ip address add $node/24 dev pods
  ip link set pods up
  ip route add $services dev pods
  ln -s "$(dirname "$(command -v host-local)")" /run/cni-plugins
  install -D -t /run/cni-config "$settings/network.conflist"
}

# Postgres refuses to run as root.
unprivileged() { unshare --map-user 1000 --map-group 1000 "$@"; }
backends() {
  unprivileged initdb --no-sync --encoding UTF8 --username likectl --auth trust postgres
  echo "host all all samenet trust" >>postgres/pg_hba.conf
  unprivileged pg_ctl start -D postgres -l /var/log/postgres.log -o "-h $node -k /run"
  daemon redis-server --bind $node --protected-mode no --save '' --maxmemory 64mb --maxmemory-policy allkeys-lru
}

kubernetes() {
  local token=$SRANDOM$SRANDOM
  echo "$token,admin,admin,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048
  cat >"$KUBECONFIG" <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://$node:6443", certificate-authority: certs/apiserver.crt}}]
users: [{name: test, user: {token: "$token"}}]
END
  daemon containerd --config "$settings/containerd.toml"
  daemon etcd --data-dir /run/etcd
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --advertise-address $node \
    --service-cluster-ip-range $services --token-auth-file tokens.csv --service-account-issuer test \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP
  await kubectl get --raw /readyz
  daemon kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
  daemon kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --flex-volume-plugin-dir /var/lib/volume-plugins
  daemon kubelet --kubeconfig "$KUBECONFIG" --node-ip $node --config "$settings/kubelet.yaml"
  # The zeros leave the machine's settings alone.
  daemon kube-proxy --kubeconfig "$KUBECONFIG" --conntrack-max-per-core 0 --oom-score-adj 0
  await kubectl wait node/node --for condition=Ready
  await kubectl get serviceaccount default
}

load_image() ( # FOLDER/NAME:TAG. Like the Dockerfile's, the image has no shell.
  tag=${1##*/}
  cd "$(mktemp -d -p "$HOME")"
  install -D "$1" "files/${tag%:*}"
  ldd "$1" | grep -oE '/\S+' | xargs cp --parents --dereference -t files
  tar -cf layer -C files .
  read -r digest _ < <(sha256sum layer)
  printf '{"os": "linux", "architecture": "%s", "config": %s, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
    "$(dpkg --print-architecture)" '{"Entrypoint": ["/'"${tag%:*}"'"], "Env": ["LIKECTL_DATA=/data"]}' "$digest" >config
  printf '[{"RepoTags": ["%s"], "Config": "config", "Layers": ["layer"]}]' "$tag" >manifest.json
  tar -c manifest.json config layer | ctr --namespace k8s.io images import -
)

{
  pushd "$HOME"
  private_files
  network
  backends
  kubernetes
  printf '#include <unistd.h>\nint main(void) { return pause(); }' | gcc -x c -o pause:test -
  for program in "$HOME/pause:test" "$images"/*:*; do load_image "$program"; done
  popd
} >/dev/null
"${@:2}"
