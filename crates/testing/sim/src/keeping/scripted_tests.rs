//! Scripted runs, one for each fault that release 0.2 had on real nodes. Each script must keep the promises. With the
//! deliberate bug that restores the old fault, it must break one.

use std::path::{Path, PathBuf};

use bugs::Bug;
use storage::testing::MemoryFileSystem;
use types::{Offset, TopicIdPartition};

use super::administrator::{Action, Configs};
use super::damage::Harm;
use super::invalid_batches::Flaw;
use super::lost_metadata::rolled_back;
use super::producer::{Change, Producer};
use super::schedule::{COMPACTED, PLAIN, UNTIL_STARTED_MS};
use super::stored_log::{Snapshot, StoredLog};
use super::tests::assert_kept;
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::run::run_with;
use crate::tests::{calm, start_log};
use crate::world::{Scenario, Workload, World};

pub(super) type Outcome = Result<(), Violation>;
pub(super) type Script = fn(&mut World) -> Outcome;

/// A replica that can catch up has done so after this time.
const CATCH_UP_MS: u64 = 8_000;

pub(super) fn scenario(bug: Option<Bug>) -> Scenario {
    start_log();
    Scenario {
        workload: Workload::Keeping,
        bug,
        ..calm(1)
    }
}

pub(super) fn keeps_the_promises(script: Script) {
    assert_kept(1, &run_with(scenario(None), 0, script));
}

pub(super) fn finds(bug: Bug, script: Script, promises: &[&str]) {
    let violation = run_with(scenario(Some(bug)), 1, script).violation;
    let is_found = violation.as_ref().is_some_and(|found| promises.contains(&found.id));
    assert!(is_found, "{bug:?}: {violation:?}");
}

impl World {
    /// Creates the topic with one partition, which the first replica leads.
    pub(super) fn create(&mut self, replicas: &[NodeId], configs: Configs) -> Result<TopicIdPartition, Violation> {
        self.administer(replicas[0], TOPIC, Action::Create(vec![replicas.to_vec()], configs))?;
        self.first_partition(TOPIC)
    }

    /// Writes one batch, and then commits or aborts if `end` says so.
    pub(super) fn write(
        &mut self,
        mut producer: Producer,
        changes: Vec<Change>,
        end: Option<bool>,
    ) -> Result<Producer, Violation> {
        let id = self.first_partition(TOPIC)?;
        self.perform("a write", async move {
            assert!(producer.send(id, &changes).await);
            if let Some(commit) = end {
                producer.end(commit).await;
            }
            producer
        })
    }

    /// Writes batches of five records with keys from 100 on, and pauses after each.
    pub(super) fn fill(&mut self, batches: u32, pause_ms: u64) -> Outcome {
        let mut producer = self.producer(None);
        for batch in 0..batches {
            let changes = (0..5).map(|at| (100 + batch * 5 + at, true));
            producer = self.write(producer, changes.collect(), None)?;
            self.run_for(pause_ms)?;
        }
        Ok(())
    }

    fn stored(&self, node: NodeId) -> (Snapshot, StoredLog) {
        let disk = Snapshot::of(&self.hosts[&node].disk);
        let log = disk.log("events-0").unwrap();
        (disk, log)
    }

    /// Flips bits in a batch of node 1.
    fn flip(&mut self, batch: usize, position: usize, mask: u8) -> Outcome {
        let piece = &self.stored(1).1.pieces[batch];
        self.harm(1, &piece.file, Harm::Flip(piece.position + position, mask), "flip");
        self.note_harm(1, self.first_partition(TOPIC)?, 0);
        Ok(())
    }

    fn harm_log_file(&mut self, path: &Path, harm: Harm) -> Outcome {
        self.harm(1, path, harm, "harm");
        self.note_harm(1, self.first_partition(TOPIC)?, 0);
        Ok(())
    }

