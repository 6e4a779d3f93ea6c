//! Scripted runs of undo. Unlike in a random run, their undeletes must succeed.

use std::path::Path;

use admin::topics::{Accepted, UndeleteOptions};
use bugs::Bug;
use types::TopicId;

use super::administrator::Action;
use super::damage::Harm;
use super::schedule::UNTIL_STARTED_MS;
use super::scripted_tests::{Outcome, finds, keeps_the_promises, scenario};
use super::stored_log::Snapshot;
use super::tests::assert_kept;
use super::undoer::{KINDS, SCRATCH};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::hosts::End;
use crate::invariants::Violation;
use crate::procedures::{PlannedUndelete, plan_undelete};
use crate::run::{SETTLE_MS, run_with};
use crate::world::{Scenario, World};

/// Creates the topic with records and an offset.
fn create(world: &mut World) -> Result<TopicId, Violation> {
    create_on(world, &[1, 2, 3])
}

fn create_on(world: &mut World, replicas: &[NodeId]) -> Result<TopicId, Violation> {
    world.administer(1, SCRATCH, Action::Create(vec![replicas.to_vec()], KINDS[0]))?;
    let (id, mut producer, mut undoer) = (world.first_partition(SCRATCH)?, world.producer(None), world.undoer());
    world.perform("the writes", async move {
        while undoer.set_bookmark().await.is_none() {}
        for key in 0..20 {
            assert!(producer.send(id, &[(key, true)]).await);
        }
    })?;
    Ok(id.topic_id)
}

fn undelete(world: &mut World, id: TopicId) -> Result<bool, Violation> {
    let mut undoer = world.undoer();
    world.perform("the undelete", async move { undoer.undelete(id).await })
}

fn undelete_after_kills(world: &mut World) -> Outcome {
    let id = create(world)?;
    world.administer(1, SCRATCH, Action::Delete)?;
    world.shut_down(3, UNTIL_STARTED_MS)?;
    create(world)?;
    assert!(!undelete(world, id)?, "node 3 was in sync, and is down");
    world.inflict(Fault::Kill(vec![(1, 20), (2, 20)]))?;
    world.start_after(3, 20);
    world.wait_for_rest(20_000)?;
    assert!(undelete(world, id)?);
    world.run_for(2_000)?;
    assert_eq!(world.stored_records().len(), 40, "the replaced topic keeps its records");
    Ok(())
}

#[test]
fn a_topic_returns_in_place_of_its_namesake_after_all_nodes_were_down() {
    keeps_the_promises(undelete_after_kills);
    finds(Bug::UndeleteForgetsConfigs, undelete_after_kills, &["UNDO-2"]);
    finds(Bug::DeletedTopicSavesNoOffsets, undelete_after_kills, &["UNDO-4"]);
}

#[test]
fn an_undelete_that_claims_no_logs_is_found() {
    let script = |world: &mut World| {
        let id = create(world)?;
        world.administer(1, SCRATCH, Action::Delete)?;
        undelete(world, id).map(drop)
    };
    finds(Bug::UndeleteSkipsClaims, script, &["KEEP", "ACK"]);
}

fn purge_while_a_node_is_down(world: &mut World) -> Outcome {
    let id = create(world)?;
    world.administer(1, SCRATCH, Action::Delete)?;
    world.shut_down(3, UNTIL_STARTED_MS)?;
    let mut undoer = world.undoer();
    world.perform("the purge", async move {
        while !undoer.kept().is_empty() {
            undoer.purge(id).await;
        }
    })?;
    world.start_after(3, 20);
    world.wait_for_rest(10_000)?;
    assert!(world.stored_records().is_empty());
    Ok(())
}

#[test]
fn a_purge_also_reaches_a_node_that_was_down() {
    keeps_the_promises(purge_while_a_node_is_down);
    finds(Bug::KeptLogStays, purge_while_a_node_is_down, &["UNDO-3"]);
}

#[test]
fn a_full_disk_gives_its_kept_log_up_and_the_others_bring_the_topic_back() {
    keeps_the_promises(|world| {
        let id = create(world)?;
        world.administer(1, SCRATCH, Action::Delete)?;
        let keeps = |world: &World| {
            let files = Snapshot::of(&world.hosts[&1].disk).files_below(Path::new("/"));
            files.iter().any(|file| file.to_string_lossy().contains("/scratch-0"))
        };
        world.run_for(2_000)?;
        assert!(keeps(world));
        world.inflict(Fault::DiskFull(1, 2_000, UNTIL_STARTED_MS))?;
        world.wait("the full disk still has the kept log", |world| !keeps(world))?;
        world.end_chaos();
        world.wait_for_rest(20_000)?;
        assert!(undelete(world, id)?);
        Ok(())
    });
}

#[test]
fn a_new_batch_with_a_sequence_from_before_the_deletion_is_no_duplicate() {
    keeps_the_promises(|world| {
        create(world)?;
        let (old, mut producer) = (world.first_partition(SCRATCH)?, world.producer(None));
        let mut producer = world.perform("the first write", async move {
            assert!(producer.send(old, &[(1, true)]).await);
            producer
        })?;
        world.administer(1, SCRATCH, Action::Delete)?;
        assert!(undelete(world, old.topic_id)?);
        let new = world.first_partition(SCRATCH)?;
        world.perform("the next writes", async move {
            assert!(!producer.send(new, &[(2, true)]).await);
            assert!(producer.send(new, &[(2, true)]).await);
        })
    });
}

