# Sourced by tools-side-by-side.sh: kafka-groups, kafka-metadata-quorum, kafka-features, kafka-cluster, kafka-broker-api-versions.

list_all_groups() {
  "$KLAMM_BIN" group reset-offsets -b "$BOOTSTRAP" "$one-for-the-list" --topic "$one" --to-latest --execute >/dev/null &&
    live_only same --sorted $tools.GroupsCommand kafka-groups "${at[@]}" --list && wrote "^$one-for-the-list " &&
    live_only same --sorted $tools.GroupsCommand kafka-groups "${at[@]}" --list --consumer &&
    live_only same --sorted $tools.GroupsCommand kafka-groups "${at[@]}" --list --group-type classic &&
    same $tools.GroupsCommand kafka-groups "${at[@]}" && same $tools.GroupsCommand kafka-groups "${at[@]}" --list --group-type nonsense
}
quorum_status() {
  live_only same --quorum $tools.MetadataQuorumCommand kafka-metadata-quorum "${at[@]}" describe --status &&
    wrote '^CurrentVoters: +\[\{"id": 1, "directoryId": "' &&
    same $tools.MetadataQuorumCommand kafka-metadata-quorum "${at[@]}" describe
}
quorum_replication() {
  same --quorum $tools.MetadataQuorumCommand kafka-metadata-quorum "${at[@]}" describe --replication && wrote 'Leader' &&
    same --quorum $tools.MetadataQuorumCommand kafka-metadata-quorum "${at[@]}" describe --replication --human-readable
}
change_quorum() {
  local quorum=(same "$tools.MetadataQuorumCommand" kafka-metadata-quorum "${at[@]}") directory=MkU3OEVBNTcwNTJENDM2Qg
  mkdir -p "$WORK/controller" &&
    printf '%s\n' version=1 node.id=77 "cluster.id=$directory" "directory.id=$directory" >"$WORK/controller/meta.properties" &&
    printf '%s\n' node.id=77 process.roles=controller "log.dirs=$WORK/controller" controller.listener.names=CONTROLLER \
      listeners=CONTROLLER://:9093 >"$WORK/controller.properties" &&
    "${quorum[@]}" --command-config "$WORK/controller.properties" add-controller --dry-run && wrote 'CONTROLLER://localhost:9093$' &&
    "${quorum[@]}" remove-controller -i 77 -d $directory --unregister --dry-run && wrote '^DRY RUN of unregistering' &&
    "${quorum[@]}" remove-controller -i 77 -d $directory && "${quorum[@]}" add-controller
}
features() { same $tools.FeatureCommand kafka-features "${at[@]}" describe && wrote '^Feature: metadata.version'; }
update_features() {
  same $tools.FeatureCommand kafka-features "${at[@]}" upgrade --feature group.version=1 --dry-run &&
    same $tools.FeatureCommand kafka-features "${at[@]}" upgrade --feature group.version=99 && wrote '^Could not upgrade group.version to 99' &&
    same $tools.FeatureCommand kafka-features "${at[@]}" upgrade --feature group.version && same $tools.FeatureCommand kafka-features "${at[@]}" upgrade
}
cluster_tool() {
  same $tools.ClusterTool kafka-cluster cluster-id "${at[@]}" && wrote '^Cluster ID: ' &&
    live_only same --sorted $tools.ClusterTool kafka-cluster list-endpoints "${at[@]}" && wrote 'unfenced' &&
    live_only same --sorted $tools.ClusterTool kafka-cluster list-endpoints -b "$BOOTSTRAP" --include-fenced-brokers &&
    same $tools.ClusterTool kafka-cluster nonsense && same $tools.ClusterTool kafka-cluster cluster-id "${at[@]}" --id 1 &&
    same $tools.ClusterTool kafka-cluster unregister-controller "${at[@]}" --id 77 && wrote 'no longer registered'
}
api_versions() {
  same --sorted $tools.BrokerApiVersionsCommand kafka-broker-api-versions "${at[@]}" && wrote 'Fetch\(1\): 4 to 1[0-9] \[usable: ' &&
    same $tools.ClusterTool kafka-cluster api-versions "${at[@]}" && wrote 'UnregisterController'
}

check 'kafka-groups' list_all_groups
check 'kafka-metadata-quorum describe --status' quorum_status
live_only check 'kafka-metadata-quorum describe --replication' quorum_replication
check 'kafka-metadata-quorum add-controller and remove-controller' change_quorum
live_only check 'kafka-features describe' features
check 'kafka-features upgrade' update_features
check 'kafka-cluster' cluster_tool
live_only check 'kafka-broker-api-versions' api_versions
