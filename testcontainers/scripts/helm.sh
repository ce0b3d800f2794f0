#!/bin/bash
# Checks the Helm chart for each tier against a real Kubernetes API server that enforces the restricted pod security
# standard, and validates the configurations that the server stores. There is no node, so no pod runs. Needs bin/likectl.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$(dirname "$(testcontainers/scripts/tools.sh kube-apiserver)"):$PWD/bin:$PATH
chart=$PWD/configs/deploy/helm work=$(mktemp -d)
definitions=$PWD/testcontainers/e2e/pods/testdata/operator.yaml everything=$PWD/testcontainers/e2e/pods/testdata/everything.yaml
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
kubectl create -f "$definitions"
kubectl wait --for condition=Established -f "$definitions"

check() { # WORKLOADS TIER [FLAG...]
  local workloads=$1 tier=$2; shift 2
  set -- -f "$chart/examples/tier$tier.yaml" "$@"
  helm lint --strict --quiet "$chart" "$@"
  helm template dry "$chart" "$@" | kubectl create --dry-run=server --validate=strict --warnings-as-errors -f - >accepted
  # The hook would wait for a node. Going through all tiers shows that an upgrade changes no immutable field.
  helm upgrade --install --no-hooks likectl "$chart" "$@" >notes
  if grep WARNING notes; then exit 1; fi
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

has() { # OBJECT JSONPATH VALUE
  local got; got=$(kubectl get "$1" -o jsonpath="{$2}")
  [ "$got" = "$3" ] || { echo "$1 $2: want \"$3\", got \"$got\"" >&2; exit 1; }
}

warns() { # VALUE
  local flags=(likectl "$chart" -f "$chart/examples/tier1.yaml" --set "$1=1") said
  for said in "$(helm template "${flags[@]}")" "$(helm upgrade --no-hooks "${flags[@]}")"; do
    [[ $said = *"WARNING: the value \"$1\""* ]] || { echo "no warning names $1" >&2; exit 1; }
  done
}

pod=.spec.template.spec container='.spec.template.spec.containers[0]'
check 1 1
has sts/likectl-api "$container.env" '' # GOMEMLIMIT would replace the headroom that likectl leaves
has sts/likectl-api "$container.resources.requests.memory" 1Gi
check 1 1 --set api.resources.limits.memory=600M
has sts/likectl-api "$container.resources.requests.memory" 600M
check 1 1 --set api.resources=null
warns replicaCount
warns api.replica
check 1 1 --set migrationTarget.tier=2 --set 'migrationTarget.redis.addrs={redis:6379}'
validate target.yaml 2
check 1 2
check 3 3 --set-json 'extraVolumes=[{"name":"ca","secret":{"secretName":"ca"}}]' \
  --set-json 'extraVolumeMounts=[{"name":"ca","mountPath":"/ca"}]' --set podAnnotations.team=likes,podLabels.shard=1
has sts/likectl-aggregator "$container.livenessProbe.httpGet.port" metrics
check 3 4 --set metrics.enabled=false
has sts/likectl-aggregator "$container.readinessProbe.exec.command[1]" ready
check 3 5 -f "$everything"
has sts/likectl-reconciler "$container.livenessProbe.tcpSocket.port" metrics
has sts/likectl-api "$pod.topologySpreadConstraints[*].topologyKey" topology.kubernetes.io/zone
has cronjob/likectl-backup ".spec.jobTemplate$pod.serviceAccountName" likes
has ingress/likectl '.spec.rules[0].http.paths[0].path' /likes
has podmonitor/likectl .metadata.labels.release prometheus
has prometheusrule/likectl '.spec.groups[-1].name' likectl-regions
check 3 5 --set config.region=eu-west
[[ $(helm get hooks likectl) = *"[regions, join,"* ]]

refused 'needs config.redis.addrs' --set config.tier=2
refused 'want 1 to 5' --set config.tier=6
refused 'name a Postgres' --set config.postgres.dsn= --set envSecret=
refused metrics.port --set metrics.enabled=true,metrics.port=9090
refused ingress.hosts --set ingress.enabled=true
refused backup.claim --set backup.enabled=true
refused backup.retention --set backup.enabled=true,backup.claim=backups,backup.retention=14
refused signingSecret --set signingSecret=
