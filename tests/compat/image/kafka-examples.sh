#!/usr/bin/env bash
# kafka-examples.sh KAFKA_SOURCE: starts the compose files without TLS from a checkout of Apache Kafka, unchanged.
# They publish the ports 9092, 29092, 39092 and 49092, which must be free. Needs Compose (v2 or 1.29).
set -uo pipefail
source "$(dirname "$0")/common.sh"
examples=${1:?usage: kafka-examples.sh KAFKA_SOURCE}/docker/examples/docker-compose-files
export COMPOSE_PROJECT_NAME=klamm-examples
compose=(docker-compose)
docker compose version >/dev/null 2>&1 && compose=(docker compose)

example() ( # example FOLDER BROKER..
  cd "$examples/$1/plaintext" || exit
  shift
  trap '"${compose[@]}" down -v' EXIT
  "${compose[@]}" up -d || exit
  for broker in "$@"; do serving "$broker" || exit; done
  docker exec "$1" cub kafka-ready -b "$1:19092" $# 60 && round_trip "$1" "$1:19092"
)

run_case 'single node' example single-node broker
run_case 'three combined nodes' example cluster/combined kafka-{1,2,3}
run_case 'three controllers and three brokers' example cluster/isolated kafka-{1,2,3}
result
