#!/usr/bin/env bash
# run.sh                    real serializers in Python, Go, Node and Java against the registry of `klamm dev`, and
#                           confluent-kafka-go's own test of a registry
# run.sh quick              only Python's, against one node: the landing check
# run.sh prepare [quick]    only installs and builds them, in COMPAT_HOME
# run.sh lint               their linters and type checkers, also for tests/schemas
# Needs KLAMM_BIN, and Python with pip. Without `quick`, also Go, Node with npm, a JDK and Maven.
set -euo pipefail
[ -z "${KLAMM_BIN:-}" ] || KLAMM_BIN=$(realpath "$KLAMM_BIN")
cd "$(dirname "$0")"
# shellcheck source=/dev/null
. ../java/jars.sh
home=$COMPAT_HOME/schemas
python=$home/venv/bin/python
confluent_go=github.com/confluentinc/confluent-kafka-go/v2@v2.14.1
export GOMODCACHE=$COMPAT_HOME/go/mod GOCACHE=$COMPAT_HOME/go/build GOFLAGS='-buildvcs=false -mod=readonly -modcacherw'

pip_install() { python3 -m pip --python "$python" install -q --disable-pip-version-check --no-compile --only-binary :all: "$@"; }

prepare_python() {
  ! cmp -s requirements.txt "$home/venv/installed" || return 0
  python3 -m venv --without-pip "$home/venv" && pip_install --no-deps -r requirements.txt && cp requirements.txt "$home/venv/installed"
}

prepare_go() {
  go build -C go -o "$home/franz-go" . && go mod download "$confluent_go" &&
    go test -C "$GOMODCACHE/$confluent_go" -vet=off -c -o "$home/confluent-go" ./schemaregistry
}

prepare_node() {
  # Node only finds packages in the folder of the program.
  cp -r node "$home" && cd "$home/node" || return
  cmp -s package-lock.json installed || { npm ci --ignore-scripts --no-audit --no-fund && cp package-lock.json installed; }
}

prepare_java() {
  local folder
  folder=$(jars flink "$CLIENTS_VERSION" flink) && compile -d "$home/classes" -cp "$folder/*" Flink.java
}

prepare() { # prepare [quick]
  locked schemas prepare_python
  [ "${1:-}" != quick ] || return 0
  for language in go node java; do locked schemas "prepare_$language"; done
}

serve() { # serve LIBRARY: libraries.py calls this
  case $1 in
    franz-go) exec "$home/franz-go" ;;
    confluent-js | kafkajs) exec node "$home/node/serializers.mjs" "$1" ;;
    flink) exec java -XX:TieredStopAtLevel=1 -D{file,stdout}.encoding=UTF-8 -cp "$home/classes:$(jars flink "$CLIENTS_VERSION" flink)/*" Flink ;;
  esac
}

lint() {
  (cd ../../.. && shellcheck --external-sources tests/compat/schemas/run.sh tests/schemas/*/run.sh)
  pip_install -r ../../examples/requirements.txt -r requirements-lint.txt
  "$python" -m ruff check --no-cache . ../../schemas
  "$python" -m ruff format --no-cache --diff . ../../schemas
  "$python" -m mypy --strict --implicit-reexport --untyped-calls-exclude confluent_kafka --cache-dir "$home/mypy" ./*.py
  MYPYPATH=../../scale/bench "$python" -m mypy --strict --cache-dir "$home/mypy" ../../schemas/bench
  go vet -C go
  cd "$home/node"
  npx biome ci --indent-style=space --line-width=120 serializers.mjs
  npx tsc --allowJs --checkJs --noEmit --strict --skipLibCheck --module preserve --types node serializers.mjs
}

start_cluster() { # start_cluster NODES
  local key='' value
  work=$(mktemp -d)
  coproc dev { exec "$KLAMM_BIN" dev --nodes "$1" --data "$work/data" --free-ports --quiet --stop-with-stdin; }
  pid=$!
  trap 'finish $?' EXIT
  until [ "$key" = schema.registry.url ]; do
    IFS='=' read -r -t 120 -u "${dev[0]}" key value
    [ "$key" != bootstrap.servers ] || export KLAMM_BOOTSTRAP=$value
  done
  export REGISTRY=$value
}

finish() { # finish STATUS
  [ "$1" -eq 0 ] || tail -n 20 "$work"/data/*.log || true
  kill "$pid" || true
  wait
  rm -rf "$work"
}

cross_read() { timeout 600 "$python" -B cross_read.py "$@"; } # cross_read LIBRARY..

# The test needs a registry without subjects.
test_client() {
  mkdir "$work/kafka" "$work/schemaregistry"
  ln -s "$GOMODCACHE/$confluent_go/schemaregistry/test" "$work/schemaregistry"
  echo "{\"SchemaRegistryURL\": \"$REGISTRY\"}" >"$work/kafka/testconf.json"
  (cd "$work/schemaregistry" && "$home/confluent-go" -test.run '^TestClient$' -test.timeout 300s)
  # Without its file, the test would pass against a mock. It leaves this level in the registry that it has used.
  [[ $("$KLAMM_BIN" schema compatibility) = *NONE* ]]
  "$KLAMM_BIN" schema compatibility --set BACKWARD >/dev/null
  echo "ok confluent-kafka-go's TestClient"
}

case ${1:-} in
  prepare | serve) "$@" ;;
  lint)
    prepare
    lint
    ;;
  quick)
    prepare quick
    start_cluster 1
    cross_read
    ;;
  '')
    prepare
    start_cluster 3
    test_client
    cross_read franz-go confluent-js kafkajs flink
    ;;
  *) echo "usage: $0 [quick | prepare [quick] | lint]" >&2 && exit 2 ;;
esac
