#!/bin/bash
# Installs the pinned tools where they are missing, and prints their paths. They are kept outside the clone, so that a fresh
# clone finds them again; LIKECTL_TOOLS moves them.
#   tools.sh [TOOL...]       default: all that `make test-all` needs
#   tools.sh --path TOOL     only prints where it would be
set -euo pipefail
cd "$(dirname "$0")/../.."
home=${LIKECTL_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/likectl-tools}
declare -A version=([golangci-lint]=2.12.2 [apidiff]=v0.0.0-20261211212107-2c960c75c82f [schemathesis]=4.32.5 [promtool]=debian
  [prometheus]=debian [openapi-python-client]=0.29.1 [pytest]=8.4.2
  [kube-apiserver]=1.34.3 [kubelet]=1.34.3 [containerd]=debian [docker-compose]=5.5.1 [geckodriver]=0.37.1)

python_packages() { # FOLDER PACKAGE...
  python3 -c 'import ensurepip, venv' 2>/dev/null || testcontainers/images/apt.sh python3 python3-venv
  python3 -m venv --clear "$1"
  "$1/bin/pip" install --quiet --disable-pip-version-check "${@:2}"
}
conda_packages() { # FOLDER PACKAGE...
  command -v micromamba >/dev/null || { echo "install micromamba, to get ${*:2} from conda-forge" >&2; exit 1; }
  micromamba create -q -y -p "$1" -c conda-forge "${@:2}"
}
first_package() { # PACKAGE OTHER: the first, if Debian has it
  apt-get update -qq >&2
  if apt-get download --print-uris "$1" >/dev/null 2>&1; then echo "$1"; else echo "$2"; fi
}
debian_files() { # FOLDER PACKAGES FILE...: takes programs out of the packages' /usr
  local work file; work=$(mktemp -d)
  chmod 755 "$work" # for apt's own user
  (cd "$work" && apt-get update -qq && apt-get download -qq $2)
  for file in "$work"/*.deb; do dpkg-deb -x "$file" "$work"; done
  for file in "${@:3}"; do install -D -t "$1/bin" "$work/usr/$file"; done
  rm -rf "$work"
}

fetch() { # TOOL FOLDER
  case $1 in
    golangci-lint) # compiling it takes minutes
      { command -v micromamba >/dev/null && conda_packages "$2" "$1=${version[$1]}"; } ||
        GOBIN=$2/bin go install "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v${version[$1]}" ;;
    apidiff) GOBIN=$2/bin go install "golang.org/x/exp/cmd/apidiff@${version[$1]}" ;;
    schemathesis) python_packages "$2" "$1==${version[$1]}" ;;
    openapi-python-client) python_packages "$2" "$1==${version[$1]}" PyJWT==2.15.1 ;; # the manual signs tokens with PyJWT
    pytest) python_packages "$2" "$1==${version[$1]}" PyJWT==2.15.1 httpx==0.28.1 ;;
    docker-compose | geckodriver) conda_packages "$2" "$1=${version[$1]}" ;;
    promtool | prometheus) # taken out of Debian's package, which would start a server if it were installed
      debian_files "$2" "$(first_package "$1" prometheus)" "bin/$1" ;; # before Debian 13, promtool had no package of its own
    kube-apiserver) # with etcd, kubectl and helm beside it
      conda_packages "$2" kubernetes-{server,client}="${version[$1]}" kubernetes-helm=4.2.0 etcd=3.4.16 ;;
    kubelet) # with kube-proxy, and the backends of the pods
      conda_packages "$2" kubernetes-node="${version[$1]}" postgresql=18.6 redis-server=8.8.0 ;;
    containerd) # installing it could replace Docker's
      debian_files "$2" 'containerd runc containernetworking-plugins' \
        bin/{ctr,containerd-shim-runc-v2} sbin/runc lib/cni/{bridge,host-local,loopback} bin/containerd ;;
  esac
}

if [ "${1:-}" = --path ]; then echo "$home/$2-${version[$2]}/bin/$2"; exit; fi
[ $# -gt 0 ] || set -- $(printf '%s\n' "${!version[@]}" | grep -vxE 'kube-apiserver|kubelet|containerd|docker-compose|geckodriver')
mkdir -p "$home"
exec 9>"$home/lock"
for tool; do
  folder=$home/$tool-${version[$tool]}
  [ -x "$folder/bin/$tool" ] || flock 9
  [ -x "$folder/bin/$tool" ] || fetch "$tool" "$folder" >&2
  echo "$folder/bin/$tool"
done
