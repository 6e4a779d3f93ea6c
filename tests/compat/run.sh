#!/usr/bin/env bash
# run.sh [PART..]                      real clients against three Klamm nodes: the release check. Default: all parts.
# run.sh --quick [PART..]              the landing check: the parts marked *, each with only the newest clients. Klamm's tools are
#                                      compared with recordings of Kafka's, and Apache Kafka isn't started.
# run.sh --record [PART..]             runs Kafka's tools and writes the recordings of side-by-side and security; see recording.sh
# run.sh --prepare [--quick] [PART..]  only downloads and builds the clients; needs no binary of Klamm
#
# * kcat      kcat: every codec, keys, groups            * python   confluent-kafka 2.16 and 2.0, kafka-python, aiokafka
# * java      kafka-clients 4.4.0, 3.9.1 and 2.8.2         tools    kafka-topics, -console-producer, -console-consumer … 4.4.0
#   streams   Kafka Streams 4.4.0, 4.3.1, 3.9.1 and 2.8.2  connect  Kafka Connect 4.4.0, standalone and distributed
# * go        franz-go, sarama, kafka-go                   node     kafkajs, @platformatic/kafka, kafka-javascript
#   old       kcat's checks with librdkafka 1.9.2          rust     rskafka
#             java, go and python include the share consumers; java also runs those of 4.1 to 4.3
# * side-by-side  Kafka's tools and Klamm's of the same names, with the same arguments: the same output
# * controllers  Java's Admin with bootstrap.controllers; without --quick also the tools with --bootstrap-controller
# * dump      kafka.tools.DumpLogSegments checks every segment, index and snapshot that the earlier parts wrote
# * log-dirs  replicas move between log directories, on a cluster of their own
# * security  the clients and tools with TLS, SASL and ACLs, on a cluster of their own; Apache Kafka starts with the same files
# * dev       the client settings that `klamm dev --secure` prints, with Java, kcat, confluent-kafka and franz-go
# * order     Java, librdkafka and franz-go in one ordered share group, on a cluster of their own; without --quick the leader changes
#   erase     Java, librdkafka and franz-go read across the records that `klamm erase` has removed
#   dead-machine  confluent-kafka with TLS leaves a frozen node, on a cluster of its own
#   overtaking  Java's producer retries a batch at a new leader after ten later ones, on a cluster of its own
#
# KLAMM_BIN      the binary (default: the dev build)
# KLAMM_TIMES    a file that gets a line `SECONDS NAME` for each check
# KLAMM_KEEP     if set, the logs and data are kept
# BOOTSTRAP      a running cluster to use instead, by one part at a time; `dump` needs its log directories in LOG_DIRS then
# COMPAT_HOME    where clients are installed (default: ~/.cache/klamm-compat), kept between runs
# Needs kcat, curl, openssl, python3 with venv, a JDK and Maven, and Go. The release check also needs cargo, and Node 26 with npm. If npm
# can't download the binary of kafka-javascript, it needs a C++ compiler and OpenSSL's headers. The last line of the output counts the checks.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export COMPAT_HOME=${COMPAT_HOME:-$HOME/.cache/klamm-compat}
export KLAMM_BIN=${KLAMM_BIN:-${CARGO_TARGET_DIR:-$here/../../target}/debug/klamm}
export BOOTSTRAP=${BOOTSTRAP:-} METRICS=${METRICS:-} LOG_DIRS=${LOG_DIRS:-}
# The parts read these. QUICK leaves out old versions, Node, Rust and Apache Kafka. same-output.sh describes TOOLS_MODE.
export QUICK= TOOLS_MODE=live
. "$here/cluster.sh"
. "$here/lanes.sh"

refuse() { echo "$1" >&2 && exit 2; }

# Lanes run at the same time, because most parts mostly wait. The parts of a lane run one after the other, on one cluster. Some checks of
# side-by-side list the topics and groups of the parts before it. The last lane starts when all others have ended.
lanes=('kcat old python java tools side-by-side controllers' 'streams connect go node rust order erase' 'security log-dirs dev dead-machine overtaking' dump)
only_prepare=false asked=()
for argument in "$@"; do
  case $TOOLS_MODE/$argument in
    record/--quick | replay/--record) refuse '--quick and --record exclude each other' ;;
    */--quick) QUICK=1 TOOLS_MODE=replay lanes=('kcat side-by-side go controllers' 'java order' python 'security log-dirs dev' dump) ;;
    */--record) QUICK=1 TOOLS_MODE=record lanes=(side-by-side security '') ;;
    */--prepare) only_prepare=true ;;
    */-*) refuse "no option $argument" ;;
    *) asked+=("$argument") ;;
  esac
done
read -ra parts <<<"${lanes[*]}"
for name in "${asked[@]}"; do
  [[ " ${parts[*]} " = *" $name "* ]] || refuse "no part $name; with these options, the parts are: ${parts[*]}"
done
[ ${#asked[@]} -eq 0 ] || parts=("${asked[@]}")

! $only_prepare || exec bash "$here/prepare.sh" "${parts[@]}"
[ -n "$BOOTSTRAP" ] || [ -x "$KLAMM_BIN" ] || refuse "no binary at $KLAMM_BIN; build it with 'cargo build'"
# This comes first, so that no compiler runs beside the checks. If a client is missing, its parts fail and the others still run.
bash "$here/prepare.sh" "${parts[@]}"

WORK=$(mktemp -d)
export WORK
finish() {
  stop_lanes
  [ -n "${KLAMM_KEEP:-}" ] && echo "kept: $WORK" || rm -rf "$WORK"
}
trap finish EXIT

for lane in "${lanes[@]}"; do
  chosen=()
  for name in $lane; do [[ " ${parts[*]} " != *" $name "* ]] || chosen+=("$name"); done
  [[ -z $BOOTSTRAP && $lane != "${lanes[-1]}" ]] || await_lanes
  [ ${#chosen[@]} -eq 0 ] || start_lane "${chosen[@]}"
done
await_lanes
count_checks "${parts[@]}"
