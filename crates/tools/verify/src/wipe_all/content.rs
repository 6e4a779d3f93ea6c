//! Reads all records and all groups' offsets of a restored cluster.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::error_advice::accepted;
use admin::groups::{LATEST, at_coordinator, current_leaders, offsets_at, stable_offsets};
use admin::message_fields::{group_id, topic_name};
use anyhow::{Context as _, Result, bail, ensure};
use history::Identity;
use history::restore::{GroupOffsets, RestoreEvent, RestoredLog};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::message::Message as _;
use terminal::relay::CreateClient as _;
use wire::messages::OffsetFetchRequest;
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};

use super::load::survivor;
use crate::closing::{CloseWatch, close, watched};
use crate::consumers::beginnings;
use crate::plan::Plan;
use crate::probe::{Probe, until};

/// The newest version of OffsetFetch that names topics.
const OFFSET_FETCH_VERSION: i16 = 9;
/// The time limit of one poll.
const POLL: Duration = Duration::from_millis(100);

/// Waits until no transaction is open, and returns the content. Each step may take `within`.
pub(super) fn read(plan: &Plan, within: Duration, stop: impl Fn() -> bool + Copy) -> Result<RestoreEvent> {
    let mut probe = Probe::new(plan.connection.clone())?;
    until(within, stop, || {
        probe.ask(async |brokers| ensure_stable(brokers, plan).await)
    })?;
    let mut groups = Vec::new();
    for number in 0..survivor(plan) {
        let group = plan.group(number);
        groups.push(until(within, stop, || {
            probe.ask(async |brokers| offsets(brokers, plan, &group).await)
        })?);
    }
    let mut config = plan.consumer("klamm-verify-without-group");
    config
        .set("isolation.level", "read_committed")
        .set("enable.partition.eof", "true")
        .set("auto.offset.reset", "earliest");
    let consumer = plan.connection.create(&watched(config), CloseWatch::default())?;
    let logs = logs(&consumer, plan, within, stop);
    close(consumer)?;
    Ok(RestoreEvent::Restored { logs: logs?, groups })
}

async fn ensure_stable(brokers: &mut Brokers, plan: &Plan) -> Result<()> {
    let places = Vec::from_iter((0..i32::try_from(plan.partitions)?).map(|index| (plan.topic.clone(), index)));
    let leaders = current_leaders(brokers).await?;
    let stable = stable_offsets(brokers, &leaders, &places).await?;
    let ends = offsets_at(brokers, &leaders, &places, LATEST).await?;
    for place in &places {
        let (Some(Ok(Some(stable))), Some(Ok(Some(end)))) = (stable.get(place), ends.get(place)) else {
            bail!("ListOffsets fails for partition {}", place.1);
        };
        ensure!(
            stable == end,
            "partition {} has an open transaction at offset {stable}",
            place.1
        );
    }
    Ok(())
}

/// Fails while an open transaction has offsets of the group.
async fn offsets(brokers: &mut Brokers, plan: &Plan, group: &str) -> Result<GroupOffsets> {
    let topic = OffsetFetchRequestTopics::default()
        .with_name(topic_name(&plan.topic))
        .with_partition_indexes((0..i32::try_from(plan.partitions)?).collect());
    let asked = OffsetFetchRequestGroup::default()
        .with_group_id(group_id(group))
        .with_topics(Some(vec![topic]));
    let request = OffsetFetchRequest::default()
        .with_groups(vec![asked])
        .with_require_stable(true);
    let response = at_coordinator(brokers, group, async |brokers, coordinator| {
        brokers.call_up_to(coordinator, &request, OFFSET_FETCH_VERSION).await
    })
    .await?;
    let what = format!("reading the offsets of group {group}");
    let found = response
        .groups
        .first()
        .with_context(|| format!("{what}: the response is empty"))?;
    accepted(&what, found.error_code, None)?;
    let mut offsets = GroupOffsets::new();
    for partition in found.topics.iter().flat_map(|topic| &topic.partitions) {
        accepted(&what, partition.error_code, None)?;
        if partition.committed_offset >= 0 {
            offsets.insert(u32::try_from(partition.partition_index)?, partition.committed_offset);
        }
    }
    Ok(offsets)
}

fn logs(
    consumer: &BaseConsumer<CloseWatch>,
    plan: &Plan,
    within: Duration,
    stop: impl Fn() -> bool,
) -> Result<Vec<RestoredLog>> {
    consumer.assign(&beginnings(plan)?)?;
    let mut logs = vec![RestoredLog::new(); plan.partitions as usize];
    let mut unfinished = BTreeSet::from_iter(0..i32::try_from(plan.partitions)?);
    let (mut last_record, mut last_error) = (Instant::now(), "none".to_owned());
    while let Some(first) = unfinished.first() {
        ensure!(
            last_record.elapsed() < within && !stop(),
            "partition {first} can't be read to its end. The last error: {last_error}"
        );
        match consumer.poll(POLL) {
            Some(Ok(message)) => {
                let identity = Identity::read(message.key(), message.payload().unwrap_or_default()).ok();
                let serial = identity.filter(|it| it.run == plan.run).map(|it| it.sequence);
                let log = logs.get_mut(usize::try_from(message.partition())?);
                log.context("a record has an unknown partition")?
                    .push((message.offset(), serial));
                last_record = Instant::now();
            }
            Some(Err(KafkaError::PartitionEOF(partition))) => {
                unfinished.remove(&partition);
            }
            Some(Err(error)) => last_error = error.to_string(),
            None => {}
        }
    }
    Ok(logs)
}
