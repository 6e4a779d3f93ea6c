#!/usr/bin/env bash
# run.sh [OPTION..] [PARTITIONS..]  measures three nodes with so many partitions of three replicas, by default 1000 10000 100000.
#                                   `--help` lists the options. The data is in TMPDIR, with a directory and up to 20 kB for each replica.
# KLAMM_BIN names the binary. Without it, a debug binary is built, which gives no valid figures. A failed run keeps its logs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/compat/cluster.sh"

if [ -z "${KLAMM_BIN:-}" ]; then
  cargo build --quiet --manifest-path "$root/Cargo.toml" --profile test --workspace --bin klamm
  KLAMM_BIN=${CARGO_TARGET_DIR:-$root/target}/debug/klamm
fi
export KLAMM_BIN
# No setting or proxy of the caller may lead a node away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_BUCKET_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
exec python3 -B "$here/bench/main.py" --ports "$(free_ports 9)" "$@"
