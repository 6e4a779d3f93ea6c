#!/usr/bin/env bash
# Builds and starts the cluster of docker-compose.yml. Kills one node while records are written, then all nodes, and reads the
# records. Every acknowledged record must be there exactly once. `klamm verify` then does the same with more clients and faults.
#
# Needs a running Docker engine, Compose (v2 or 1.29), kcat, and the binary for the image in KLAMM_BIN (default: the debug build).
# The project and its volumes are removed at the end.
set -uo pipefail
cd "$(dirname "$0")/../.."
KLAMM_BIN=${KLAMM_BIN:-${CARGO_TARGET_DIR:-target}/debug/klamm}
BOOTSTRAP=127.0.0.1:19092,127.0.0.1:29092,127.0.0.1:39092
# Debian's docker client includes BuildKit. Another client without BuildKit may come first in the PATH.
[ -x /usr/bin/docker ] && PATH=/usr/bin:$PATH
export COMPOSE_PROJECT_NAME=klamm-compat BIN_FROM=prebuilt SCHEMA_REGISTRY=:18081 DOCKER_BUILDKIT=1 COMPOSE_DOCKER_CLI_BUILD=1
compose=(docker-compose)
docker compose version >/dev/null 2>&1 && compose=(docker compose)
work=$(mktemp -d)
topic=compose
passed=0 failed=0

finish() {
  "${compose[@]}" down -v --remove-orphans >/dev/null 2>&1
  rm -rf "$work"
}
trap finish EXIT

check() { # check NAME COMMAND..
  local name=$1 start=$SECONDS
  shift
  if "$@" >"$work/out" 2>&1; then
    passed=$((passed + 1))
    echo "ok compose: $name ($((SECONDS - start)) s)"
  else
    failed=$((failed + 1))
    echo "FAIL compose: $name"
    tail -n 40 "$work/out"
    "${compose[@]}" ps
    "${compose[@]}" logs --tail=40
    result
  fi
}

# Ends the script. After a failure, the remaining checks would fail for the same reason.
result() {
  echo "$passed passed, $failed failed"
  [ "$failed" -eq 0 ]
  exit
}

# Compose v2 lists a killed container only with -a.
container() { "${compose[@]}" ps -aq "$1"; }
health() { docker inspect -f '{{.State.Health.Status}}' "$(container "$1")"; }

healthy() { # healthy NODE..: within a minute
  local n
  for n in "$@"; do
    for _ in $(seq 120); do
      [ "$(health "$n")" = healthy ] && continue 2
      sleep 0.5
    done
    echo "$n is $(health "$n")"
    return 1
  done
}

build() {
  mkdir -p dist && cp "$KLAMM_BIN" dist/klamm && bash deploy/docker/import-base-images.sh && "${compose[@]}" build
}
# The published ports of node 3 are in the range of ephemeral ports. If an outgoing connection used one, node 3 couldn't start. So
# the kernel reserves these ports, and the script waits until they are free.
sysctl -qw net.ipv4.ip_local_reserved_ports=39092,39644 2>/dev/null
for _ in $(seq 120); do
  ss -Htan 'sport = :39092 or sport = :39644' 2>/dev/null | grep -q . || break
  sleep 0.5
done

up() { "${compose[@]}" up -d && healthy n1 n2 n3; }
kc() { timeout 90 kcat -b "$BOOTSTRAP" -m 30 -X topic.metadata.refresh.interval.ms=1000 "$@"; }

# kcat ends with an error if a record wasn't acknowledged.
produce() { seq "$1" "$2" | kc -P -t $topic -X acks=all -X enable.idempotence=true -X message.timeout.ms=60000; }

produce_while_killing() { # kills node n2 while records 1001 to 3000 are written
  local node producer
  node=$(container n2) || return
  (for from in $(seq 1001 200 2601); do produce "$from" $((from + 199)) && touch "$work/acknowledged" || exit 1; done) &
  producer=$!
  # Waits for the first acknowledged records. The timeout of kcat limits this wait.
  while [ ! -e "$work/acknowledged" ] && kill -0 $producer 2>/dev/null; do sleep 0.05; done
  # The last records follow the kill, even if the producer has already ended.
  docker kill -s KILL "$node" && wait $producer && produce 2801 3000
}

everything_is_there() { # everything_is_there LAST
  kc -C -t $topic -o beginning -e -q >"$work/read" || return
  diff <(seq "$1") <(sort -n "$work/read") | head -n 20
  [ "$(sort -n "$work/read" | uniq | wc -l)" = "$1" ] && [ "$(wc -l <"$work/read")" = "$1" ]
}

verify() { # a kill, a shutdown and a freeze, whom chance hits; exit code 0 only if every promise was kept
  "$KLAMM_BIN" verify -b "$BOOTSTRAP" --compose docker-compose.yml --chaos kill,stop,pause --faults 3 --every 1s --seed 3 \
    --rate 1000 --out "$work/verify"
}

script() { # as scripts for Kafka's image call its tools
  docker exec "$(container n1)" kafka-topics.sh --bootstrap-server n1:9092 --describe --topic $topic >"$work/described" &&
    grep -q "^Topic: $topic.*PartitionCount:" "$work/described" &&
    [ "$(docker exec "$(container n1)" kafka-get-offsets --bootstrap-server n1:9092 --topic $topic | awk -F: '{ sum += $3 } END { print sum }')" = "$1" ]
}

schema() { "$KLAMM_BIN" schema "$@" -b "$BOOTSTRAP" --timeout 90s; }
has_schema() { [[ $(schema describe customers-value --text) = *Customer* ]]; }

back() { docker start "$(container n2)" && healthy n2; }
kill_all() {
  docker kill -s KILL "$(container n1)" "$(container n2)" "$(container n3)" &&
    docker start "$(container n1)" "$(container n2)" "$(container n3)" && healthy n1 n2 n3
}
stop() { # controlled shutdown, exit code 0
  "${compose[@]}" stop && [ "$(docker inspect -f '{{.State.ExitCode}}' "$(container n1)" "$(container n2)" "$(container n3)" | sort -u)" = 0 ]
}

"${compose[@]}" down -v --remove-orphans >/dev/null 2>&1
check 'the image is built' build
check 'three nodes become healthy' up
check 'records are produced' produce 1 1000
check 'a schema is registered' schema register customers-value tests/compat/schemas/shop/customer.avsc
check 'records are produced while a node is killed' produce_while_killing
check 'everything is there without the node' everything_is_there 3000
check 'the node comes back' back
check 'all nodes are killed at once and come back' kill_all
check 'everything is there afterwards' everything_is_there 3000
check 'further records are produced' produce 3001 4000
check 'everything is there at the end' everything_is_there 4000
check 'the schema is there, too' has_schema
check 'the image has the tools of Kafka that scripts call' script 4000
check 'klamm verify finds nothing lost' verify
check 'all nodes stop cleanly' stop
result
