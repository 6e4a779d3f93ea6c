#!/usr/bin/env bash
# run.sh [MODE] [PART] [SCENARIO]      compares Klamm's responses with those of Apache Kafka, field by field. Both have the same
#                                      server.properties. scenarios/ runs on three nodes, secured/ on one node with SASL and an authorizer,
#                                      tiered/ on one node with tiered storage in a directory, and controllers/ on the controller
#                                      listeners of two nodes, one of which is no broker.
#
# no MODE     starts only Klamm, and compares with Kafka's recorded responses. Fails if a recording is stale.
# --live      also starts Apache Kafka, and sends it the same requests. Needs 4 GB of memory.
# --record    like --live, and writes the recordings/ of each part, if its scenarios have passed.
# --prepare   only downloads the jars that a run without MODE needs.
#
# PART        only `secured`, `tiered` or `controllers`.
# SCENARIO    only the scenarios whose names begin with it, by default of scenarios/. Responses can show the state that earlier scenarios
#             have left. So a run without MODE first sends those without comparing them, and --record records all files up to the
#             scenario's.
#
# KLAMM_BIN      the binary (default: the debug build)
# KLAMM_TIMES    a file that gets a line `SECONDS NAME` for each scenario
# KLAMM_KEEP     keeps the nodes' files and logs
# COMPAT_HOME    where jars are kept between runs (default: ~/.cache/klamm-compat)
# Needs a JDK and Maven. A difference that isn't in differences.txt is a failure. Each part ends with `N passed, N failed`.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export COMPAT_HOME=${COMPAT_HOME:-$HOME/.cache/klamm-compat} BROKER_VERSION=4.4.0
KLAMM_BIN=${KLAMM_BIN:-${CARGO_TARGET_DIR:-$here/../../../target}/debug/klamm}
. "$here/../cluster.sh"
. "$here/../java/jars.sh"
. "$here/properties.sh"

