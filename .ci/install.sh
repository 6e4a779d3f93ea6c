# shellcheck shell=bash
# Sourced by run. Installs the programs that the checks need, unless they are there.

: "${logs:?}"
tools=${COMPAT_HOME:-$HOME/.cache/klamm-compat}

apt_install() {
  [ -f "$logs/updated" ] || apt-get update -qq
  touch "$logs/updated"
  apt-get install -y -qq --no-install-recommends "$@" >/dev/null
}

# install COMMAND PACKAGE..: installs the packages if the command is missing.
install() {
  local command=$1
  shift
  # An interrupted run can leave an installation unfinished. The command may then exist, but apt refuses to work.
  if [ -n "$(dpkg --audit)$(ls /var/lib/dpkg/updates)" ]; then
    dpkg --configure --pending >/dev/null || apt_install --fix-broken
  fi
  command -v "$command" >/dev/null || apt_install "$@"
}

# from_conda FOLDER PACKAGE: puts a program that Debian lacks first in PATH. Needs micromamba.
from_conda() {
  [ -d "$tools/$1/bin" ] || micromamba create -q -y -p "$tools/$1" -c conda-forge "$2"
  PATH=$tools/$1/bin:$PATH
}

install_compiler() {
  install cc gcc g++
  install make make
}

install_linters() {
  install shellcheck shellcheck
  install go golang-go
  PATH=$PATH:$tools/bin
  is_at_least 1.7.12 actionlint -version || GOBIN=$tools/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
}

install_cargo_deny() { from_conda cargo-deny cargo-deny=0.19.0; }

# For docs/site.
install_site_tools() {
  from_conda mdbook mdbook=0.5.2
  from_conda lychee lychee=0.23.0
}

# The programs that cause faults of disks, clocks and networks.
install_faults() {
  install strace strace
  install mkfs.ext4 e2fsprogs
  install xfs_io xfsprogs
  install faketime faketime
  install ip iproute2
  install iptables iptables
}

