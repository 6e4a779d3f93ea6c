use std::io::ErrorKind;

use bytes::Bytes;
use metadata::proto::FindingKind;
use storage::testing::Operation;
use tokio::time::sleep;
use types::{BrokerId, Offset, PartitionIndex};

use super::pair::Side;
use super::*;

const TEN: [(&str, Option<&str>); 10] = [("k", Some("v")); 10];

fn stuck(side: &Side) -> Vec<String> {
    let findings = side.lone.shared.findings.all().into_iter();
    let stuck = findings.filter(|finding| finding.kind() == FindingKind::ReplicaStuck);
    stuck.map(|finding| finding.reason).collect()
}

async fn move_to_other_directory(side: &Side) {
    let to = 1 - side.partition.directory();
    side.lone.replicas.alter_directory("a", PartitionIndex(0), to).unwrap();
    while side.partition.directory() != to {
        sleep(Duration::from_millis(1)).await;
    }
}

/// A leader with three batches of ten records and the log start offset 15, and a follower with `copied` batches.
async fn deleted_into_a_batch(copied: usize) -> (Side, Side) {
    let (leader, follower) = (Side::new().await, Side::new().await);
    leader.lead(1);
    (0..copied).for_each(|_| leader.append(&TEN));
    follower.follow(&leader).await;
    (copied..3).for_each(|_| leader.append(&TEN));
    leader.partition.delete_records(Offset(15)).unwrap();
    (leader, follower)
}

