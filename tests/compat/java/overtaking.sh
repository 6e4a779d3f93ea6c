#!/usr/bin/env bash
# Java's producer at a change of leaders, on a cluster of its own. Needs KLAMM_BIN and WORK.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
. "$(dirname "$0")/jars.sh"
folder=$(jars clients "$CLIENTS_VERSION")
classes=$WORK/overtaking
compile -proc:none -d "$classes" -cp "$folder/*" "$java_folder"/{of-3.1/Release,Clients,Overtaking}.java
timeout 200 java -Xmx256m "${cheap_jvm[@]}" -cp "$classes:$folder/*" Overtaking "$KLAMM_BIN"
