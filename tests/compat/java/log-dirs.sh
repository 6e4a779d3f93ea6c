#!/usr/bin/env bash
# Moves replicas between log directories, on a cluster whose brokers have two each. Needs KLAMM_BIN and WORK.
set -uo pipefail
. "$(dirname "$0")/jars.sh"
. "$(dirname "$0")/../cluster.sh"
WORK=$WORK/log-dirs MORE_DIRS=1 METRICS=
mkdir -p "$WORK/classes"
folder=$(jars clients "$CLIENTS_VERSION") || exit
compile -d "$WORK/classes" -cp "$folder/*" "$java_folder/of-3.1/Release.java" "$java_folder/Clients.java" "$java_folder/LogDirs.java" || exit
trap stop_cluster EXIT
start_cluster || exit
timeout 200 java -Xmx256m "${cheap_jvm[@]}" -cp "$WORK/classes:$folder/*" LogDirs "$BOOTSTRAP"
