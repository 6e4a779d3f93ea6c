#!/usr/bin/env bash
# The controller listeners (KIP-919): Java's Admin client, and without QUICK Kafka's tools beside Klamm's. Needs BOOTSTRAP, KLAMM_BIN and WORK.
# shellcheck source-path=SCRIPTDIR
set -uo pipefail
. "$(dirname "$0")/../check.sh"
. "$(dirname "$0")/jars.sh"
. "$(dirname "$0")/../same-output.sh"
# The tools' jars have the class MetadataVersion.
folder=$(jars tools "$TOOLS_VERSION" tools) || exit
classes=$WORK/controllers
compile -proc:none -d "$classes" -cp "$folder/*" "$java_folder"/{of-3.1/Release,Clients,Controllers}.java || exit
timeout 200 java -Xmx256m "${cheap_jvm[@]}" -cp "$classes:$folder/*" Controllers "$BOOTSTRAP" || exit
[ -z "${QUICK:-}" ] || exit 0

read -r standby address < <(klamm_tool quorum describe -b "$BOOTSTRAP" | awk '$2 == "voter" { print $1, $4 }')
at=(--bootstrap-controller "$address")
tools=org.apache.kafka.tools

quorum() { same --quorum $tools.MetadataQuorumCommand kafka-metadata-quorum "${at[@]}" describe --status && wrote '^LeaderId: +[1-3]'; }
cluster() {
  same --sorted $tools.ClusterTool kafka-cluster list-endpoints "${at[@]}" && wrote "^$standby .* ${address#*:} .* controller" &&
    same $tools.ClusterTool kafka-cluster list-endpoints "${at[@]}" --include-fenced-brokers &&
    same $tools.ClusterTool kafka-cluster cluster-id -C "$address" && wrote '^Cluster ID: ' &&
    same $tools.ClusterTool kafka-cluster cluster-id -C "$BOOTSTRAP" &&
    same $tools.ClusterTool kafka-cluster api-versions "${at[@]}" && wrote 'UnregisterController\(94\): 0 ' &&
    same $tools.ClusterTool kafka-cluster unregister-controller "${at[@]}" --id "$standby"
}
features() {
  same $tools.FeatureCommand kafka-features "${at[@]}" describe --node-id "$standby" && wrote '^Feature: metadata.version' &&
    same $tools.FeatureCommand kafka-features "${at[@]}" upgrade --feature group.version=1 && wrote 'was upgraded'
}
configs() {
  local line=("$tools.ConfigCommand" kafka-configs "${at[@]}" --entity-type brokers --entity-name "$standby")
  same "${line[@]}" --alter --add-config message.max.bytes=2000000 &&
    same "${line[@]}" --describe && wrote 'message.max.bytes=2000000' &&
    same "${line[@]}" --alter --delete-config message.max.bytes && wrote '^Completed'
}
reassign() {
  local line=("$tools.reassign.ReassignPartitionsCommand" kafka-reassign-partitions "${at[@]}") plan=$WORK/cancel.json topic=cancel-$$
  echo '{"version":1,"partitions":[{"topic":"'$topic'","partition":0,"replicas":[1,2]}]}' >"$plan"
  klamm_tool topic create "$topic" -b "$BOOTSTRAP" &&
    same "${line[@]}" --list && wrote '^No partition reassignments' &&
    same "${line[@]}" --cancel --reassignment-json-file "$plan" && wrote '^Clearing topic-level'
}
# The cluster has no authorizer. diff/controllers compares the answers with one.
acls() { same --no-trace $tools.AclCommand kafka-acls "${at[@]}" --list && wrote SecurityDisabledException; }

check 'kafka-metadata-quorum' quorum
check 'kafka-cluster' cluster
check 'kafka-features' features
check 'kafka-configs' configs
check 'kafka-reassign-partitions' reassign
check 'kafka-acls' acls
finish_part
