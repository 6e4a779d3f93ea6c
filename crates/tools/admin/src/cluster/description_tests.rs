use super::*;
use crate::partitions::LogDirReplica;
use crate::topics::PartitionDescription;

fn topic(partitions: &[(Option<i32>, &[i32], &[i32])]) -> TopicDescription {
    let partitions = (0..)
        .zip(partitions)
        .map(|(partition, (leader, replicas, isr))| PartitionDescription {
            partition,
            leader: *leader,
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            elr: None,
            last_known_elr: None,
            offline_replicas: Vec::new(),
        });
    let mut topic = TopicDescription::new("t".to_owned(), types::Uuid::nil(), false);
    topic.partitions = partitions.collect();
    topic
}

#[test]
fn a_shared_rack_needs_care_only_if_another_one_is_unused() {
    let problems = |racks: &str| {
        let nodes = (1..).zip(racks.chars()).map(|(id, rack)| NodeDescription {
            id,
            rack: (rack != '-').then(|| rack.to_string()),
            fenced: Some(false),
            ..NodeDescription::default()
        });
        let mut cluster = ClusterDescription {
            nodes: nodes.collect(),
            ..ClusterDescription::default()
        };
        let topics = [topic(&[(Some(1), &[1, 2, 3], &[]), (Some(1), &[1, 2, 4], &[])])];
        cluster.add_shared_racks(&topics, &BTreeMap::new());
        String::from_iter(needs_care(&cluster).into_iter().map(|care| care.problem))
    };
    assert_eq!(["----", "aaaa", "abab", "abcd"].map(problems), [""; 4]);
    assert!(problems("abca").starts_with("1 partition (t-1) with several replicas in one rack"));
    assert!(problems("abc-").starts_with("broker 4 has no rack"));
}

#[test]
fn partitions_are_listed_under_their_faults() {
    let topics = [topic(&[
        (Some(1), &[1, 2, 3], &[1, 2, 3]),
        (Some(1), &[1, 2, 3], &[1, 2]),
        (Some(1), &[1, 2, 3], &[1]),
        (None, &[4], &[4]),
        // If `min.insync.replicas` exceeds the number of replicas, it is enough that all replicas are in sync.
        (Some(1), &[1], &[1]),
    ])];
    let min_isr = BTreeMap::from([("t".to_owned(), 2)]);
    let health = PartitionHealth::of(&topics, &min_isr, &BTreeMap::new());
    assert_eq!(health.under_replicated, ["t-1", "t-2"]);
    assert_eq!(health.under_min_isr, ["t-2"]);
    assert_eq!(health.offline, ["t-3"]);
    assert_eq!(health.lagging_nodes, BTreeSet::from([2, 3, 4]));
}

#[test]
fn replicas_that_a_reassignment_adds_are_not_missing() {
    let topics = [topic(&[
        (Some(1), &[4, 1, 2, 3], &[1, 2, 3]),
        (Some(1), &[4, 1, 2, 3], &[1, 2]),
    ])];
    let moving = (0..2).map(|partition| {
        let moving = Reassignment {
            topic: "t".to_owned(),
            partition,
            replicas: vec![4, 1, 2, 3],
            adding: vec![4],
            removing: vec![3],
        };
        (moving.place(), moving)
    });
    let health = PartitionHealth::of(&topics, &BTreeMap::new(), &moving.collect());
    assert_eq!(health.moving, ["t-0", "t-1"]);
    assert_eq!(health.under_replicated, ["t-1"]);
    assert_eq!(health.lagging_nodes, BTreeSet::from([3]));
}

#[test]
fn a_directory_without_usable_bytes_is_full() {
    let replica = |topic: &str, size| LogDirReplica {
        place: (topic.to_owned(), 0),
        size,
        offset_lag: 0,
        is_future: false,
    };
    let directory = |error_code, usable_bytes| LogDir {
        path: "/data".to_owned(),
        error_code,
        usable_bytes,
        total_bytes: None,
        replicas: vec![
            replica("small", 1),
            replica("large", 5),
            replica("__consumer_offsets", 9),
        ],
    };
    let full = LogDirHealth::of(&directory(0, Some(0)));
    assert_eq!(
        (full.state, full.largest_topic.as_deref()),
        (LogDirState::Full, Some("large"))
    );
    assert_eq!(LogDirHealth::of(&directory(0, None)).state, LogDirState::Online);
    assert_eq!(LogDirHealth::of(&directory(56, None)).state, LogDirState::Offline);
}
