//! Scripted runs in which a replica that has missed a deletion becomes the leader.

use types::{ErrorCode, Offset, TopicIdPartition};

use super::administrator::Action;
use super::scripted_tests::{Outcome, keeps_the_promises};
use crate::clients::TOPIC;
use crate::world::World;

/// Node 3 never gets the batch at offset 1, and leads when its retry arrives. The next batch has the offsets 2 to 6.
fn retry_a_deleted_batch(world: &mut World, deleted_below: Offset) -> Outcome {
    let (id, producer) = (world.create(&[1, 2, 3], &[])?, world.producer(None));
    let mut producer = world.write(producer, vec![(1, true)], None)?;
    world.restart_with_broker(3, false)?;
    world.wait("node 3 stays in the ISR", |world| world.isr_size(id) == 2)?;
    let (number, batch) = producer.build(id, &[(2, true)]);
    let send = |world: &mut World| {
        let (mut sender, batch) = (world.producer(None), batch.clone());
        world.perform("a write", async move {
            loop {
                if let Some((ErrorCode::None, offset)) = sender.produce(id, batch.clone()).await {
                    return sender.ledger.lock().acknowledged.push((number, offset));
                }
                sender.router.client.back_off().await;
            }
        })
    };
    send(world)?;
    world.fill(1, 0)?;
    world.administer(1, TOPIC, Action::DeleteRecords(0, deleted_below))?;
    world.restart_with_broker(3, true)?;
    world.wait("node 3 doesn't join the ISR", |world| world.isr_size(id) == 3)?;
    world.restart_with_broker(1, false)?;
    assert!(world.lead_alone(id, 3, 2)?);
    world.start_after(2, 0);
    send(world)?;
    world.restart_with_broker(1, true)
}

#[test]
fn a_replica_that_started_at_the_log_start_recognises_the_retry_of_a_deleted_batch() {
    keeps_the_promises(|world| retry_a_deleted_batch(world, Offset(2)));
    keeps_the_promises(|world| retry_a_deleted_batch(world, Offset(4)));
}

fn list_start(world: &mut World, id: TopicIdPartition) -> Outcome {
    let mut reader = world.reader();
    world.perform("the listing", async move { while !reader.list_start(id).await {} })
}

/// Node 2 is in the ELR while records expire. It is then the only replica that can lead, and retention is off.
fn elect_a_replica_that_missed_retention(world: &mut World) -> Outcome {
    let id = world.create(&[1, 2, 3], &[])?;
    world.fill(3, 0)?;
    world.restart_with_broker(3, false)?;
    world.wait("node 3 stays in the ISR", |world| world.isr_size(id) == 2)?;
    assert!(world.lead_alone(id, 1, 2)?);
    world.administer(1, TOPIC, Action::Configure(&[("retention.ms", "1500")]))?;
    world.wait("the records don't expire", |world| {
        world.keeping.ledger.lock().logs[&id].start == Offset(15)
    })?;
    list_start(world, id)?;
    world.administer(1, TOPIC, Action::Configure(&[("retention.ms", "-1")]))?;
    assert!(world.lead_alone(id, 2, 1)?);
    list_start(world, id)?;
    world.restart_with_broker(3, true)?;
    world.start_after(1, 0);
    Ok(())
}

#[test]
fn expired_records_stay_deleted_after_an_election_from_the_elr() {
    keeps_the_promises(elect_a_replica_that_missed_retention);
}
