//! `klamm group undo`, and the offsets of an undeleted topic (UNDO-4).

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::{Offset, TopicPartitionList};
use serde_json::Value;

fn start(nodes: ClusterBuilder, topic: &TopicSpec) -> Cluster {
    let cluster = nodes
        .property("offsets.topic.num.partitions", "1")
        .property("share.coordinator.state.topic.num.partitions", "1")
        .start()
        .unwrap();
    cluster.create_topic(topic).unwrap();
    run(&cluster, "produce jobs a b c d e");
    cluster
}

/// Returns the standard error of a command that succeeds.
#[track_caller]
fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    assert!(output.status.success(), "klamm {line}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// The result of a command that can be repeated, once the partition has a leader that tells its offsets.
fn read(cluster: &Cluster, line: &str) -> Value {
    wait_until(line, 60, || {
        cluster.klamm_json(&Vec::from_iter(line.split(' '))).map(Some)
    })
    .unwrap()
}

fn offset(cluster: &Cluster, group: &str) -> Option<i64> {
    read(cluster, &format!("group reset-offsets {group} -t jobs --to-latest"))["partitions"][0]["before"].as_i64()
}

/// Resets `billing` or the share group `workers`, and returns the command of the hint.
fn reset(cluster: &Cluster, group: &str, offset: i64) -> String {
    let kind = if group == "workers" { " --share" } else { "" };
    let notes = run(
        cluster,
        &format!("group reset-offsets {group} -t jobs --to-offset {offset} --execute{kind}"),
    );
    notes
        .lines()
        .find_map(|line| line.split_once(": klamm "))
        .unwrap()
        .1
        .to_owned()
}

#[test]
fn resets_and_deletions_of_both_kinds_of_group_are_undone() {
    let cluster = start(ClusterBuilder::new(1), &TopicSpec::new("jobs", 1, 1));
    for group in ["billing", "workers"] {
        let undo_latest = format!("group undo {group} --execute");
        let [to_none, to_three, _] = [3, 0, 5].map(|offset| reset(&cluster, group, offset));
        for (line, expected) in [
            (format!("group undo {group}"), Some(5)),
            (to_three, Some(3)),
            (undo_latest.clone(), Some(5)),
            (format!("group delete-offsets {group} -t jobs"), None),
            (undo_latest.clone(), Some(5)),
            (format!("group delete {group}"), None),
            (undo_latest, Some(5)),
            (to_none, None),
        ] {
            run(&cluster, &line);
            assert_eq!(offset(&cluster, group), expected, "{line}");
        }
    }
    assert_eq!(cluster.error_lines(&[]), Vec::<String>::new());
}

/// Commits for `billing` without a member, from a new client with librdkafka's default id.
fn commit_alone(cluster: &Cluster, offsets: &[i64]) {
    let client: BaseConsumer = cluster.client().set("group.id", "billing").create().unwrap();
    for offset in offsets {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset("jobs", 0, Offset::Offset(*offset)).unwrap();
        wait_until("a commit", 60, || Ok(Some(client.commit(&list, CommitMode::Sync)?))).unwrap();
    }
}

#[test]
fn an_undo_takes_back_a_reset_and_not_the_progress_of_a_standalone_consumer() {
    let cluster = start(ClusterBuilder::new(1), &TopicSpec::new("jobs", 1, 1));
    assert_eq!(offset(&cluster, "billing"), None);
    commit_alone(&cluster, &[1, 2, 3]);
    commit_alone(&cluster, &[5]);
    run(&cluster, "group undo billing --execute");
    assert_eq!(offset(&cluster, "billing"), Some(3));

    commit_alone(&cluster, &[4, 0]);
    let refused = cluster.klamm(&["group", "undo", "billing", "--execute"]).unwrap();
    assert!(!refused.status.success(), "{refused:?}");
    let said = String::from_utf8(refused.stderr).unwrap();
    let option = said.split('`').find(|part| part.starts_with("--at ")).unwrap();
    run(&cluster, &format!("group undo billing {option} --execute"));
    assert_eq!(offset(&cluster, "billing"), Some(3));
}

#[test]
fn a_new_coordinator_brings_a_deleted_group_back() {
    let mut cluster = start(ClusterBuilder::new(3), &TopicSpec::new("jobs", 1, 3));
    assert_eq!(offset(&cluster, "billing"), None);
    reset(&cluster, "billing", 3);
    run(&cluster, "group delete billing");
    let coordinator = cluster.coordinator("billing").unwrap();
    cluster.kill9(coordinator).unwrap();
    let at = read(&cluster, "group undo billing")["changes"][0]["timeMs"].clone();
    // Another broker may still name the dead leader. With a time, the command can be repeated.
    read(&cluster, &format!("group undo billing --at {at} --execute"));
    assert_eq!(offset(&cluster, "billing"), Some(3));
}

#[test]
fn offsets_return_to_the_undeleted_topic_and_never_to_its_namesake() {
    let topic = TopicSpec::new("jobs", 1, 1);
    let mut cluster = start(ClusterBuilder::new(1), &topic);
    reset(&cluster, "billing", 3);
    reset(&cluster, "workers", 3);
    run(&cluster, "topic delete jobs --yes");
    cluster.create_topic(&topic).unwrap();
    run(&cluster, "produce jobs x");
    for group in ["billing", "workers"] {
        assert!(
            !cluster
                .klamm(&["group", "undo", group, "--execute"])
                .unwrap()
                .status
                .success()
        );
        assert_eq!(offset(&cluster, group), None);
        reset(&cluster, group, 1);
    }
    cluster.terminate(1).unwrap();
    cluster.restart(1).unwrap();
    assert_eq!(offset(&cluster, "workers"), Some(1));
    run(&cluster, "topic undelete jobs --replace");
    assert_eq!(offset(&cluster, "billing"), Some(3));
    assert_eq!(
        cluster
            .klamm_json(&["consume", "jobs", "--share", "-g", "workers", "-n", "1"])
            .unwrap()["value"],
        "d"
    );
}
