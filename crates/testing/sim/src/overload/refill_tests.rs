//! A broker refills an empty, slow disk, while producers write to a partition in which it is in sync again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use records::{BatchBuilder, NewRecord};
use tokio::time::{Instant, sleep_until};
use types::BrokerId;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, TopicName};

use crate::clients::{COMMIT_MS, Client};
use crate::fabric::NodeId;
use crate::hosts::End;
use crate::keeping::Action;
use crate::mirror::{Outcome, ensure};
use crate::reach::image;
use crate::run::run_with;
use crate::tests::{assert_kept, start_log};
use crate::world::{Scenario, World};

const LEADER: NodeId = 4;
const REFILLED: NodeId = 6;
const HISTORY: &str = "history";
const LIVE: &str = "live";
/// Half of them have enough for the catch-up lane.
const PARTITIONS: i32 = 30;
const BATCH_BYTES: usize = 600_000;
const DISK_BYTES_PER_MS: u64 = 3_000;
/// Together the producers use 40 % of the disk, if their writes are acknowledged in time.
const PRODUCERS: u64 = 16;
const LIVE_BYTES: usize = 150_000;
const LIVE_INTERVAL_MS: u64 = 2_000;
const WAIT_MS_MAX: u64 = 2_000;

#[test]
fn a_refill_delays_no_write_by_2_s_and_gets_half_of_the_spare_rate() {
    start_log();
    let scenario = Scenario {
        nodes: 7,
        synced: true,
        ..Scenario::with_overload(1)
    };
    assert_kept(1, &run_with(scenario, 0, refill));
}

fn refill(world: &mut World) -> Outcome {
    for (topic, partitions) in [(HISTORY, PARTITIONS), (LIVE, 1)] {
        let replicas = (0..partitions).map(|_| vec![LEADER, 5, REFILLED]).collect();
        world.change_topic(topic, Action::Create(replicas, &[]))?;
    }
    let mut history_bytes = 0;
    for partition in (0..PARTITIONS).chain(0..PARTITIONS / 2) {
        let mut client = Client::new(world.clients.clone(), world.seed());
        world.perform("writing", async move {
            write(&mut client, HISTORY, partition, BATCH_BYTES).await
        })?;
        history_bytes += BATCH_BYTES as u64;
    }
    world.end(REFILLED, End::Wipe, 500);
    world.wait("the broker stays in sync", |world| !is_in_sync(world, LIVE))?;
    while world
        .slow_disk(REFILLED, DISK_BYTES_PER_MS, world.now_ms + 100_000)
        .is_none()
    {
        world.run_for(5)?;
    }
    let (began_ms, longest_ms) = (world.now_ms, Arc::new(AtomicU64::new(0)));
    world.wait("the empty partition stays behind", |world| is_in_sync(world, LIVE))?;
    for _ in 0..PRODUCERS {
        let client = Client::new(world.clients.clone(), world.seed());
        world.spawn(produce(client, Arc::clone(&longest_ms)));
    }
    let spare_bytes_per_ms = DISK_BYTES_PER_MS - PRODUCERS * LIVE_BYTES as u64 / LIVE_INTERVAL_MS;
    let ideal_ms = history_bytes / spare_bytes_per_ms;
    world.run_until(2 * ideal_ms, |world| is_in_sync(world, HISTORY))?;
    let (took_ms, longest_ms) = (world.now_ms - began_ms, longest_ms.load(Ordering::Relaxed));
    let figures = format!("the refill took {took_ms} ms instead of {ideal_ms}, and a write waited {longest_ms} ms");
    println!("{figures}");
    let is_kept = (1..=WAIT_MS_MAX).contains(&longest_ms) && took_ms <= 2 * ideal_ms;
    ensure(is_kept && is_in_sync(world, HISTORY), "LOAD", || figures)
}

fn is_in_sync(world: &World, topic: &str) -> bool {
    let image = image(world);
    let mut partitions = image.topic(topic).into_iter().flat_map(|topic| topic.partitions());
    partitions.all(|(_, partition)| partition.isr.contains(&BrokerId(REFILLED)))
}

/// A write that begins late, because of the one before it, has waited meanwhile.
async fn produce(mut client: Client, longest_ms: Arc<AtomicU64>) {
    client.rest(0..LIVE_INTERVAL_MS).await;
    let mut due = Instant::now();
    while !client.clients.stop.load(Ordering::Relaxed) {
        write(&mut client, LIVE, 0, LIVE_BYTES).await;
        longest_ms.fetch_max(u64::try_from(due.elapsed().as_millis()).unwrap(), Ordering::Relaxed);
        due += Duration::from_millis(LIVE_INTERVAL_MS);
        sleep_until(due).await;
    }
}

async fn write(client: &mut Client, topic: &'static str, partition: i32, bytes: usize) {
    let record = NewRecord::new(client.clients.network.now(), "", vec![b'r'; bytes]);
    let partition = PartitionProduceData::default()
        .with_index(partition)
        .with_records(BatchBuilder::new().with(record).finish().ok());
    let topic = TopicProduceData::default()
        .with_name(TopicName(topic.into()))
        .with_partition_data(vec![partition]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(COMMIT_MS)
        .with_topic_data(vec![topic]);
    loop {
        let answer = client.call(LEADER, 9, &request, Duration::from_secs(30)).await;
        if answer.is_ok_and(|answer| answer.responses[0].partition_responses[0].error_code == 0) {
            return;
        }
        client.back_off().await;
    }
}
