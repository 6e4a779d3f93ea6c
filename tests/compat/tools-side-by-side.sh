#!/usr/bin/env bash
# Runs Kafka's tools and Klamm's with the same arguments against the same cluster. Standard output and exit codes must be equal,
# except for ids and times. Needs BOOTSTRAP, KLAMM_BIN and WORK, and LOG_DIRS for kafka-dump-log.
# The landing check compares with a recording and skips what is marked live_only; see same-output.sh.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/check.sh"
. "$here/java/jars.sh"
. "$here/same-output.sh"
[ "$TOOLS_MODE" = replay ] || jars tools "$TOOLS_VERSION" tools >/dev/null || exit
open_recording side-by-side || exit
# Both tools read this topic, and Kafka's tools never change it.
one=$of_klamm
at=(--bootstrap-server "$BOOTSTRAP")

tools=org.apache.kafka.tools
topics() { same "${sort[@]}" $tools.TopicCommand kafka-topics "${at[@]}" "$@"; }
groups() { same "${sort[@]}" $tools.consumer.group.ConsumerGroupCommand kafka-consumer-groups "${at[@]}" "$@"; }
configs() { same "${sort[@]}" $tools.ConfigCommand kafka-configs "${at[@]}" "$@"; }
sort=()
sorted() { # for lines in the random order of a hash map
  local sort=(--sorted)
  "$@"
}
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
. "$here/tools-side-by-side/share-groups.sh"
. "$here/tools-side-by-side/streams-groups.sh"
[ -z "${LOG_DIRS:-}" ] || . "$here/tools-side-by-side/dump-log.sh"
finish_part && save_recording
