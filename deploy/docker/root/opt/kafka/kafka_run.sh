#!/bin/bash
# Strimzi's Cluster Operator starts a node with this script. Its pods serve their metrics on port 9404.
set -e
given=$(dirname "$0")/custom-config
klamm kafka-storage format --ignore-formatted --config "$given/server.config" \
  --cluster-id "$(<"$given/cluster.id")" --release-version "$(<"$given/metadata.version")"
export KLAMM_DEFAULT_HTTP_LISTENER=0.0.0.0:9404
# A secured node names topics and groups only on a port that the operator has asked for.
[ "${KAFKA_JMX_EXPORTER_ENABLED:-}" != true ] || set -- --override "klamm.http.listener=$KLAMM_DEFAULT_HTTP_LISTENER" "$@"
exec klamm server "$given/server.config" --ignore-kafka-variables --strimzi "$@"
