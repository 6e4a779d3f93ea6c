//! Tests when records are synced, and which acknowledgements wait for the sync. Time is simulated. If the records are
//! synced in less than [`ROUND`], the periodic sync can't have done it.

use std::sync::Arc;
use std::time::Duration;

use metadata::PartitionRegistration;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use tokio::time::{Instant, sleep};
use types::{BrokerId, FollowId, LeaderEpoch, PartitionEpoch, PartitionIndex};

use super::super::Appended;
use super::*;
use crate::partition::{AckQueue, FollowTurn};
use crate::testing::LoneReplicas;

/// The earliest time at which the periodic sync runs.
const ROUND: Duration = Duration::from_secs(5);

fn partition(lone: &LoneReplicas) -> Arc<Partition> {
    let replicas = &lone.replicas;
    replicas.partition_by_name("a", PartitionIndex(0)).unwrap()
}

fn set_flush(partition: &Partition, messages: Option<i64>, ms: Option<i64>) {
    let mut settings = (*partition.settings()).clone();
    let log = Arc::make_mut(&mut settings.log);
    (log.flush_messages, log.flush_ms) = (messages, ms);
    partition.apply_settings(settings);
}

fn append(partition: &Partition) -> Appended {
    let mut batch = BatchBuilder::new();
    batch.append(NewRecord::new(partition.shared.clock.now(), "k", "v"));
    let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
    partition.append(batch, Acks::All, None).unwrap()
}

/// Waits until all records are synced, and returns how long that took.
async fn synced(partition: &Partition) -> Duration {
    let began = Instant::now();
    while partition.has_unsynced() {
        sleep(Duration::from_millis(1)).await;
    }
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn only_flush_messages_1_makes_an_acknowledgement_wait_for_the_sync() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    for (messages, ms) in [(Some(10_000), None), (None, Some(1000)), (Some(2), Some(0))] {
        set_flush(&partition, messages, ms);
        let appended = append(&partition);
        assert!(partition.has_unsynced());
        assert_eq!(
            partition.status().high_watermark,
            appended.end_offset,
            "{messages:?} {ms:?}"
        );
        appended.committed().await.unwrap();
    }
    for ms in [None, Some(1000)] {
        set_flush(&partition, Some(1), ms);
        let appended = append(&partition);
        assert!(partition.status().high_watermark < appended.end_offset);
        let began = Instant::now();
        appended.committed().await.unwrap();
        assert!(!partition.has_unsynced() && began.elapsed() < ROUND);
    }
}

