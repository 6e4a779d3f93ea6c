#!/usr/bin/env bash
# Runs Kafka's tools and Klamm's with the same arguments against the same cluster. Standard output and exit codes must be equal,
# except for ids and times. Needs BOOTSTRAP, KLAMM_BIN and WORK, and LOG_DIRS for kafka-dump-log.
#
# TWIN in the arguments stands for a different name for each tool. So a tool that changes a topic or group has its own one.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/check.sh"
. "$here/java/jars.sh"
jars tools "$TOOLS_VERSION" tools >/dev/null || exit
of_java=sbs-j-$$ of_klamm=sbs-k-$$
# Both tools read this topic, and Kafka's tools never change it.
one=$of_klamm
at=(--bootstrap-server "$BOOTSTRAP")

# same [--sorted] [--json] [--no-trace] [--quorum] [--features] [--measured] [--only=RE] [--input FILE] CLASS NAME ARGUMENT..:
# runs and compares both tools.
# `between` runs after Kafka's tool. It can wait for an operation that must be complete before Klamm's tool runs.
between=true
same() {
  local normal=() input=/dev/null class name java klamm twins=()
  while true; do
    case $1 in
      --sorted | --json | --no-trace | --quorum | --features | --measured | --only=*) normal+=("$1") && shift ;;
      --input) input=$2 && shift 2 ;;
      *) break ;;
    esac
  done
  class=$1 name=$2
  shift 2
  # Names are only replaced if the two tools have different ones.
  [[ "$*" != *TWIN* ]] || twins=("$of_java" "$of_klamm")
  main_class "$class" "${@//TWIN/$of_java}" <"$input" >"$WORK/java.out" 2>"$WORK/java.err"
  java=$?
  $between || return
  timeout 60 "$KLAMM_BIN" "$name" "${@//TWIN/$of_klamm}" <"$input" >"$WORK/klamm.out" 2>"$WORK/klamm.err"
  klamm=$?
  python3 "$here/tools-normal.py" "${normal[@]}" "${twins[@]:0:1}" <"$WORK/java.out" >"$WORK/java.normal"
  python3 "$here/tools-normal.py" "${normal[@]}" "${twins[@]:1}" <"$WORK/klamm.out" >"$WORK/klamm.normal"
  if [ "$java" -ne "$klamm" ] || ! cmp -s "$WORK/java.normal" "$WORK/klamm.normal"; then
    echo "$name $*: exit code $java of Kafka's tool, $klamm of Klamm's; lines with < are Kafka's, with > Klamm's"
    diff "$WORK/java.normal" "$WORK/klamm.normal"
    head -n 5 "$WORK/klamm.err"
    return 1
  fi
}

tools=org.apache.kafka.tools
topics() { same "${sort[@]}" $tools.TopicCommand kafka-topics "${at[@]}" "$@"; }
groups() { same "${sort[@]}" $tools.consumer.group.ConsumerGroupCommand kafka-consumer-groups "${at[@]}" "$@"; }
configs() { same "${sort[@]}" kafka.admin.ConfigCommand kafka-configs "${at[@]}" "$@"; }
sort=()
sorted() { # for lines in the random order of a hash map
  local sort=(--sorted)
  "$@"
}
# Checks that the last output has a line with this text. Two equal outputs could both be wrong.
wrote() { grep -qE -- "$1" "$WORK/klamm.out" || { echo "no $1 in:" && cat "$WORK/klamm.out" && return 1; }; }
both_topics() { for name in "$of_java" "$of_klamm"; do "$@" "$name" || return; done; }
# The keys put the same records into each partition of both topics.
fill() { seq 100 | sed 's/.*/&:&/' | "$KLAMM_BIN" produce "$1" --key : -b "$BOOTSTRAP"; }
read_in_group() { "$KLAMM_BIN" consume "$1" -b "$BOOTSTRAP" --group "$1" --from-beginning -n 100 >/dev/null; }

. "$here/tools-side-by-side/topics.sh"
. "$here/tools-side-by-side/consumer-groups.sh"
. "$here/tools-side-by-side/configs.sh"
. "$here/tools-side-by-side/partitions.sh"
. "$here/tools-side-by-side/cluster.sh"
. "$here/tools-side-by-side/console.sh"
. "$here/tools-side-by-side/workloads.sh"
. "$here/tools-side-by-side/client-metrics.sh"
. "$here/tools-side-by-side/transactions.sh"
[ -z "${LOG_DIRS:-}" ] || . "$here/tools-side-by-side/dump-log.sh"
finish_part
