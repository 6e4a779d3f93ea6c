//! Scripted runs of undo. Unlike in a random run, their undeletes must succeed.

use std::path::Path;

use bugs::Bug;
use types::TopicId;

use super::administrator::Action;
use super::schedule::UNTIL_STARTED_MS;
use super::scripted_tests::{Outcome, finds, keeps_the_promises};
use super::stored_log::Snapshot;
use super::undoer::{KINDS, SCRATCH};
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::world::World;

/// Creates the topic with records and an offset.
fn create(world: &mut World) -> Result<TopicId, Violation> {
    world.administer(1, SCRATCH, Action::Create(vec![vec![1, 2, 3]], KINDS[0]))?;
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
