#!/usr/bin/env bash
# Runs all examples against `klamm dev` and a new PostgreSQL server, and lints the Python ones.
# Needs KLAMM_BIN.
set -euo pipefail
cd "$(dirname "$0")/../.."
venv=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/venv-examples
work=$(mktemp -d) database=$(mktemp -d)
passed=0 failed=0

# postgres PROGRAM ARGUMENT..: PostgreSQL refuses to run as root, and Debian keeps its programs outside PATH.
postgres() (
  cd "$database"
  for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done
  if [ "$EUID" -eq 0 ]; then chown postgres . && runuser -u postgres -- "$@"; else "$@"; fi
)

finish() {
  [ ! -f "$database/data/postmaster.pid" ] || postgres pg_ctl -s -D data -m immediate stop || true
  [ -z "${dev_PID:-}" ] || kill "$dev_PID" || true
  wait
  rm -rf "$work" "$database"
}
trap finish EXIT

check() { # check NAME COMMAND..
  local start=$SECONDS
  echo "-- $1"
  if timeout 180 "${@:2}" </dev/null; then
    passed=$((passed + 1))
    echo "ok $1 ($((SECONDS - start)) s)"
  else
    failed=$((failed + 1))
    echo "FAIL $1"
  fi
}

# The overrides only shorten waits.
coproc dev {
  exec "$KLAMM_BIN" dev --data "$work/data" --free-ports --quiet --stop-with-stdin \
    --override log.cleaner.backoff.ms=200 --override group.initial.rebalance.delay.ms=0
}
key=
until [ "$key" = bootstrap.servers ]; do IFS='=' read -r -t 120 -u "${dev[0]}" key KLAMM_BOOTSTRAP; done
until [ "$key" = schema.registry.url ]; do IFS='=' read -r -t 120 -u "${dev[0]}" key SCHEMA_REGISTRY_URL; done
export KLAMM_BOOTSTRAP SCHEMA_REGISTRY_URL

# The server listens only on a socket in its private folder.
postgres initdb -D data -U examples --auth=trust --no-sync --no-locale -E UTF8 >/dev/null
postgres pg_ctl -s -D data -l log -o "-c listen_addresses= -k $database" start

check 'idempotent consumer, SQLite' examples/run idempotent_consumer
check 'idempotent consumer, PostgreSQL' examples/run idempotent_consumer --postgres "postgresql://examples@/postgres?host=$database"
check 'event sourcing' examples/run event_sourcing
# `cargo run` for one package would compile the libraries again, with fewer features.
cargo build --quiet --locked --config .cargo/tests.toml --profile test --workspace --bin log-collection
check 'log collection' "${CARGO_TARGET_DIR:-target}/debug/log-collection"
check 'work queue' examples/run work_queue
check 'ordered queue' examples/run ordered_queue
check 'stream job' examples/run stream_job
check 'schema evolution' examples/run schema_evolution

"$venv/bin/pip" install -q --disable-pip-version-check --no-compile --only-binary :all: -r tests/examples/requirements.txt
check 'ruff check' "$venv/bin/ruff" check --no-cache examples tests/bucket tests/compat/order
check 'ruff format' "$venv/bin/ruff" format --no-cache --diff examples/*.py tests/bucket/bench tests/compat/order
check mypy "$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache" examples/*.py tests/bucket/bench
check 'mypy: order' "$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache" tests/compat/order

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
