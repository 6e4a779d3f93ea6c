//! The work of loading and expiring many offsets.

use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName};

use super::shell::Shell;
use crate::record::{CommittedOffset, RecordKey};
use crate::*;

fn commit(group: usize, partition: i32, at: TimestampMs) -> CoordinatorRecord {
    let key = RecordKey::encode_offset_commit(&format!("g{group:06}"), &TopicName::new("t"), PartitionIndex(partition));
    let value = CommittedOffset {
        offset: Offset(1),
        leader_epoch: LeaderEpoch::NONE,
        metadata: String::new(),
        commit_timestamp: at,
        expire_timestamp: None,
        topic_id: None,
        mirror: None,
        first_count: None,
    };
    CoordinatorRecord::put(key, value.encode())
}

#[test]
fn loading_a_repeated_commit_allocates_nothing() {
    let mut shell = Shell::new(GroupConfig::default());
    let [once, often] = [1, 100].map(|commits| {
        shell.log = vec![commit(0, 0, shell.now); commits];
        allocation_counter::measure(|| drop(shell.loaded())).count_total
    });
    assert_eq!(once, often);
}

#[test]
fn the_search_for_deleted_topics_looks_each_topic_up_once() {
    let mut shell = Shell::new(GroupConfig::default());
    shell.log = (0..100).map(|group| commit(group, 0, shell.now)).collect();
    assert_eq!(
        shell.loaded().missing_topics(&shell.cluster),
        [CommittedTopic::Name(TopicName::new("t"))]
    );
    assert_eq!(shell.cluster.lookups.get(), 1);
}

#[test]
fn expiry_continues_where_a_full_batch_has_ended() {
    let mut shell = Shell::new(GroupConfig::default());
    let long_ago = shell.now.plus_ms(-shell.config.offsets_retention_ms);
    shell.log = (0..100).map(|group| commit(group, 0, shell.now)).collect();
    shell
        .log
        .extend((0..4_500).map(|partition| commit(98, partition, long_ago)));
    shell.log.push(commit(99, 0, long_ago));
    shell.fail_over(shell.log.len());
    shell.pass(shell.config.offsets_retention_check_interval_ms + 10);
    assert_eq!(shell.shard.offset_count(), 98);
    assert!(shell.cluster.lookups.get() < 110, "{:?}", shell.cluster.lookups);
}