mode=recorded parts=(secured tiered controllers plain)
case ${1:-} in --live | --record | --prepare) mode=${1#--} && shift ;; esac
if [[ ${1:-} = secured || ${1:-} = tiered || ${1:-} = controllers ]]; then
  parts=("$1") && shift
elif [ -n "${1:-}" ]; then
  parts=(plain)
fi
only=${1:-}
[[ $# -le 1 && $only != -* ]] || { sed -n '2,/^# Needs/s/^# \?//p' "$0" >&2 && exit 2; }

clients=$(jars clients "$BROKER_VERSION")
[ "$mode" != prepare ] || exit 0
[ -x "$KLAMM_BIN" ] || { echo "no binary at $KLAMM_BIN; build it with 'cargo build'" >&2 && exit 2; }

# Each change of the metadata waits for a flush, so the files are in memory if it has 4 GB of room.
room_kb=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }') || true
if [[ $mode = recorded && -w /dev/shm && ${room_kb:-0} -gt 4000000 ]]; then WORK=$(mktemp -d -p /dev/shm); else WORK=$(mktemp -d); fi
differ_pids=()
finish() {
  node_pids+=("${differ_pids[@]}")
  stop_cluster
  [ -n "${KLAMM_KEEP:-}" ] && echo "kept: $WORK" || rm -rf "$WORK"
}
trap finish EXIT

# The runs are too short for the optimising compiler to pay off.
quick=-XX:TieredStopAtLevel=1
declare -A servers
# One call for all clusters, because two calls could return the same port.
read -ra unused_ports < <(free_ports 48)

start_nodes() { # start_nodes PART klamm|kafka
  local ports=("${unused_ports[@]:0:6}") nodes=(1) node name
  unused_ports=("${unused_ports[@]:6}")
  [ "$1" != plain ] || nodes=(1 2 3)
  [ "$1" != controllers ] || nodes=(1 2)
  for node in "${nodes[@]}"; do
    name=$WORK/$1-$2-$node
    "$1_properties" "$node" "$name" "${ports[@]}" >"$name.properties"
    [ "$1" != tiered ] || mkdir "$name-bucket"
    "run_$2" "$name" >"$name.out" 2>&1 </dev/null &
    node_pids+=($!)
    grep -q '^process.roles=broker' "$name.properties" || continue
    servers[$1-$2]+=${servers[$1-$2]:+,}127.0.0.1:${ports[node - 1]}
  done
}

# The topic of the audit trail would shift the ids and pages of every listing of topics.
run_klamm() { exec "$KLAMM_BIN" server "$1.properties" --override klamm.audit.enable=false; }

run_kafka() {
  local java=(java "$quick" "-Dkafka.logfile=$1.log" "${broker[@]}")
  "${java[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c "$1.properties"
  exec "${java[@]}" kafka.Kafka "$1.properties"
}

start_differ() { # start_differ PART
  local options=("-Drecordings=$here/recordings") files=("$here/differences.txt" "$here"/scenarios/*.txt)
  if [ "$1" = secured ]; then
    options=("-Drecordings=$here/secured/recordings" "-Dusers=$users")
    files=("$here"/secured/{differences,permissions,queues,acls,scram,tokens,logins}.txt)
  elif [ "$1" = tiered ]; then
    options=("-Drecordings=$here/tiered/recordings")
    files=("$here"/tiered/{differences,settings,records}.txt)
  elif [ "$1" = controllers ]; then
    options=("-Drecordings=$here/controllers/recordings" "-Dusers=$users")
    files=("$here"/controllers/{differences,admin}.txt)
  fi
  "$1_properties" 1 LOG_DIR PORT{1..6} >"$WORK/$1.properties"
  timeout 1500 java "$quick" -XX:+UseSerialGC -Xmx512m -Dfile.encoding=UTF-8 -cp "$WORK/classes:$clients/*" "${options[@]}" "-Donly=$only" \
    "-Dklamm=${servers[$1-klamm]}" "-Dkafka=${servers[$1-kafka]:-}" "-Dkafka.version=$BROKER_VERSION" "-Dsources=$here" \
    "-Dpart=${1#plain}" "-Dnode.properties=$WORK/$1.properties" Differ "$mode" "${files[@]}" >"$WORK/$1.result" 2>&1 &
  differ_pids+=($!)
}

status=0
run_together() { # run_together PART..
  local part index=0
  for part; do
    start_nodes "$part" klamm
    [ "$mode" = recorded ] || start_nodes "$part" kafka
  done
  [ -d "$WORK/classes" ] || javac "-J$quick" -J-XX:+UseSerialGC -proc:none -nowarn -d "$WORK/classes" -cp "$clients/*" "$here"/*.java
  for part; do start_differ "$part"; done
  for part; do
    wait "${differ_pids[index++]}" || status=1
    # Without its last line, the differ has ended early, for example because a node didn't start.
    grep -q ' passed, .* failed$' "$WORK/$part.result" || tail -n 30 "$WORK/$part"-*.{out,log} 2>/dev/null || true
    if grep -A 3 'panicked' "$WORK/$part"-klamm-*.out; then
      echo "FAIL a node of Klamm has panicked"
      status=1
    fi
    cat "$WORK/$part.result"
  done
  differ_pids=()
  stop_cluster
}

if [ "$mode" = recorded ]; then
  run_together "${parts[@]}"
else
  arguments=$(bash "$here/../../chaos/kafka.sh" "$WORK" java)
  mapfile -t broker <<<"$arguments"
  # The last argument is the class path.
  fixtures=$(jars tiered "$BROKER_VERSION" tiered)
  broker[-1]+=$(printf ':%s' "$fixtures"/*-test-fixtures.jar)
  # One after the other, because four brokers of Kafka would compete for the cores.
  for name in "${parts[@]}"; do run_together "$name"; done
fi
exit $status
