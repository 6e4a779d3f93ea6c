#!/usr/bin/env bash
# Starts the image as compose files, start scripts and Testcontainers start the images of Apache Kafka, Confluent and Bitnami.
# The containers have no network.
set -uo pipefail
source "$(dirname "$0")/common.sh"
node=klamm-contract-$$
work=$(mktemp -d)
id=4L6g3nShT-eMCtK--X86sw
combined=(NODE_ID=1 PROCESS_ROLES=broker,controller CONTROLLER_LISTENER_NAMES=CONTROLLER CONTROLLER_QUORUM_VOTERS=1@localhost:9093
  LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 GROUP_INITIAL_REBALANCE_DELAY_MS=0)

remove() { docker rm -fv "$node" >/dev/null 2>&1; }
trap 'remove; docker volume rm -f "$node" >/dev/null; rm -rf "$work"' EXIT
start() {
  remove
  docker run -d --network none --name "$node" "$@" >/dev/null
}
inside() { timeout 90 docker exec "$node" "$@"; }
has_id() { [ "$(inside kafka-cluster cluster-id --bootstrap-server "localhost:${1:-9092}")" = "Cluster ID: $id" ]; }

no_variables() {
  start --read-only --cap-drop ALL "$IMAGE" && serving "$node" && round_trip "$node" localhost:9092 &&
    has_logged "$node" 'listening node_id=1 listeners=PLAINTEXT://:9092'
}

health_checks() {
  eventually inside klamm healthcheck && inside bash -ec 'nc -z localhost 9092; echo >/dev/tcp/localhost/9092
    /usr/bin/kafka-topics --bootstrap-server localhost:9092 --list
    /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list
    cub kafka-ready -b localhost:9092 1 60
    ! cub kafka-ready -b localhost:9092 2 1'
}

queue() {
  inside bash -ec 'at=(--bootstrap-server localhost:9092); jobs=("${at[@]}" --topic jobs --group workers)
    echo job | kafka-console-producer.sh "${at[@]}" --topic jobs
    kafka-share-groups.sh "${jobs[@]}" --reset-offsets --to-earliest --execute
    [ "$(kafka-console-share-consumer.sh "${jobs[@]}" --max-messages 1 --timeout-ms 30000)" = job ]
    kafka-streams-groups.sh "${at[@]}" --list'
}

stops() { docker stop -t 60 "$node" && [ "$(docker wait "$node")" = 0 ]; }

mounted_file() {
  printf 'log.dirs=/tmp/file\ncluster.id=overruled\nadvertised.listeners=PLAINTEXT://localhost:7000\n' >"$work/server.properties"
  chmod -R a+rX "$work"
  start -u appuser -v "$work:/mnt/shared/config:ro" -e CLUSTER_ID=$id "$IMAGE" && serving "$node" && has_id 7000 &&
    inside test -f /tmp/file/meta.properties
}

bitnami() {
  start -u 1001 -v /bitnami "${combined[@]/#/--env=KAFKA_CFG_}" -e KAFKA_KRAFT_CLUSTER_ID=$id "$IMAGE" /entrypoint.sh /run.sh &&
    serving "$node" && has_id && round_trip "$node" localhost:9092 && inside test -d /bitnami/kafka/data/orders-0
}

in_volume() { # in_volume PLACE DIRECTORY OPTION..: the data is in DIRECTORY if a volume is mounted at PLACE
  remove
  docker volume rm -f "$node" >/dev/null && start -v "$node:$1" "${@:3}" "$IMAGE" && serving "$node" &&
    has_logged "$node" "The data is in $2:" && inside test -f "$2/meta.properties" && remove && docker volume rm "$node"
}

http_port() { # http_port ADDRESS: the mounted file moves or closes the port, and the image's health check follows
  echo "klamm.http.listener=$1" >"$work/server.properties"
  chmod -R a+rX "$work"
  start -v "$work:/mnt/shared/config:ro" "$IMAGE" && serving "$node" && ! inside nc -z localhost 9644 &&
    eventually inside klamm container health
}

registry() { # registry OPTION..
  start -e KLAMM_SCHEMA_REGISTRY_LISTENER=:8081 "$@" "$IMAGE" && serving "$node" &&
    docker cp "$here/../schemas/shop/customer.avsc" "$node:/tmp" &&
    inside klamm schema register customers-value /tmp/customer.avsc --registry http://localhost:8081
}

hyphen() {
  docker run --rm --network none -e KAFKA_A-B=1 "$IMAGE" sh -c 'klamm container properties' | grep -x a-b=1
}