#[tokio::test(start_paused = true)]
async fn a_follower_copies_a_log_that_starts_inside_a_batch() {
    for copied in 0..=3 {
        let (leader, follower) = deleted_into_a_batch(copied).await;
        // One request may restart the log, and one may fetch the states of deleted producers.
        assert!(follower.follow(&leader).await <= 3);
        assert_eq!(follower.offsets(), (15, 30));
        // The copy serves the next one after a move and a kill.
        move_to_other_directory(&follower).await;
        let (second, third) = (follower.restarted().await, Side::new().await);
        second.lead(2);
        third.follow(&second).await;
        assert_eq!((second.offsets(), third.offsets()), ((15, 30), (15, 30)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_diverged_below_the_log_start_copies_the_whole_batch() {
    for own in [3, 5, 7] {
        let (leader, follower) = (Side::new().await, Side::new().await);
        follower.lead(1);
        follower.append(&TEN);
        follower.append(&TEN[..own]);
        leader.lead(2);
        (0..3).for_each(|_| leader.append(&TEN));
        leader.partition.delete_records(Offset(15)).unwrap();
        follower.follow(&leader).await;
        assert_eq!(follower.offsets(), (15, 30), "{own}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_refuses_every_batch_backs_off_and_is_a_finding_until_it_progresses() {
    let (leader, follower) = deleted_into_a_batch(0).await;
    bugs::plant(Some(bugs::Bug::RefuseBatchBeforeLogStart));
    let requests = follower.follow(&leader).await;
    bugs::plant(None);
    assert!(requests < 80, "{requests} requests in a minute");
    assert_eq!(follower.offsets(), (15, 15));
    assert!(stuck(&follower)[0].contains("starts at offset 10"));
    follower.follow(&leader).await;
    assert_eq!(stuck(&follower), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_a_failing_write_names_the_error_until_its_role_changes() {
    let (leader, follower) = deleted_into_a_batch(2).await;
    follower.disk.set_capacity(Some(0));
    follower.disk.fail(Operation::Write, "/a-0/", ErrorKind::StorageFull);
    assert!(follower.follow(&leader).await < 130);
    assert_eq!(stuck(&follower), ["the log directory is full"]);
    follower.lead(2);
    assert_eq!(stuck(&follower), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_small_push_to_a_synced_log_is_acknowledged_once_and_a_large_one_frees_the_window_first() {
    for (records, ends) in [(10, vec![10]), (1_000, vec![0, 1_000])] {
        let (leader, follower) = (Side::new().await, Side::new().await);
        let mut settings = (*follower.partition.settings()).clone();
        Arc::make_mut(&mut settings.log).flush_messages = Some(1);
        follower.partition.apply_settings(settings);
        leader.lead(1);
        leader.append(&vec![TEN[0]; records]);
        follower.follow(&leader).await;
        assert_eq!(Vec::from_iter(follower.acks.borrow().iter().map(|ack| ack.end)), ends);
    }
}

#[tokio::test(start_paused = true)]
async fn old_records_wait_for_their_turn_and_later_ones_keep_their_place() {
    let (leader, follower) = (Side::new().await, Side::new().await);
    leader.lead(1);
    leader.append(&TEN);
    let other_repair = follower.partition.repair_turns().take(1 << 20).await;
    let during = async {
        for _ in 0..3 {
            sleep(Duration::from_secs(1)).await;
            leader.append(&TEN);
        }
        assert_eq!(follower.offsets(), (0, 0));
        drop(other_repair);
        sleep(Duration::from_millis(100)).await;
        assert_eq!(follower.offsets(), (0, 40));
    };
    assert_eq!(tokio::join!(follower.follow(&leader), during).0, 1);
}

#[tokio::test(start_paused = true)]
async fn a_member_of_the_isr_needs_no_turn() {
    let (leader, follower) = (Side::new().await, Side::new().await);
    leader.assign_with_isr(1, 1, vec![BrokerId(1), BrokerId(2)]);
    leader.append(&TEN);
    let (_other_repair, began) = (follower.partition.repair_turns().take(1 << 20).await, Instant::now());
    follower.follow_until(&leader, || follower.offsets().1 > 0).await;
    assert!(began.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn a_move_between_directories_waits_for_its_turn_on_both() {
    let side = Side::new().await;
    for directory in &side.lone.shared.directories {
        let (other_repair, began) = (directory.repairs.take(1 << 20).await, Instant::now());
        let release = async {
            sleep(Duration::from_secs(1)).await;
            drop(other_repair);
        };
        let moved = async {
            move_to_other_directory(&side).await;
            began.elapsed().as_secs()
        };
        assert_eq!(tokio::join!(moved, release).0, 1);
        sleep(Duration::from_secs(10)).await;
    }
}

/// A leader that has deleted a key and removed its tombstone, and a follower that was away meanwhile.
async fn away_during_a_deletion() -> (Side, Side) {
    let (leader, follower) = (Side::new().await, Side::new().await);
    leader.lead(0);
    leader.append(&[("k", Some("old")), ("stays", Some("v"))]);
    follower.follow(&leader).await;
    leader.append(&[("also", Some("v"))]);
    leader.append(&[("k", None)]);
    leader.compact();
    leader.compact();
    (leader, follower)
}

fn has_deleted_key(side: &Side) -> bool {
    side.table().contains_key(&Bytes::from("k"))
}

#[tokio::test(start_paused = true)]
async fn a_deleted_key_does_not_come_back_from_an_old_log() {
    let (leader, follower) = away_during_a_deletion().await;
    assert!(has_deleted_key(&follower));
    // The horizon survives a move and a kill, and passes to a new replica.
    move_to_other_directory(&leader).await;
    let (second, third) = (leader.restarted().await, Side::new().await);
    second.lead(2);
    third.follow(&second).await;
    let third = third.restarted().await;
    third.lead(3);
    follower.follow(&third).await;
    assert_eq!(follower.table(), leader.table());
    assert!(!has_deleted_key(&follower));
    assert_eq!(follower.lone.shared.findings.all(), []);
}

#[tokio::test(start_paused = true)]
async fn an_old_log_gets_no_records_while_the_leader_has_an_old_isr() {
    let (leader, follower) = away_during_a_deletion().await;
    let before = follower.offsets();
    leader.assign_with_isr(1, 1, vec![BrokerId(1), BrokerId(2)]);
    follower.follow(&leader).await;
    assert_eq!(follower.offsets(), before);
    leader.lead(2);
    follower.follow(&leader).await;
    assert_eq!(follower.table(), leader.table());
}

#[tokio::test(start_paused = true)]
async fn without_the_horizon_a_deleted_key_comes_back() {
    let (leader, follower) = away_during_a_deletion().await;
    bugs::plant(Some(bugs::Bug::OldLogMissesTombstones));
    follower.follow(&leader).await;
    bugs::plant(None);
    assert!(has_deleted_key(&follower));
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_copy_of_a_compacted_log_continues() {
    let (leader, _) = away_during_a_deletion().await;
    let follower = Side::new().await;
    follower.follow_until(&leader, || follower.offsets().1 > 0).await;
    assert_eq!(follower.offsets(), (0, 2));
    assert_eq!(follower.follow(&leader).await, 1);
    assert_eq!(follower.table(), leader.table());
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_compaction_overtakes_starts_anew() {
    let (leader, follower) = (Side::new().await, Side::new().await);
    leader.lead(1);
    leader.append(&[("k", Some("old"))]);
    follower.follow(&leader).await;
    // The leader deletes the key and compacts twice, before its stream can send anything.
    let during = async {
        sleep(Duration::from_secs(1)).await;
        leader.append(&[("k", None)]);
        leader.compact();
        leader.compact();
    };
    tokio::join!(follower.follow(&leader), during);
    assert_eq!(
        (follower.offsets(), follower.table()),
        (leader.offsets(), leader.table())
    );
}

#[tokio::test(start_paused = true)]
async fn a_damaged_horizon_file_makes_an_old_log_start_anew() {
    let (leader, follower) = away_during_a_deletion().await;
    leader
        .lone
        .replicas
        .write_checkpoints(leader.partition.directory())
        .unwrap();
    let path = leader.partition.health().path().join("a-0/klamm.horizon");
    let text = storage::read_text(&leader.disk, &path).unwrap().unwrap();
    let damaged = text.replace("\n4 ", "\n0 ");
    assert_ne!(damaged, text);
    storage::write_file_atomically(&leader.disk, &path, damaged.as_bytes()).unwrap();
    let leader = leader.restarted().await;
    leader.lead(2);
    follower.follow(&leader).await;
    assert!(!has_deleted_key(&follower));
}

/// A follower with three committed batches, and a leader that has only `shared` of them.
async fn leader_without_records(shared: usize) -> (Side, Side) {
    let (leader, follower) = (Side::new().await, Side::new().await);
    follower.lead(1);
    (0..shared).for_each(|_| follower.append(&TEN));
    leader.follow(&follower).await;
    (shared..3).for_each(|_| follower.append(&TEN));
    leader.lead(2);
    leader.append(&[("new", Some("v"))]);
    (leader, follower)
}

/// The log start offset and the log end offset of each log that is set aside, as a rescue would open it.
fn set_aside(side: &Side) -> Vec<(i64, i64)> {
    let open = |(_, aside): (usize, storage::SetAsideLog)| {
        let input = storage::OpenInput {
            log_start_offset: aside.note.offsets.unwrap().log_start_offset,
            ..storage::OpenInput::default()
        };
        let (disk, id) = (Arc::new(side.disk.copy()), aside.note.topic_id.unwrap());
        let log = storage::Log::open(disk, &aside.path, id, storage::LogConfig::default(), input).unwrap();
        (log.log_start_offset().0, log.log_end_offset().0)
    };
    side.lone
        .replicas
        .logs()
        .set_aside_logs()
        .into_iter()
        .map(open)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn committed_records_that_the_leader_lacks_are_set_aside() {
    for shared in 0..3 {
        let (leader, follower) = leader_without_records(shared).await;
        follower.follow(&leader).await;
        assert_eq!(
            (follower.offsets(), follower.table()),
            (leader.offsets(), leader.table())
        );
        follower.disk.power_cut(1);
        assert_eq!(set_aside(&follower), [(10 * shared as i64, 30)]);
        assert_eq!(stuck(&follower), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_compacted_log_outside_the_isr_is_set_aside_whole() {
    let (leader, follower) = leader_without_records(1).await;
    follower.compact();
    let (id, mut image) = (follower.partition.id(), crate::testing::image(&[]));
    let topic_id = Bytes::copy_from_slice(id.topic_id.0.as_bytes());
    let topic = metadata::proto::Topic {
        topic_id: topic_id.clone(),
        name: "a".to_owned(),
    };
    let partition = metadata::proto::Partition {
        topic_id,
        replicas: vec![1, 2],
        isr: vec![2],
        leader: 2,
        ..Default::default()
    };
    image.replay_all(&[topic.into(), partition.into()]).unwrap();
    follower.lone.shared.image.store(Arc::new(image));
    follower.follow(&leader).await;
    assert_eq!(set_aside(&follower), [(0, 32)]);
    assert_eq!(follower.lone.replicas.partition(id).unwrap().log_end().1, Offset(0));
}

#[tokio::test(start_paused = true)]
async fn a_follower_without_room_for_the_copy_keeps_its_log_and_says_why() {
    let (leader, follower) = leader_without_records(1).await;
    follower
        .disk
        .set_capacity(Some(follower.disk.size_bytes() + (10 << 20)));
    follower.follow(&leader).await;
    assert_eq!(follower.offsets(), (0, 30));
    assert!(stuck(&follower)[0].contains("offsets 10 to 29"));
    follower.disk.set_capacity(None);
    follower.follow(&leader).await;
    assert_eq!((follower.offsets(), set_aside(&follower)), ((0, 11), vec![(10, 30)]));
}

#[tokio::test(start_paused = true)]
async fn a_truncation_in_a_gap_of_compaction_sets_nothing_aside() {
    let (first, second, old) = (Side::new().await, Side::new().await, Side::new().await);
    first.lead(1);
    first.append(&[("stays", Some("v"))]);
    first.append(&[("k", Some("1"))]);
    old.follow(&first).await;
    first.lead(2);
    first.append(&[("k", Some("2"))]);
    first.append(&[("last", Some("v"))]);
    first.compact_into_one_segment();
    second.follow(&first).await;
    second.lead(3);
    assert_eq!(old.follow(&second).await, 2, "one truncation");
    assert_eq!((old.table(), set_aside(&old)), (first.table(), vec![]));
}
