#!/bin/bash
# Checks the Helm chart for each tier against a real Kubernetes API server that enforces the restricted pod security
# standard, and validates the configurations that the server stores. There is no node, so no pod runs. Needs bin/likectl.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH=$(dirname "$(testcontainers/tools.sh kube-apiserver)"):$PWD/bin:$PATH
chart=$PWD/configs/deploy/helm work=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
export KUBECONFIG=$work/kubeconfig HOME=$work

etcd --listen-client-urls http://127.0.0.1:23790 --advertise-client-urls http://127.0.0.1:23790 \
  --listen-peer-urls http://127.0.0.1:23800 >etcd.log 2>&1 &
token=$SRANDOM$SRANDOM
echo "$token,admin,admin,system:masters" >tokens.csv
openssl genrsa -out accounts.key 2048
kube-apiserver --etcd-servers http://127.0.0.1:23790 --bind-address 127.0.0.1 --secure-port 26443 --cert-dir certs \
  --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/24 \
  --token-auth-file tokens.csv --service-account-issuer test --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key >api.log 2>&1 &
{
  kubectl config set-cluster test --server https://127.0.0.1:26443 --certificate-authority certs/apiserver.crt
  kubectl config set-credentials test --token "$token"
  kubectl config set-context test --cluster test --user test --namespace likes
  kubectl config use-context test
} >/dev/null
until kubectl get --raw /readyz >/dev/null 2>&1; do
  [ $SECONDS -lt 300 ] && kill -0 $! || { tail etcd.log api.log; exit 1; }
  sleep 1
done
kubectl create namespace likes
kubectl label namespace likes pod-security.kubernetes.io/{enforce,warn}=restricted

check() { # WORKLOADS TIER [FLAG...]
  local workloads=$1 tier=$2; shift 2
  set -- -f "$chart/examples/tier$tier.yaml" "$@"
  helm lint --strict --quiet "$chart" "$@"
  helm template dry "$chart" "$@" | kubectl create --dry-run=server --validate=strict --warnings-as-errors -f - >accepted
  # The hook would wait for a node. Going through all tiers shows that an upgrade changes no immutable field.
  helm upgrade --install --no-hooks likectl "$chart" "$@" >/dev/null
  grep -q job.batch/dry-likectl-schema accepted
  [ "$(kubectl get statefulsets,poddisruptionbudgets -o name | wc -l)" = $((2 * workloads)) ]
  validate likectl.yaml "$tier"
  echo "ok   tier $tier ${*:3}: $(wc -l <accepted) objects"
}

validate() { # KEY TIER
  kubectl get secret likectl-config -o go-template="{{index .data \"$1\" | base64decode}}" >"$1"
  grep -qx "tier: $2" "$1"
  likectl config validate -c "$1"
}

refused() { # MESSAGE FLAG...
  local said
  if said=$(helm template likectl "$chart" -f "$chart/examples/tier1.yaml" "${@:2}" 2>&1) || [[ $said != *"$1"* ]]; then
    echo "${*:2}: want an error with \"$1\", got: $said" >&2; exit 1
  fi
}

check 1 1
check 1 1 --set migrationTarget.tier=2 --set 'migrationTarget.redis.addrs={redis:6379}'
validate target.yaml 2
check 1 2
check 3 3 --set-json 'extraVolumes=[{"name":"ca","secret":{"secretName":"ca"}}]' \
  --set-json 'extraVolumeMounts=[{"name":"ca","mountPath":"/ca"}]' --set podAnnotations.team=likes
check 3 4
check 3 5
check 3 5 --set config.region=eu-west
[[ $(helm get hooks likectl) = *"[regions, join,"* ]]

refused 'needs config.redis.addrs' --set config.tier=2
refused 'want 1 to 5' --set config.tier=6
refused 'name a Postgres' --set config.postgres.dsn= --set envSecret=
refused signingSecret --set signingSecret=
