#!/usr/bin/env bash
# Java, librdkafka and franz-go share one ordered group, on a cluster of its own. Needs KLAMM_BIN, WORK and the clients of prepare.sh.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../cluster.sh"
. "$here/../java/jars.sh"
KLAMM_BIN=$(realpath "$KLAMM_BIN") WORK=$WORK/order
mkdir "$WORK"
cd "$WORK"
trap stop_cluster EXIT

CLASSPATH="$WORK:$(jars clients "$CLIENTS_VERSION")/*"
export CLASSPATH
compile -d . "$here/Worker.java"
start_cluster
NODE_PIDS=${node_pids[*]} timeout 400 "$COMPAT_HOME/venv/bin/python" -B -u "$here/main.py" || { cluster_logs && exit 1; }