#[tokio::test(start_paused = true)]
async fn the_background_syncs_by_count_and_by_time() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    set_flush(&partition, Some(3), None);
    let _ = (append(&partition), append(&partition));
    sleep(Duration::from_secs(1)).await;
    assert!(partition.has_unsynced(), "the third record hasn't come");
    let _ = append(&partition);
    assert!(synced(&partition).await < Duration::from_secs(1));
    set_flush(&partition, None, Some(1000));
    for _ in 0..2 {
        let _ = append(&partition);
        sleep(Duration::from_millis(500)).await;
        assert!(partition.has_unsynced(), "the second isn't over");
        let _ = append(&partition);
        assert!(
            synced(&partition).await <= Duration::from_millis(510),
            "the first record has waited too long"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_waits_for_a_sync_is_answered_when_the_setting_no_longer_asks_for_it() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    set_flush(&partition, Some(1), None);
    let appended = append(&partition);
    set_flush(&partition, Some(10_000), None);
    let is_waiting = partition.status().high_watermark < appended.end_offset;
    assert!(is_waiting, "the disk may still have the promise to sync");
    lone.replicas.write_checkpoints(0).unwrap();
    assert!(partition.has_unsynced(), "nothing has run meanwhile");
    assert_eq!(partition.status().high_watermark, appended.end_offset);
    appended.committed().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn what_was_written_before_is_synced_at_once_when_acknowledgements_begin_to_wait_for_it() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    let _ = append(&partition);
    assert!(partition.has_unsynced());
    set_flush(&partition, Some(1), None);
    assert!(synced(&partition).await < Duration::from_secs(1));
    // Simulates a new leader that has unsynced records from before a restart.
    set_flush(&partition, None, None);
    let _ = append(&partition);
    let mut settings = (*partition.settings()).clone();
    Arc::make_mut(&mut settings.log).flush_messages = Some(1);
    partition.lock().settings = Arc::new(settings);
    partition.apply_registration(&registration(&lone, &partition, BrokerId(1)));
    assert!(synced(&partition).await < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn a_follower_acknowledges_what_is_written_unless_flush_messages_is_1() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    let _ = append(&partition);
    partition.apply_registration(&registration(&lone, &partition, BrokerId(2)));
    let turn = FollowTurn {
        partition: Arc::clone(&partition),
        leader_epoch: LeaderEpoch(7),
        number: 1,
    };
    let (acks, follow) = (Arc::new(AckQueue::default()), FollowId(1));
    let acknowledged = || partition.current_ack(follow).unwrap().acknowledgeable_end;
    partition.begin_turn(&turn);
    partition.begin_follow(&turn, follow, &acks).unwrap();
    set_flush(&partition, Some(1), None);
    assert_eq!(acknowledged(), Offset(0));
    acks.drain();
    set_flush(&partition, Some(10_000), Some(1000));
    assert_eq!(acknowledged(), Offset(0), "the disk may still have the promise to sync");
    acks.drain();
    lone.replicas.write_checkpoints(0).unwrap();
    assert_eq!(acknowledged(), Offset(1));
    assert!(acks.drain().contains(&follow), "the leader is told at once");
}

#[tokio::test(start_paused = true)]
async fn a_follower_syncs_the_rest_of_its_log_after_a_truncation() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    let (kept, _) = (append(&partition), append(&partition));
    partition.apply_registration(&registration(&lone, &partition, BrokerId(2)));
    let turn = FollowTurn {
        partition: Arc::clone(&partition),
        leader_epoch: LeaderEpoch(7),
        number: 1,
    };
    partition.begin_turn(&turn);
    partition.begin_follow(&turn, FollowId(1), &Arc::default()).unwrap();
    // Changing the settings directly doesn't request a sync. This simulates a pending sync that the truncation cancels.
    let mut settings = (*partition.settings()).clone();
    Arc::make_mut(&mut settings.log).flush_messages = Some(1);
    partition.lock().settings = Arc::new(settings);
    let answer = rpc::proto::FollowTruncate {
        follow_id: 1,
        end_offset: kept.end_offset.0,
        deleted_below: i64::MAX,
        ..Default::default()
    };
    partition.on_truncate(&answer).unwrap();
    assert!(synced(&partition).await < Duration::from_secs(1));
}

fn registration(lone: &LoneReplicas, partition: &Partition, leader: BrokerId) -> PartitionRegistration {
    let image = lone.shared.image.load();
    PartitionRegistration {
        leader: Some(leader),
        leader_epoch: LeaderEpoch(7),
        partition_epoch: PartitionEpoch(7),
        ..(**image.partition(partition.id()).unwrap()).clone()
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_log_with_few_new_bytes_waits_for_its_turn() {
    let lone = LoneReplicas::with_topics(&["a"]).await;
    let partition = partition(&lone);
    let _ = append(&partition);
    assert_eq!(partition.sync_need(), Some(SyncNeed::Now), "its files are new");
    partition.flush().unwrap();
    assert_eq!(partition.sync_need(), None);
    let _ = append(&partition);
    for (messages, ms, need) in [
        (Some(1), None, SyncNeed::Now),
        (None, Some(5000), SyncNeed::Now),
        (None, None, SyncNeed::InTurn),
    ] {
        set_flush(&partition, messages, ms);
        assert_eq!(partition.sync_need(), Some(need), "{messages:?} {ms:?}");
    }
    for _ in 0..4 {
        assert_eq!(partition.sync_need(), Some(SyncNeed::InTurn));
        let mut batch = BatchBuilder::new();
        batch.append(NewRecord::new(partition.shared.clock.now(), "k", vec![0_u8; 512 << 10]));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        let _ = partition.append(batch, Acks::All, None).unwrap();
    }
    assert_eq!(partition.sync_need(), Some(SyncNeed::Now));
}

#[tokio::test(start_paused = true)]
async fn a_journal_that_would_fill_within_a_round_is_checkpointed_early() {
    let disk = Arc::new(storage::testing::MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a"], &["/data"], disk, crate::BlockingPool::Inline).await;
    lone.replicas.logs().enable_journals();
    let partition = partition(&lone);
    set_flush(&partition, Some(1), None);
    let (began, mut own_syncs) = (Instant::now(), 0);
    // The journal has room for 256 commits.
    for _ in 0..1_000 {
        let appended = append(&partition);
        let end = appended.end_offset;
        appended.committed().await.unwrap();
        sleep(Duration::from_millis(2)).await;
        own_syncs += u32::from(partition.recovery_point() == end);
    }
    assert!(began.elapsed() < ROUND && (1..20).contains(&own_syncs), "{own_syncs}");
}
