#!/usr/bin/env bash
# Overloads real nodes of the binary KLAMM_BIN, and prints each figure beside its goal. README.md has the goals and what the machine needs.
#
#   run.sh [--short] [SCENARIO..]   all ordinary scenarios, or these. `--help` lists them.
#   run.sh prepare                  installs librdkafka, ruff and mypy
#   run.sh lint                     checks the scripts
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/compat/java/jars.sh"
tools=$COMPAT_HOME/overload
pins=("$root/tests/compat/python/requirements.txt" "$root/tests/examples/requirements.txt")

install_packages() {
  cat "${pins[@]}" | cmp -s - "$tools/pins" && return
  python3 -m venv "$tools" && "$tools/bin/pip" install --quiet "${pins[@]/#/--requirement=}" && cat "${pins[@]}" >"$tools/pins"
}
locked overload install_packages

case ${1:-} in
  prepare) exit ;;
  lint)
    cd "$here"
    shellcheck run.sh
    "$tools/bin/ruff" check --no-cache
    "$tools/bin/ruff" format --no-cache --diff
    exec "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache" .
    ;;
esac

if [ -z "${KLAMM_BIN:-}" ]; then
  cargo build --quiet --manifest-path "$root/Cargo.toml" --config "$root/.cargo/tests.toml" --profile test --bin klamm
  KLAMM_BIN=${CARGO_TARGET_DIR:-$root/target}/debug/klamm
fi
binary=$(realpath -e "$KLAMM_BIN")
classes=$tools/classes-$(sha256sum <"$here/witnesses/Ledger.java" | cut -c 1-16)
CLASSPATH="$classes:$(jars clients "$CLIENTS_VERSION")/*"
export CLASSPATH
[ -f "$classes/Ledger.class" ] || locked overload compile -d "$classes" "$here/witnesses/Ledger.java"
# A scenario can't download, because it has no network.
[[ " $* " != *" --kafka "* ]] || bash "$root/tests/chaos/kafka.sh" "$tools" java >/dev/null

# No setting of the caller may lead a node or a command away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_@}"
ulimit -n 8192
KLAMM_BIN=$binary PYTHONPATH=$here PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1 exec "$tools/bin/python" "$here/main.py" "$@"
