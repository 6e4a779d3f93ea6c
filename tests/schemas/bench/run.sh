#!/usr/bin/env bash
# KLAMM_BIN=BINARY run.sh [OPTION..]  measures the schema registry and the check of records. `--help` lists the options.
# Needs Linux, wrk and 3 GB in TMPDIR. A failed run keeps its logs.
set -euo pipefail
tests=$(cd "$(dirname "$0")/../.." && pwd)
: "${KLAMM_BIN:?must name an optimised binary}"
# shellcheck source=/dev/null
. "$tests/compat/cluster.sh"

# No setting or proxy of the caller may lead a node away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_BUCKET_@}" "${!KLAMM_SCHEMA_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
PYTHONPATH=$tests/scale/bench exec python3 -B "$tests/schemas/bench/main.py" --ports "$(free_ports 37)" "$@"
