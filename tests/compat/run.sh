#!/usr/bin/env bash
# run.sh [PART..]   real clients against three Klamm nodes. Default, in this order: kcat old python java tools side-by-side streams
#                   connect go node rust dump log-dirs security dev
#
#   kcat      kcat: every codec, keys, groups              python   confluent-kafka 2.16 and 2.0, kafka-python, aiokafka
#   java      kafka-clients 4.4.0, 3.9.1 and 2.8.2        tools    kafka-topics, -console-producer, -console-consumer … 4.3.1
#   streams   Kafka Streams 4.3.1, 3.9.1 and 2.8.2        connect  Kafka Connect 4.3.1, standalone and distributed
#   go        franz-go, sarama, kafka-go                  node     kafkajs, @platformatic/kafka, kafka-javascript
#   side-by-side  Kafka's tools and Klamm's of the same names, with the same arguments: the same output
#   old       kcat's checks with librdkafka 1.9.2         rust     rskafka
#   dump      kafka.tools.DumpLogSegments checks every segment, index and snapshot that the earlier parts wrote
#   log-dirs  replicas move between log directories, on a cluster of their own
#   security  the clients and tools with TLS, SASL and ACLs, on a cluster of their own; Apache Kafka starts with the same files
#   dev       the client settings that `klamm dev --secure` prints, with Java, kcat, confluent-kafka and franz-go
#
# KLAMM_BIN      the binary (default: the release build)
# BOOTSTRAP      a running cluster to use instead; `dump` needs its log directories in LOG_DIRS then
# COMPAT_HOME    where clients are installed (default: ~/.cache/klamm-compat), kept between runs
# Needs kcat, curl, openssl, python3 with venv, a JDK and Maven, Go, cargo, and Node 20 with npm. If npm can't download the binary of
# kafka-javascript, it also needs a C++ compiler and OpenSSL's headers. The last line of the output counts the checks.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export COMPAT_HOME=${COMPAT_HOME:-$HOME/.cache/klamm-compat}
KLAMM_BIN=${KLAMM_BIN:-${CARGO_TARGET_DIR:-$here/../../target}/release/klamm}
WORK=$(mktemp -d)
export WORK
mkdir -p "$COMPAT_HOME"
. "$here/cluster.sh"
passed=0 failed=0

finish() {
  stop_cluster
  [ -n "${KLAMM_KEEP:-}" ] && echo "kept: $WORK" || rm -rf "$WORK"
}
trap finish EXIT

# A part prints 'ok NAME' and 'FAIL NAME' lines. If it ends with an error and without a FAIL line, that counts as one failure.
# The reason of a failure follows its FAIL line, so it is printed there.
part() {
  local name=$1 start=$SECONDS status bad
  shift
  "$@" >"$WORK/$name.out" 2>"$WORK/$name.err"
  status=$?
  awk -v name="$name" '/^(ok|FAIL) / { left = /^FAIL/ ? 30 : 0; sub(/ /, " " name ": "); print; next }
    left-- > 0 { print "    " $0 }' "$WORK/$name.out"
  passed=$((passed + $(grep -c '^ok ' "$WORK/$name.out")))
  bad=$(grep -c '^FAIL ' "$WORK/$name.out")
  if [ "$status" -ne 0 ] || [ "$bad" -gt 0 ]; then
    [ "$bad" -gt 0 ] || { bad=1; echo "FAIL $name: ended with exit code $status"; }
    tail -n 40 "$WORK/$name.out" "$WORK/$name.err"
  fi
  failed=$((failed + bad))
  echo "-- $name: $((SECONDS - start)) s"
}

parts=("$@")
[ ${#parts[@]} -gt 0 ] || parts=(kcat old python java tools side-by-side streams connect go node rust dump log-dirs security dev)
if [ -z "${BOOTSTRAP:-}" ]; then
  [ -x "$KLAMM_BIN" ] || { echo "no binary at $KLAMM_BIN; build it with 'cargo build --release'"; exit 2; }
  start_cluster || exit 1
  LOG_DIRS="$WORK/1/data $WORK/2/data $WORK/3/data"
fi
export KLAMM_BIN BOOTSTRAP METRICS=${METRICS:-} LOG_DIRS=${LOG_DIRS:-}
for name in "${parts[@]}"; do
  case $name in
    kcat) part kcat bash "$here/kcat.sh" ;;
    old) part old bash "$here/kcat-old.sh" ;;
    python) part python bash "$here/python/run.sh" ;;
    java) part java bash "$here/java/run.sh" ;;
    tools) part tools bash "$here/java/tools.sh" ;;
    side-by-side) part side-by-side bash "$here/tools-side-by-side.sh" ;;
    streams) part streams bash "$here/java/streams.sh" ;;
    connect) part connect bash "$here/connect/run.sh" ;;
    go) part go bash "$here/go/run.sh" ;;
    node) part node bash "$here/node/run.sh" ;;
    rust) part rust bash "$here/rust/run.sh" ;;
    log-dirs) part log-dirs bash "$here/java/log-dirs.sh" ;;
    security) part security bash "$here/security/run.sh" ;;
    dev) part dev bash "$here/security/dev.sh" ;;
    dump) part dump bash "$here/java/dump.sh" ;;
    *) echo "no part $name" && exit 2 ;;
  esac
done
[ "$failed" -eq 0 ] || [ ${#node_pids[@]} -eq 0 ] || cluster_logs
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
