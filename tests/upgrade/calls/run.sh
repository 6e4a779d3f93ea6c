#!/usr/bin/env bash
# run.sh check   runs calls.txt with KLAMM_BIN, and compares the results with the recording of each release.
# run.sh record  runs it with the release in KLAMM_BIN, and writes tests/upgrade/RELEASE/calls.json.
# run.sh lint    checks these scripts.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/../../compat/cluster.sh"

if [ "${1:-}" = lint ]; then
  bash "$here/../../overload/run.sh" prepare
  tools=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/overload
  cd "$here"
  shellcheck run.sh
  "$tools/bin/ruff" check --no-cache
  "$tools/bin/ruff" format --no-cache --diff
  "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache-calls" .
  exec python3 -B -m doctest shape.py
fi
exec python3 -B "$here/main.py" "${1:-check}" "${KLAMM_BIN:?must name the binary}" --ports "$(free_ports 10)"
