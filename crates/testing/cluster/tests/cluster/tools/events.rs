//! What the cluster remembers for its operator: the list of events, and an internal topic that it has refused.

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer as _};

#[track_caller]
fn run(cluster: &Cluster, line: &str) {
    let line = format!("{line} --bootstrap-server {}", cluster.bootstrap());
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

/// Waits until `klamm cluster COMMAND` prints all of `texts`.
#[track_caller]
fn see(cluster: &Cluster, command: &str, texts: &[&str]) {
    wait_until(command, 60, || {
        let output = cluster.klamm(&["cluster", command, "--bootstrap-server", &cluster.bootstrap()])?;
        let shown = String::from_utf8(output.stdout)?;
        ensure!(texts.iter().all(|text| shown.contains(text)), "{shown}");
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn deletions_are_logged_with_their_user_and_listed_after_a_crash() {
    let mut cluster = Cluster::start(1).unwrap();
    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &file,
        r#"{"version":1,"partitions":[{"topic":"t","partition":0,"offset":-1}]}"#,
    )
    .unwrap();
    run(
        &cluster,
        "group reset-offsets g -t t --execute --to-offset 0 --timeout=60s",
    );
    run(&cluster, "kafka-consumer-groups --delete-offsets --group g --topic t");
    run(
        &cluster,
        "group reset-offsets h -t t --execute --to-offset 0 --timeout=60s",
    );
    run(&cluster, "kafka-consumer-groups --delete --group h");
    run(
        &cluster,
        &format!("kafka-delete-records --offset-json-file {}", file.path().display()),
    );
    run(&cluster, "kafka-topics --delete --topic t");
    let changes = [
        "created topic t with 1 partition",
        "reset group g in topic t to offset 0 in partition 0",
        "deleted offsets of group g in topic t",
        "deleted group h",
        "deleted the records of topic t before offset 0 in partition 0",
        "deleted topic t",
    ];
    see(&cluster, "events", &changes);
    for action in [
        "deleted offsets",
        "deleted a group",
        "deleted records",
        "deleted a topic",
    ] {
        wait_until(action, 60, || {
            let is_signed = |line: &str| line.contains(action) && line.contains("User:ANONYMOUS");
            Ok(cluster.nodes()[0].log().lines().any(is_signed).then_some(()))
        })
        .unwrap();
    }

    cluster.kill9(1).unwrap();
    cluster.restart(1).unwrap();
    see(&cluster, "events", &["broker 1 left", "broker 1 returned"]);
    see(&cluster, "events", &changes);
    let listed = cluster
        .klamm_json(&["cluster", "events", "--kind", "deletion", "--since", "1d"])
        .unwrap();
    assert_eq!(listed["events"][0]["topic"], "t");
    assert_eq!(listed["events"][0]["principal"], "User:ANONYMOUS");
}

#[test]
fn describe_says_why_no_group_can_start() {
    let cluster = ClusterBuilder::new(1)
        .property("offsets.topic.replication.factor", "3")
        .start()
        .unwrap();
    let consumer: BaseConsumer = cluster.client().set("group.id", "g").create().unwrap();
    consumer.subscribe(&["t"]).unwrap();
    see(
        &cluster,
        "describe",
        &["no group can start", "lower offsets.topic.replication.factor"],
    );
}
