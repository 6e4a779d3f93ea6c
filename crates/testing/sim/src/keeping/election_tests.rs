//! Scripted runs, one for each fault in the elections of release 0.5.

use bugs::Bug;
use types::{Offset, TopicIdPartition};

use super::administrator::Action;
use super::schedule::UNTIL_STARTED_MS;
use super::scripted_tests::{Outcome, Script, finds, keeps_the_promises, scenario};
use super::tests::assert_kept;
use crate::clients::TOPIC;
use crate::faults::Fault;
use crate::run::run_with;
use crate::world::{Scenario, World};

/// With synced writes, the script keeps the promises. With the election of release 0.5, it breaks `promise`.
fn needs_the_comparison_of_level_6(script: Script, promise: &str) {
    let run = |bug| {
        let synced = true;
        run_with(
            Scenario {
                synced,
                ..scenario(bug)
            },
            60,
            script,
        )
    };
    assert_kept(1, &run(None));
    let violation = run(Some(Bug::ElectByLastBatch)).violation;
    assert!(violation.as_ref().is_some_and(|it| it.id == promise), "{violation:?}");
}

impl World {
    fn log_end(&self, node: i32, id: TopicIdPartition) -> Option<Offset> {
        let replica = self.replicas.iter().find(|it| it.node == node && it.id == id);
        replica.map(|replica| replica.log_end)
    }

    fn cut_all_power(&mut self) -> Outcome {
        self.inflict(Fault::PowerCut((1..=3).map(|node| (node, UNTIL_STARTED_MS)).collect()))
    }
}

/// Figure 8 of the Raft paper. Node 1 commits a batch of an old epoch, while node 2 is down with one of a newer epoch.
fn commit_in_a_later_epoch(world: &mut World, delays_ms: [u64; 3]) -> Outcome {
    let (id, producer) = (world.create(&[1, 2, 3], &[])?, world.producer(None));
    let mut producer = world.write(producer, vec![(1, true)], None)?;
    world.restart_with_broker(3, false)?;
    world.wait("node 3 stays in the ISR", |world| world.isr_size(id) == 2)?;
    world.run_for(1_000)?;
    world.inflict(Fault::Freeze(2, UNTIL_STARTED_MS))?;
    world.start_client(async move { assert!(producer.send(id, &[(2, true); 3]).await) });
    world.wait("node 1 doesn't append", |world| world.log_end(1, id) == Some(Offset(4)))?;
    assert!(world.lead_alone(id, 1, 2)? && world.lead_alone(id, 2, 1)?);
    let stale = world.producer(None);
    world.perform("a write", async move { stale.send_to_leader(id, &[(3, true)]).await })?;
    world.run_for(100)?;
    assert_eq!(world.log_end(2, id), Some(Offset(2)));
    assert!(world.lead_alone(id, 1, 2)?);
    world.restart_with_broker(3, true)?;
    world.wait("the retry isn't acknowledged", |world| world.writing() == 0)?;
    world.run_for(1_000)?;
    assert_eq!(world.log_end(3, id), Some(Offset(4)));
    world.cut_all_power()?;
    (1..).zip(delays_ms).for_each(|(node, ms)| world.start_after(node, ms));
    world.wait("the replicas don't return", |world| {
        (1..=3).all(|node| world.log_end(node, id).is_some()) && world.isr_size(id) == 3
    })?;
    world.run_for(2_000)
}

#[test]
fn a_stale_replica_with_a_newer_last_batch_loses_after_a_power_cut() {
    needs_the_comparison_of_level_6(|world| commit_in_a_later_epoch(world, [20, 20, 20]), "ACK");
    needs_the_comparison_of_level_6(|world| commit_in_a_later_epoch(world, [4_000, 20, 20]), "ACK");
}

/// Each node in turn stays away after a power cut of all. The two others must serve all records, and accept new ones.
fn return_without_one_node(world: &mut World) -> Outcome {
    let id = world.create(&[1, 2, 3], &[])?;
    for absent in 1..=3 {
        world.fill(5, 100)?;
        world.cut_all_power()?;
        let returning = || (1..=3).filter(move |node| *node != absent);
        returning().for_each(|node| world.start_after(node, 20));
        world.fill(1, 0)?;
        let end = world.keeping.ledger.lock().logs[&id].end();
        for node in returning() {
            let reading = world.reader().read_replica(node, id, end);
            world.perform("the reading", reading)?;
        }
        world.start_after(absent, 0);
        world.wait("the third replica doesn't return", |world| world.isr_size(id) == 3)?;
    }
    Ok(())
}

#[test]
fn two_of_three_nodes_serve_all_synced_records_after_a_power_cut() {
    needs_the_comparison_of_level_6(return_without_one_node, "LIVE");
}

/// Node 2 is in the ELR while records are deleted, and is then the only replica that can lead.
fn elect_a_replica_that_missed_a_deletion(world: &mut World) -> Outcome {
    let id = world.create(&[1, 2, 3], &[])?;
    world.fill(3, 0)?;
    world.restart_with_broker(3, false)?;
    world.wait("node 3 stays in the ISR", |world| world.isr_size(id) == 2)?;
    assert!(world.lead_alone(id, 1, 2)?);
    world.administer(1, TOPIC, Action::DeleteRecords(0, Offset(7)))?;
    assert!(world.lead_alone(id, 2, 1)?);
    world.restart_with_broker(3, true)?;
    world.start_after(1, 0);
    Ok(())
}

#[test]
fn deleted_records_stay_deleted_after_an_election_from_the_elr() {
    keeps_the_promises(elect_a_replica_that_missed_a_deletion);
    finds(
        Bug::DeletionNotStored,
        elect_a_replica_that_missed_a_deletion,
        &["DEL-3"],
    );
}
