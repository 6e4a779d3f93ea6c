#!/usr/bin/env bash
# kafkajs, @platformatic/kafka and @confluentinc/kafka-javascript, in the versions of package-lock.json. Needs BOOTSTRAP.
# With the argument `secured`, it runs the cases of security/cases.py.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
home=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/node
command -v node >/dev/null && command -v npm >/dev/null || { echo "FAIL node or npm isn't installed" && exit 1; }
if ! cmp -s "$here/package-lock.json" "$home/installed"; then
  mkdir -p "$home"
  cp "$here/package.json" "$here/package-lock.json" "$home"
  # If npm can't download the binary of kafka-javascript, it builds one with the machine's own libraries. That takes minutes.
  (cd "$home" && CKJS_LINKING=dynamic npm ci --no-audit --no-fund) >&2
  cp "$here/package-lock.json" "$home/installed"
fi
# Node only finds packages in the folder of the program.
cp "$here"/*.mjs "$home"
[ "${1:-}" != secured ] || exec timeout 200 node "$home/secured.mjs"
exec timeout 400 node "$home/clients.mjs" "$BOOTSTRAP"
