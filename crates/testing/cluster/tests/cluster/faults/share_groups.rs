//! A share group on three nodes, while its group coordinator is killed.

use cluster::{Cluster, ClusterBuilder, TopicSpec};

/// The key of a share-partition's state joins its parts with colons, too.
const GROUP: &str = "a:b";

fn succeed(cluster: &Cluster, arguments: &[&str]) {
    let output = cluster.klamm(arguments).unwrap();
    assert!(output.status.success(), "klamm {arguments:?}: {output:?}");
}

/// Joins the group, accepts one record, and leaves.
fn assert_next(cluster: &Cluster, value: &str) {
    let record = cluster.klamm_json(&["consume", "jobs", "--share", "-g", GROUP, "-n", "1"]);
    assert_eq!(record.unwrap()["value"], value);
}

#[test]
fn a_group_outlives_its_coordinator_and_a_deleted_one_starts_afresh() {
    let mut cluster = ClusterBuilder::new(3)
        .property("offsets.topic.num.partitions", "1")
        .property("share.coordinator.state.topic.num.partitions", "1")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new("jobs", 1, 3)).unwrap();
    let earliest = [
        "config",
        "alter",
        "group",
        GROUP,
        "-c",
        "share.auto.offset.reset=earliest",
    ];
    succeed(&cluster, &earliest);
    succeed(&cluster, &["produce", "jobs", "a", "b", "c"]);
    assert_next(&cluster, "a");

    let coordinator = cluster.coordinator(GROUP).unwrap();
    cluster.kill9(coordinator).unwrap();
    assert_next(&cluster, "b");

    // The partition's leader has the old state in memory, and must drop it.
    succeed(&cluster, &["group", "delete", GROUP]);
    succeed(&cluster, &earliest);
    assert_next(&cluster, "a");
}