copied_script() { # copied_script LINE..: as Testcontainers does, copies a start script into the running container
  printf '%s\n' '#!/bin/bash' "$@" >"$work/start.sh" && chmod 755 "$work/start.sh" &&
    start "${combined[@]/#/--env=KAFKA_}" -e CLUSTER_ID=$id "$IMAGE" sh -c 'until [ -f /tmp/go ]; do sleep 0.1; done; /start.sh' &&
    docker cp "$work/start.sh" "$node:/" && inside touch /tmp/go && serving "$node" && has_id
}

own_command() {
  local options=(-v "$node:/var/lib/kafka/data" "${combined[@]/#/--env=KAFKA_}")
  start "${options[@]}" "$IMAGE" server --override cluster.id=$id && serving "$node" && stops &&
    start "${options[@]}" "$IMAGE" && serving "$node" && has_id &&
    [ "$(inside stat -c %u /var/lib/kafka/data/meta.properties)" = 10001 ]
}

daemon() {
  local file=/opt/kafka/config/server.properties log=/opt/kafka/logs/kafkaServer.out
  start "$IMAGE" sleep infinity && inside kafka-storage.sh format --standalone -t $id -c $file &&
    inside kafka-server-start.sh -daemon $file --override log.retention.hours=5 && eventually inside klamm healthcheck && has_id &&
    inside kafka-configs --bootstrap-server localhost:9092 --describe --all --broker 1 | grep ' log.retention.hours=5' &&
    second_broker && ! inside kafka-server-stop.sh --node-id=3 && ! inside kafka-server-stop.sh --process-role=controller &&
    inside kafka-server-stop.sh --node-id=2 && eventually inside sh -c '! nc -z localhost 7000' && has_id &&
    inside kafka-server-stop.sh && eventually inside grep -q 'stopped$' $log
}

second_broker() {
  docker exec -d "$node" /etc/kafka/docker/run "${combined[@]/#/KAFKA_}" KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker \
    KAFKA_{,ADVERTISED_}LISTENERS=PLAINTEXT://localhost:7000 KAFKA_LOG_DIRS=/tmp/second KLAMM_HTTP_LISTENER=:9645 && eventually has_id 7000
}

derived_listener() {
  start "${combined[@]/#/--env=KAFKA_}" -e KAFKA_PROCESS_ROLES=controller -eKAFKA_{,ADVERTISED_}LISTENERS= -e CLUSTER_ID=$id "$IMAGE" &&
    docker exec -d "$node" /etc/kafka/docker/run KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_LOG_DIRS=/tmp/second \
      KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:7000 KLAMM_HTTP_LISTENER=:9645 && eventually has_id 7000 && has_id 9092
}

refused() { start -e "$1" "$IMAGE" && [ "$(timeout 60 docker wait "$node")" = 1 ] && has_logged "$node" "$2"; }

run_case 'a node starts without variables' no_variables
run_case 'the usual health checks work' health_checks
run_case 'a queue works without any setting' queue
run_case "the image has the system's authorities" inside test -s /etc/ssl/certs/ca-certificates.crt
run_case 'the node stops cleanly' stops
run_case 'variables win over the mounted file' mounted_file
run_case 'a derived listener serves the advertised and the default port' derived_listener
run_case "Bitnami's variables, user and volume" bitnami
run_case "a leftover of Bitnami's doesn't move the data" in_volume /var/lib/kafka/data /var/lib/kafka/data \
  "${combined[@]/#/--env=KAFKA_}" -e ALLOW_PLAINTEXT_LISTENER=yes -e KAFKA_CFG_LOG_DIRS=/bitnami/kafka/data
run_case 'the data goes to the mounted volume' in_volume /bitnami /bitnami/kafka/data "${combined[@]/#/--env=KAFKA_}"
run_case 'the file moves the HTTP port' http_port 127.0.0.1:7000
run_case 'the file closes the HTTP port' http_port ''
run_case 'one variable starts the schema registry' registry
run_case "it also does beside Bitnami's variables" registry "${combined[@]/#/--env=KAFKA_CFG_}"
run_case 'sh passes on a name with a hyphen' hyphen
run_case "a start script for Apache's image" copied_script /etc/kafka/docker/run
run_case "a start script for Confluent's image" copied_script /etc/confluent/docker/run
run_case "a start script that edits Confluent's steps" copied_script 'cd /etc/confluent/docker' '. ./bash-config' \
  'sed -i /ZOOKEEPER/d configure' "echo kafka-storage format -t $id -c /etc/kafka/kafka.properties >>configure" ./configure ./launch
run_case 'the command `server` and the default command use the same volume' own_command
run_case 'format, start in the background, stop' daemon
run_case 'a forbidden PLAINTEXT listener refuses the start' refused ALLOW_PLAINTEXT_LISTENER=no 'all listeners are PLAINTEXT'
run_case 'a TLS listener without a keystore refuses the start' refused KAFKA_CFG_LISTENERS=SSL://:9092 kafka.keystore.jks
result
