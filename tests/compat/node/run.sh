#!/usr/bin/env bash
# kafkajs, @platformatic/kafka and @confluentinc/kafka-javascript, in the versions of package-lock.json. Needs BOOTSTRAP.
# With the argument `secured`, it runs the cases of security/cases.py. With `prepare`, it only installs the clients.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../lock.sh"
home=$COMPAT_HOME/node
command -v node >/dev/null && command -v npm >/dev/null || { echo "FAIL node or npm isn't installed" && exit 1; }
install_clients() {
  local file
  if ! cmp -s "$here/package-lock.json" "$home/installed"; then
    mkdir -p "$home" && cp "$here/package.json" "$here/package-lock.json" "$home" || return
    # If npm can't download the binary of kafka-javascript, it builds one with the machine's own libraries. That takes minutes.
    (cd "$home" && CKJS_LINKING=dynamic npm ci --no-audit --no-fund) && cp "$here/package-lock.json" "$home/installed" || return
  fi
  # Node only finds packages in the folder of the program. An equal file stays, because another part may be loading it.
  for file in "$here"/*.mjs; do cmp -s "$file" "$home/${file##*/}" || cp "$file" "$home" || return; done
}
locked node install_clients >&2
[ "${1:-}" != prepare ] || exit 0
[ "${1:-}" != secured ] || exec timeout 200 node "$home/secured.mjs"
exec timeout 400 node "$home/clients.mjs" "$BOOTSTRAP"