fn plan(world: &mut World, id: TopicId) -> Result<PlannedUndelete, Violation> {
    let options = UndeleteOptions {
        name: SCRATCH.to_owned(),
        ..UndeleteOptions::default()
    };
    let planning = plan_undelete(world.connection(), id, options);
    Ok(world.perform("the plan", planning)?.unwrap())
}

fn write_one(world: &mut World) -> Result<TopicId, Violation> {
    let (id, mut producer) = (world.first_partition(SCRATCH)?, world.producer(None));
    assert!(world.perform("a write", async move { producer.send(id, &[(1, true)]).await })?);
    Ok(id.topic_id)
}

/// Deletes a topic that has node 1 in its ISR, and node 2 in its ELR. Node 1 gets a copy of its disk without the last record.
fn delete_with_one_in_sync(world: &mut World) -> Result<TopicId, Violation> {
    create_on(world, &[1, 2])?;
    world.shut_down(1, 20)?;
    let copy = world.hosts[&1].disk.copy();
    world.hosts.get_mut(&1).unwrap().copy = Some(copy);
    world.wait_for_rest(20_000)?;
    let id = write_one(world)?;
    world.shut_down(2, UNTIL_STARTED_MS)?;
    world.administer(1, SCRATCH, Action::Delete)?;
    world.start_after(2, 20);
    world.wait_for_rest(20_000).map(|()| id)
}

#[test]
fn a_plan_ends_when_a_broker_returns_with_an_old_disk() {
    keeps_the_promises(|world| {
        let id = delete_with_one_in_sync(world)?;
        let planned = plan(world, id)?;
        world.on_restore(1);
        world.end(1, End::Restore, 20);
        world.wait_for_rest(20_000)?;
        let applied = world.perform("the undelete", planned.apply(Accepted::default()))?;
        let refusal = format!("{:#}", applied.unwrap_err());
        assert!(refusal.contains("broker 1 has restarted"), "{refusal}");
        assert!(undelete(world, id)?);
        Ok(())
    });
}

#[test]
fn a_disk_that_is_lost_before_the_first_election_does_not_lead() {
    keeps_the_promises(|world| {
        let id = delete_with_one_in_sync(world)?;
        let applying = plan(world, id)?.apply(Accepted::default());
        world.start_client(async move { drop(applying.await) });
        // The first election follows within milliseconds, and the disk must go before it is even proposed.
        for _ in 0..SETTLE_MS {
            if world.first_partition(SCRATCH).is_ok() {
                break;
            }
            world.run_for(1)?;
            world.look()?;
        }
        let (new, image) = (world.first_partition(SCRATCH)?, world.invariants.newest().unwrap());
        assert_eq!(image.partition(new).unwrap().leader, None);
        world.end(1, End::Wipe, 20);
        world.wait("node 2 doesn't lead", |world| {
            let mut replicas = world.replicas.iter();
            replicas.any(|it| it.id == new && it.node == 2 && it.is_leader)
        })
    });
}

#[test]
fn a_synced_topic_returns_after_a_power_cut_on_either_side_of_its_deletion() {
    let script = |world: &mut World| {
        let mut id = create_on(world, &[2])?;
        for is_before in [false, false, false, true] {
            if is_before {
                world.inflict(Fault::PowerCut(vec![(2, 1_000)]))?;
            }
            world.administer(1, SCRATCH, Action::Delete)?;
            if !is_before {
                world.inflict(Fault::PowerCut(vec![(2, 20)]))?;
            }
            world.wait_for_rest(20_000)?;
            assert_eq!(plan(world, id)?.undeletion.steps().doubts, [], "{is_before}");
            assert!(undelete(world, id)?);
            id = world.first_partition(SCRATCH)?.topic_id;
        }
        Ok(())
    };
    let synced = Scenario {
        synced: true,
        ..scenario(None)
    };
    assert_kept(1, &run_with(synced, 0, script));
}

/// Deletes a topic, and damages the records of these batches on nodes 1 and 2.
fn delete_damaged(world: &mut World, batches: [usize; 2]) -> Result<TopicId, Violation> {
    create_on(world, &[1, 2])?;
    // A later write closes the segment, so that opening the log doesn't read it.
    world.run_for(1_000)?;
    let id = write_one(world)?;
    world.administer(1, SCRATCH, Action::Delete)?;
    world.run_for(2_000)?;
    for (node, batch) in (1..).zip(batches) {
        let disk = Snapshot::of(&world.hosts[&node].disk);
        let mut files = disk.files_below(Path::new("/"));
        files.retain(|it| {
            it.to_string_lossy().contains(&id.0.simple().to_string()) && it.extension() == Some("log".as_ref())
        });
        let piece = files.iter().flat_map(|file| disk.pieces(file)).nth(batch).unwrap();
        world.harm(node, &piece.file, Harm::Flip(piece.position + 65, 1), "flip");
        world.keeping.ledger.lock().undo.harmed.insert((node, id));
    }
    Ok(id)
}

#[test]
fn damaged_logs_return_only_if_each_record_has_a_good_copy() {
    keeps_the_promises(|world| {
        let id = delete_damaged(world, [3, 3])?;
        assert!(!undelete(world, id)?);
        let id = delete_damaged(world, [3, 9])?;
        assert!(undelete(world, id)?);
        Ok(())
    });
}
