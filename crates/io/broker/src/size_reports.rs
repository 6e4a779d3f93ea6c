//! Reports the sizes of the partitions that this broker leads to the active controller, if a policy limits their bytes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::TopicImage;
use metadata::policies::limited_topics;
use metadata::proto::control_request::Request;
use metadata::proto::{ReplicaSize, SizeReport};
use metadata::record::uuid_bytes;
use replicas::ReplicaManager;
use tokio::time::{Instant, sleep};
use types::TopicIdPartition;

use crate::context::BrokerContext;

/// The interval of the reports, which name only the sizes that have changed.
const INTERVAL: Duration = Duration::from_secs(1);
/// A broker that leads more than 10,000 such partitions reports less often.
const INTERVAL_PER_PARTITION: Duration = Duration::from_micros(100);
/// After this time all sizes are repeated, because the controller forgets some when their policy changes.
const REPEAT: Duration = Duration::from_secs(15);
const DEADLINE: Duration = Duration::from_secs(3);
/// The sizes in one request, which then has about 300 KB.
const SIZES_AT_ONCE: usize = 10_000;

type Sizes = BTreeMap<TopicIdPartition, u64>;

/// Runs until the node stops.
pub(crate) async fn report_sizes(broker: Arc<BrokerContext>) {
    broker.publisher.unfenced().await;
    // Each active controller writes a history mark of its own, and begins without sizes.
    let (mut known, mut mark, mut began) = (Sizes::new(), 0, Instant::now());
    loop {
        let count = u32::try_from(known.len()).unwrap_or(u32::MAX);
        sleep(INTERVAL.max(INTERVAL_PER_PARTITION * count)).await;
        let image = broker.shared.image.load_full();
        if limited_topics(&image).next().is_none() {
            known.clear();
            continue;
        }
        if mark != image.position().mark || began.elapsed() >= REPEAT {
            (known, mark, began) = (Sizes::new(), image.position().mark, Instant::now());
        }
        let replicas = Arc::clone(&broker.replicas);
        let measured = broker
            .replicas
            .pool()
            .run(move || led_sizes(limited_topics(&image), &replicas));
        let Some(sizes) = measured.await else { continue };
        let is_sent = send_changes(&broker, &sizes, &known).await.is_some();
        known = if is_sent { sizes } else { Sizes::new() };
    }
}

/// The sizes of those partitions of `topics` that this broker leads.
pub(crate) fn led_sizes<'a>(topics: impl Iterator<Item = &'a Arc<TopicImage>>, replicas: &ReplicaManager) -> Sizes {
    let leader = Some(replicas.shared().local);
    let partitions = topics.flat_map(|topic| topic.partitions_with_ids());
    let led = partitions.filter(|(_, partition)| partition.leader == leader);
    led.filter_map(|(id, _)| Some((id, replicas.partition(id)?.retained_bytes()?)))
        .collect()
}

async fn send_changes(broker: &BrokerContext, sizes: &Sizes, known: &Sizes) -> Option<()> {
    let changed = sizes.iter().filter(|(id, bytes)| known.get(*id) != Some(*bytes));
    let changed = Vec::from_iter(changed.map(|(id, bytes)| ReplicaSize {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
        bytes: *bytes,
    }));
    for part in changed.chunks(SIZES_AT_ONCE) {
        let report = SizeReport {
            broker_id: broker.shared.local.0,
            broker_epoch: broker.shared.broker_epoch().0,
            sizes: part.to_vec(),
        };
        let answer = broker.controllers.request(Request::ReportSizes(report), DEADLINE).await;
        answer.ok()?.response?;
    }
    Some(())
}