    /// Takes node 3 out of the ISR, and kills the others.
    fn stop_3_and_kill_the_others(&mut self) -> Outcome {
        self.shut_down(3, UNTIL_STARTED_MS)?;
        self.inflict(Fault::Kill(vec![(1, UNTIL_STARTED_MS), (2, UNTIL_STARTED_MS)]))
    }

    /// Runs nodes 1 and 3 for a while without node 2, which is the only one that may lead.
    fn start_2_last(&mut self) -> Outcome {
        for (node, ms) in [(1, 0), (3, 0), (2, 4_000)] {
            self.start_after(node, ms);
        }
        self.run_for(5_000)
    }
}

fn flip_the_topic_id(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], PLAIN)?;
    world.fill(20, 0)?;
    for node in [3, 2, 1] {
        world.shut_down(node, UNTIL_STARTED_MS)?;
    }
    let (disk, log) = world.stored(1);
    let path: PathBuf = log.directory.join("partition.metadata");
    let before_id = "version: 0\ntopic_id: ".len();
    let letter = disk.read(&path)[before_id..].iter().position(u8::is_ascii_alphabetic);
    world.harm_log_file(&path, Harm::Flip(before_id + letter.unwrap(), 0x20))?;
    world.start_2_last()
}

#[test]
fn a_replica_whose_directory_is_deleted_under_writes_returns_without_a_restart() {
    keeps_the_promises(|world| {
        let id = world.create(&[1, 2, 3], PLAIN)?;
        world.fill(5, 100)?;
        let directory = world.stored(1).1.directory;
        world.harm_log_file(&directory, Harm::Remove)?;
        world.fill(20, 400)?;
        world.wait("node 1 doesn't return to the ISR", |world| {
            let mut replicas = world.replicas.iter();
            let partition = world.invariants.newest().and_then(|image| image.partition(id));
            partition.is_some_and(|it| it.isr.len() == 3 && it.leader_epoch.0 > 0)
                && replicas.any(|it| it.id == id && it.node == 1 && it.life == 1 && it.log_end >= Offset(125))
        })
    });
}

#[test]
fn a_replica_with_a_damaged_topic_id_is_not_elected() {
    keeps_the_promises(flip_the_topic_id);
    finds(Bug::LostLogCountsAsClean, flip_the_topic_id, &["ACK", "KEEP"]);
}

#[test]
fn a_leader_repairs_the_epoch_of_its_only_batch_after_a_kill() {
    keeps_the_promises(|world| {
        world.create(&[1, 2, 3], PLAIN)?;
        world.fill(1, 0)?;
        world.stop_3_and_kill_the_others()?;
        world.flip(0, 13, 4)?;
        world.start_2_last()
    });
}

#[test]
fn a_replica_whose_directory_was_deleted_before_its_first_checkpoint_is_not_elected() {
    keeps_the_promises(|world| {
        world.create(&[1, 2, 3], PLAIN)?;
        world.fill(3, 0)?;
        world.stop_3_and_kill_the_others()?;
        let directory = world.stored(1).1.directory;
        world.harm_log_file(&directory.with_file_name("replication-offset-checkpoint"), Harm::Remove)?;
        world.harm_log_file(&directory, Harm::Remove)?;
        world.start_2_last()
    });
}

#[test]
fn a_replica_with_a_damaged_batch_in_its_unsynced_tail_is_not_elected() {
    keeps_the_promises(|world| {
        world.create(&[1, 2, 3], &[])?;
        world.fill(8, 0)?;
        world.stop_3_and_kill_the_others()?;
        world.flip(5, 70, 1)?;
        world.start_2_last()
    });
}

fn flip_a_base_offset(world: &mut World) -> Outcome {
    let id = world.create(&[1, 2, 3], PLAIN)?;
    world.fill(40, 20)?;
    // After a restart the leader has no batch in memory.
    world.shut_down(1, 20)?;
    world.wait("node 1 doesn't lead", |world| world.leader_of(0) == Some(1))?;
    world.wait_for_rest(CATCH_UP_MS)?;
    world.flip(3, 7, 128)?;
    world.inflict(Fault::Wipe(3, 20))?;
    let reading = world.reader().read_replica(1, id, Offset(200));
    world.perform("the reading", reading)
}