# is_at_least VERSION COMMAND..: succeeds if the first number that the command prints is that version or a later one.
is_at_least() {
  local found
  found=$("${@:2}" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+') || return
  printf '%s\n' "$1" "${found%%$'\n'*}" | sort --version-sort --check=quiet
}

install_java() {
  is_at_least 25 javac --version || from_conda java-25 openjdk=25
  command -v mvn >/dev/null || from_conda maven maven
}

# .python-version stays at 3.14 until lz4, which kafka-python needs, has a build for 3.15.
install_python() { is_at_least "$(<.python-version)" python3 --version || from_conda python "python=$(<.python-version)"; }

# For tests/overload: pinned versions of librdkafka, ruff and mypy.
install_python_tools() {
  install_python
  bash tests/overload/run.sh prepare
}

install_clients() {
  install kcat kcat
  install curl curl
  install openssl openssl
  install go golang-go
  install_python
  install_java
}

# For the cluster tests. The packages create no realm, so their services don't run.
install_kdc() { install /usr/sbin/kadmin.local krb5-kdc krb5-admin-server; }

# For tests/kerberos.
install_kerberos_clients() {
  install_kdc
  install faketime faketime
  /usr/bin/python3 -c 'import gssapi' 2>/dev/null || install no-gssapi python3-gssapi
  compgen -G '/usr/lib/*/sasl2/libgssapiv2.so' >/dev/null || install no-gssapi libsasl2-modules-gssapi-mit
}

install_node() { is_at_least 26 node --version || from_conda node-26 nodejs=26; }

install_node_clients() {
  install_node
  # npm compiles kafka-javascript if it can't download the binary.
  [ -f /usr/include/openssl/ssl.h ] || install no-openssl-headers libssl-dev
}

# Debian's nginx is only unpacked, because installing it would start its service.
install_nginx() {
  PATH=$PATH:$tools/nginx/usr/sbin
  if ! nginx -v 2>/dev/null; then
    mkdir -p "$tools/nginx"
    (cd "$logs" && apt-get update -qq && apt-get -qq download nginx && dpkg-deb -x nginx_*.deb "$tools/nginx")
  fi
}

# For tests/packages/registries.sh. The registry is only unpacked, too.
install_registry_tools() {
  install curl curl
  install zip zip
  install gpg-agent gpg gpg-agent
  PATH=$PATH:$tools/registry/usr/bin
  if ! command -v docker-registry >/dev/null; then
    mkdir -p "$tools/registry"
    (cd "$logs" && apt-get update -qq && apt-get -qq download docker-registry && dpkg-deb -x docker-registry_*.deb "$tools/registry")
  fi
}

# For tests/console.
install_browser() {
  install chromium chromium fonts-dejavu-core
  install_node
  bash tests/console/run.sh prepare
}

# For tests/bucket.
install_s3_server() {
  install curl curl
  install_python
  # An interrupted installation leaves a folder that micromamba refuses.
  "$tools/seaweedfs/bin/weed" version >/dev/null 2>&1 || rm -rf "$tools/seaweedfs"
  from_conda seaweedfs seaweedfs=4.18
}

# A second S3 server, and the emulator of Azure.
install_other_stores() {
  install openssl openssl
  from_conda minio minio-server=2025.01.20
  install_node
  [ -x "$tools/azurite/node_modules/.bin/azurite-blob" ] ||
    npm install --ignore-scripts --no-audit --no-fund --prefix "$tools/azurite" azurite@3.37.0
}

# For tests/ports.
install_cross_compilers() {
  install_compiler
  install_python
  install jq jq
  install aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  install mold mold
  rustup target add aarch64-unknown-linux-gnu aarch64-apple-darwin
  [ -x "$tools/zig/bin/pip" ] || python3 -m venv "$tools/zig"
  "$tools/zig/bin/pip" install --quiet cargo-zigbuild==0.25.1 ziglang==0.17.1
  PATH=$tools/zig/bin:$PATH
}

# Prometheus is only unpacked, because installing it would start its service.
install_promtool() {
  PATH=$PATH:$tools/prometheus/usr/bin
  if ! promtool --version >/dev/null 2>&1; then
    mkdir -p "$tools/prometheus"
    (cd "$logs" && apt-get update -qq && apt-get -qq download prometheus && dpkg-deb -x prometheus_*.deb "$tools/prometheus")
  fi
}

# For tests/kubernetes.
install_kubernetes() {
  install ip iproute2
  install openssl openssl
  install shellcheck shellcheck
  install_python
  export KUBE_TOOLS=$tools/kubernetes
  [ -d "$KUBE_TOOLS/conda/bin" ] || micromamba create -q -y -p "$KUBE_TOOLS/conda" -c conda-forge \
    kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 cni-plugins=1.3.0 coredns=1.8.4 runc=1.4.1
  # Only unpacked, because an installation would start a service.
  if [ ! -x "$KUBE_TOOLS/debian/usr/bin/etcd" ]; then
    (cd "$logs" && apt-get update -qq && apt-get -qq download etcd-server && dpkg-deb -x etcd-server_*.deb "$KUBE_TOOLS/debian")
  fi
  [ -x "$KUBE_TOOLS/venv/bin/pip" ] || python3 -m venv "$KUBE_TOOLS/venv"
  "$KUBE_TOOLS/venv/bin/pip" install --quiet -r examples/requirements.txt -r tests/examples/requirements.txt
}

start_docker() {
  install kcat kcat
  install dockerd docker.io iptables
  docker compose version >/dev/null 2>&1 || install docker-compose docker-compose
  install debootstrap debootstrap
  if ! docker info >/dev/null 2>&1; then
    setsid dockerd >/var/log/dockerd.log 2>&1 </dev/null &
    echo $! >"$logs/dockerd.pid"
    for _ in $(seq 120); do docker info >/dev/null 2>&1 && break; sleep 0.5; done
  fi
  bash deploy/docker/import-base-images.sh
}

# Debian has Compose 1.29. This gives the section a Docker configuration of its own, with v2 as a plugin.
use_compose_v2() {
  from_conda compose docker-compose=2.40.1
  export DOCKER_CONFIG=$logs/docker
  mkdir -p "$DOCKER_CONFIG/cli-plugins"
  ln -sf "$tools/compose/bin/docker-compose" "$DOCKER_CONFIG/cli-plugins"
  docker compose version
}

# Stops dockerd only if this script started it.
stop_docker() { [ ! -f "$logs/dockerd.pid" ] || kill "$(cat "$logs/dockerd.pid")" 2>/dev/null || true; }
