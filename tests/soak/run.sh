#!/usr/bin/env bash
# The soak test of the binary KLAMM_BIN, which `cargo xtask soak` starts. docs/reference/testing.md describes it.
#
#   run.sh [OPTION..]   runs it. `--help` lists the options.
#   run.sh lint         checks the scripts and the clients, and tests the rules that judge a run
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/compat/java/jars.sh"
# The soak limits its nodes with the modules of the overload tests, and shares their Python.
bash "$root/tests/overload/run.sh" prepare
tools=$COMPAT_HOME/overload
export PYTHONPATH=$here:$root/tests/overload PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1

classes=$tools/soak-$(cat "$here"/clients/*.java | sha256sum | cut -c 1-16)
CLASSPATH="$classes:$(jars clients "$CLIENTS_VERSION")/*"
export CLASSPATH
[ -f "$classes/Soak.class" ] || locked overload compile -Xlint:all,-path -Werror -d "$classes" "$here"/clients/*.java

if [ "${1:-}" = lint ]; then
  cd "$here"
  shellcheck run.sh
  "$tools/bin/ruff" check --no-cache
  "$tools/bin/ruff" format --no-cache --diff
  MYPYPATH=$root/tests/overload PYTHONPATH='' "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache-soak" .
  exec "$tools/bin/python" -m unittest --quiet test_rules
fi

binary=$(realpath -e "${KLAMM_BIN:?must be the path of a release build. cargo xtask soak builds one.}")
PATH=$PATH:/usr/sbin:$COMPAT_HOME/prometheus/usr/bin
# No setting of the caller may lead a node or a command away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_@}"
ulimit -n 8192
KLAMM_BIN=$binary exec "$tools/bin/python" "$here/soak.py" "$@"