#[test]
fn a_damaged_base_offset_reaches_neither_a_consumer_nor_a_new_replica() {
    keeps_the_promises(flip_a_base_offset);
    finds(Bug::TrustSegmentBytes, flip_a_base_offset, &["ACK", "KEEP"]);
}

fn remove_the_indexes(world: &mut World) -> Outcome {
    let id = world.create(&[1, 2, 3], &[("segment.ms", "200")])?;
    let mut producer = world.producer(Some("writer"));
    for round in 0..16 {
        producer = world.write(producer, vec![(round, true); 3], Some(round % 2 == 0))?;
    }
    world.shut_down(1, 20)?;
    let (disk, _) = world.stored(1);
    world.remove_indexes(1, &disk, id);
    Ok(())
}

#[test]
fn aborted_records_stay_hidden_after_the_indexes_were_deleted() {
    keeps_the_promises(remove_the_indexes);
    finds(Bug::TrustMissingIndexes, remove_the_indexes, &["TXN-2"]);
}

fn send_invalid_batches(world: &mut World) -> Outcome {
    let (id, mut producer) = (world.create(&[1, 2, 3], PLAIN)?, world.producer(None));
    world.fill(1, 0)?;
    world.perform("the invalid writes", async move {
        for flaw in Flaw::ALL {
            producer.send_invalid(id, flaw).await;
        }
    })
}

#[test]
fn invalid_batches_are_refused() {
    keeps_the_promises(send_invalid_batches);
    finds(Bug::RecordsNotChecked, send_invalid_batches, &["VALID"]);
}

fn delete_half_a_batch(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], &[])?;
    world.shut_down(3, UNTIL_STARTED_MS)?;
    world.fill(3, 0)?;
    world.administer(1, TOPIC, Action::DeleteRecords(0, Offset(7)))?;
    world.start_after(3, 0);
    world.wait_for_rest(CATCH_UP_MS)
}

#[test]
fn a_replica_returns_after_delete_records_into_the_middle_of_a_batch() {
    keeps_the_promises(delete_half_a_batch);
    finds(Bug::RefuseBatchBeforeLogStart, delete_half_a_batch, &["REST"]);
}

fn raise_the_retention_during_a_freeze(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], &[("retention.ms", "6000")])?;
    world.fill(3, 20)?;
    world.inflict(Fault::Freeze(3, 7_000))?;
    // The new config must reach node 3 later than its overdue timers fire.
    world.inflict(Fault::Isolate(3, 7_600))?;
    world.administer(1, TOPIC, Action::Configure(&[("retention.ms", "-1")]))?;
    world.wait("the network doesn't heal", |world| world.heal_at.is_none())
}

#[test]
fn a_frozen_follower_does_not_delete_by_the_old_retention() {
    keeps_the_promises(raise_the_retention_during_a_freeze);
    finds(
        Bug::RetentionOnStaleMetadata,
        raise_the_retention_during_a_freeze,
        &["KEEP"],
    );
}

/// Node 3 gets its replica back, with a log that ends before records which compaction has removed since.
fn return_with_an_old_log(world: &mut World, meanwhile: impl FnOnce(&mut World) -> Outcome) -> Outcome {
    world.shut_down(3, UNTIL_STARTED_MS)?;
    world.administer(1, TOPIC, Action::Reassign(0, Some(vec![1, 2])))?;
    let old_end = world.stored(3).1.batches().last().unwrap().header.next_offset();
    meanwhile(world)?;
    let has_it = |world: &World| {
        let log = world.stored(1).1;
        let mut batches = log.batches();
        batches.any(|batch| batch.header.base_offset == old_end && batch.header.record_count > 0)
    };
    for _ in 0..20 {
        if has_it(world) {
            world.fill(4, 200)?;
        }
    }
    assert!(!has_it(world), "compaction keeps the record at {old_end}");
    world.administer(1, TOPIC, Action::Reassign(0, Some(vec![3, 1, 2])))?;
    world.start_after(3, 0);
    world.wait("node 3 doesn't lead", |world| world.leader_of(0) == Some(3))?;
    world.read_everything()?;
    world.wait_for_rest(CATCH_UP_MS)
}

