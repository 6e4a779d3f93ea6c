#!/usr/bin/env bash
# run.sh [STORY..]                 runs the commands of docs/guide/migrate.md under load. The stories, by default all:
#                                    4        from three nodes of Apache Kafka 4.x, one of which is killed, and back
#                                    3.9      from one node with SASL_SSL, ACLs and JKS stores, and back
#                                    2.8      from one node with ZooKeeper, and back
#                                    standby  failover and failback between two Klamm clusters
# run.sh bench [--small] [PART..]  measures beside MirrorMaker 2. The parts, by default all: throughput, lag, kill, cutover.
#                                  `klamm` or `mm2` measures only this one. --small shows that it runs, and gives no valid figures
# run.sh lint                      compiles the Java files with all warnings as errors
# KLAMM_BIN names the binary. Without it, a debug binary is built. A failed run keeps its files. Needs a JDK and Maven.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
declare -a cheap_jvm
# shellcheck source=/dev/null
. "$root/tests/compat/java/jars.sh"
# shellcheck source=/dev/null
. "$root/tests/compat/cluster.sh"
# shellcheck source=tests/mirror/sources.sh
. "$here/sources.sh"

mode=guide words='4|3\.9|2\.8|standby'
case ${1:-} in
  bench) mode=$1 words='--small|throughput|lag|kill|cutover|klamm|mm2' && shift ;;
  lint) mode=$1 && shift ;;
esac
for word in "$@"; do [[ $word =~ ^($words)$ ]] || { sed -n 2,10p "$0" && exit 2; }; done

work=$(mktemp -d -t klamm-mirror.XXXXXX)
finish() {
  local status=$?
  stop_source
  if [ "$status" -eq 0 ]; then rm -rf "$work"; else echo "the logs are in $work" >&2; fi
}
trap finish EXIT

client_jars=$(jars streams "${TOOLS_VERSION:?}" streams)
javac "${cheap_jvm[@]/#/-J}" -Xlint:all,-path -Werror -d "$work/classes" -cp "$client_jars/*" "$here"/*/*.java
[ "$mode" != lint ] || exit 0

if [ -z "${KLAMM_BIN:-}" ]; then
  (cd "$root" && cargo build --quiet --locked --config .cargo/tests.toml --profile test --bin klamm)
  KLAMM_BIN=${CARGO_TARGET_DIR:-$root/target}/debug/klamm
fi
mkdir "$work/bin"
ln -s "$(realpath "$KLAMM_BIN")" "$work/bin/klamm"
export PATH=$work/bin:$PATH KLAMM_PROFILE='' BROKER_JVM="-Xmx384m ${cheap_jvm[*]}"
unset KLAMM_BOOTSTRAP KLAMM_COMMAND_CONFIG

clients() { # clients CLASS ARGUMENT..: one JVM has all clients, and starts Klamm
  timeout --foreground 900 java -Xmx512m "${cheap_jvm[@]}" "-Drepository=$root" -Dorg.slf4j.simpleLogger.logFile=clients.log \
    -Dorg.slf4j.simpleLogger.showDateTime=true -cp "$work/classes:$client_jars/*" "$@"
}

if [ "$mode" = bench ]; then
  cd "$work"
  mirror_maker_jars=$(jars mirror-maker "$TOOLS_VERSION" mirror-maker)
  [[ " $* " = *' --small '* ]] || BROKER_JVM=''
  start_one_node
  echo "Apache Kafka and MirrorMaker $TOOLS_VERSION, $(klamm version), $(nproc) cores"
  clients Bench "$source_servers" "$mirror_maker_jars" "$@"
  exit
fi

[ $# -gt 0 ] || set -- 4 3.9 2.8 standby
failed=0
for story in "$@"; do
  echo "== $story"
  mkdir "$work/$story"
  cd "$work/$story"
  class=Move
  case $story in
    4) start_three_nodes ;;
    3.9) start_secured 3.9.1 ;;
    2.8) start_with_zookeeper 2.8.2 ;;
    standby) class=Standby ;;
  esac
  clients "$class" "$source_servers" || failed=$((failed + 1))
  stop_source
done
echo "$(($# - failed)) passed, $failed failed"
[ "$failed" -eq 0 ]