fn miss_an_abort_marker(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], COMPACTED)?;
    let producer = world.producer(Some("writer"));
    let mut producer = world.write(producer, vec![(1, true)], None)?;
    return_with_an_old_log(world, |world| {
        let producer = world.perform("the abort", async move {
            producer.end(false).await;
            producer
        })?;
        world.write(producer, vec![(2, true)], Some(true)).map(drop)
    })
}

fn miss_a_tombstone(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], COMPACTED)?;
    let producer = world.producer(None);
    let producer = world.write(producer, vec![(1, true)], None)?;
    return_with_an_old_log(world, |world| world.write(producer, vec![(1, false)], None).map(drop))
}

#[test]
fn a_replica_with_an_old_log_serves_no_aborted_record() {
    keeps_the_promises(miss_an_abort_marker);
    finds(Bug::OldLogMissesTombstones, miss_an_abort_marker, &["TXN-2"]);
}

#[test]
fn a_replica_with_an_old_log_brings_no_deleted_key_back() {
    keeps_the_promises(miss_a_tombstone);
    finds(Bug::OldLogMissesTombstones, miss_a_tombstone, &["KEEP"]);
}

/// Nodes 1 and 3 start together, and don't know the topic. Only node 2 has its records.
fn restore_a_voter_beside_a_laggard(world: &mut World, copy: fn(&MemoryFileSystem) -> MemoryFileSystem) -> Outcome {
    let host = world.hosts.get_mut(&1).unwrap();
    host.copy = Some(copy(&host.disk));
    world.shut_down(3, UNTIL_STARTED_MS)?;
    world.create(&[2, 1], PLAIN)?;
    world.fill(5, 0)?;
    world.inflict(Fault::Kill(vec![(1, UNTIL_STARTED_MS), (2, UNTIL_STARTED_MS)]))?;
    world.inflict(Fault::Restore(1, 0))?;
    world.start_2_last()
}

#[test]
fn a_restored_voter_beside_a_laggard_loses_no_metadata() {
    keeps_the_promises(|world| restore_a_voter_beside_a_laggard(world, MemoryFileSystem::copy));
}

#[test]
fn a_voter_on_a_volume_snapshot_beside_a_laggard_loses_no_metadata() {
    keeps_the_promises(|world| restore_a_voter_beside_a_laggard(world, MemoryFileSystem::snapshot));
}

#[test]
fn records_stay_when_a_voter_on_a_rolled_back_volume_loses_their_topic() {
    keeps_the_promises(|world| {
        restore_a_voter_beside_a_laggard(world, rolled_back)?;
        panic!("the metadata has survived");
    });
}

fn empty_all_metadata_logs(world: &mut World) -> Outcome {
    world.create(&[1, 2, 3], PLAIN)?;
    world.fill(5, 0)?;
    world.lose_all_metadata()
}

#[test]
fn records_stay_when_all_metadata_is_lost() {
    keeps_the_promises(empty_all_metadata_logs);
    finds(Bug::DeleteUnknownLogs, empty_all_metadata_logs, &["KEEP"]);
}

fn end_with_a_rescue(world: &mut World) -> Outcome {
    world.keeping.ends_with_rescue = true;
    world.create(&[1, 2, 3], COMPACTED)?;
    let mut producer = world.producer(Some("writer"));
    for round in 0..12 {
        producer = world.write(producer, vec![(round % 5, true)], Some(round % 2 == 0))?;
    }
    world.fill(5, 100)
}

#[test]
fn rescued_topics_have_all_their_records() {
    keeps_the_promises(end_with_a_rescue);
    finds(Bug::RescueCreatesBeforeClaim, end_with_a_rescue, &["KEEP", "LIVE"]);
}
