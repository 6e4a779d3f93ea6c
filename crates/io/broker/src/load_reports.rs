//! Reports this broker's disks and the sizes of its replicas to the active controller, for placement and the balancer.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use metadata::MetadataImage;
use metadata::control::SMALL_MOVE_BYTES;
use metadata::proto::control_request::Request;
use metadata::proto::{LoadReport, ReplicaSize};
use metadata::record::uuid_bytes;
use replicas::ReplicaManager;
use tokio::time::{Instant, sleep};
use types::TopicIdPartition;

use crate::context::BrokerContext;

/// The longest time between two reports.
const INTERVAL: Duration = Duration::from_secs(30);
/// The interval at which the broker checks whether a report is due earlier.
const CHECK: Duration = Duration::from_secs(1);
/// A report reads every replica, so a broker with more than 10,000 checks less often.
const CHECK_PER_REPLICA: Duration = Duration::from_micros(100);
const DEADLINE: Duration = Duration::from_secs(3);
/// How many of the largest replicas a report names.
const LARGEST: usize = 100;
/// Replicas that aren't small are named up to this number. In the mean of many empty ones, they would seem small.
const LARGE_MAX: usize = 2_000;
/// Up to this many replicas, each check adds up their sizes. A plan right after a burst of writes then knows them.
const WATCHED_REPLICAS_MAX: usize = 2_000;

type Sizes = Vec<(Reverse<u64>, TopicIdPartition)>;

/// The circumstances of the last report that the controller has accepted.
struct Reported {
    at: Instant,
    /// Each active controller writes a history mark of its own.
    mark: u64,
    replicas: usize,
    replicas_max: usize,
    bytes: u64,
    cordoned: Vec<usize>,
}

/// Runs until the node stops.
pub(crate) async fn report_loads(broker: Arc<BrokerContext>) {
    broker.publisher.unfenced().await;
    let mut last = None;
    loop {
        if is_due(&broker, last.as_ref()) {
            last = report(&broker).await;
        }
        let replicas = last
            .as_ref()
            .map_or(0, |last| u32::try_from(last.replicas).unwrap_or(u32::MAX));
        sleep((CHECK_PER_REPLICA * replicas).clamp(CHECK, INTERVAL)).await;
    }
}

fn is_due(broker: &BrokerContext, last: Option<&Reported>) -> bool {
    let (image, local) = (broker.shared.image.load(), broker.shared.local);
    if !image.is_active(local) {
        return false;
    }
    let Some(last) = last else { return true };
    let has_other_size =
        || total(&sizes(&broker.replicas)).abs_diff(last.bytes) > SMALL_MOVE_BYTES.max(last.bytes / 20);
    last.at.elapsed() >= INTERVAL
        || last.mark != image.position().mark
        || last.cordoned != broker.replicas.cordoned_directories(&image)
        || last.replicas != image.replicas_on(local)
        || last.replicas_max != broker.shared.budgets.limit.whole().replicas_max()
        || image
            .running_moves()
            .any(|(_, moved)| moved.to.contains(&local) || moved.from.contains(&local))
        || (last.replicas <= WATCHED_REPLICAS_MAX && has_other_size())
}

async fn report(broker: &BrokerContext) -> Option<Reported> {
    let (image, replicas) = (broker.shared.image.load_full(), Arc::clone(&broker.replicas));
    let (mark, count) = (image.position().mark, image.replicas_on(broker.shared.local));
    let cordoned = replicas.cordoned_directories(&image);
    let summary = broker
        .replicas
        .pool()
        .run(move || summarize(&image, sizes(&replicas)))
        .await?;
    // The sizes are read first. Otherwise the bytes that a move writes in between would count as free.
    let volumes = broker.replicas.volumes().await;
    let disks = || volumes.iter().map(|volume| volume.disk);
    let open = volumes
        .iter()
        .filter(|volume| volume.directories.iter().any(|at| !cordoned.contains(at)));
    let reported = Reported {
        at: Instant::now(),
        mark,
        replicas: count,
        replicas_max: broker.shared.budgets.limit.whole().replicas_max(),
        bytes: summary.bytes,
        cordoned: cordoned.clone(),
    };
    let report = LoadReport {
        broker_id: broker.shared.local.0,
        broker_epoch: broker.shared.broker_epoch().0,
        disk_total_bytes: disks().map(|disk| disk.total).fold(0, u64::saturating_add),
        disk_free_bytes: disks().map(|disk| disk.free).fold(0, u64::saturating_add),
        volume_rooms: open.map(|volume| volume.disk.room()).collect(),
        replicas_max: Some(reported.replicas_max as u64),
        ..summary
    };
    let answer = broker
        .controllers
        .request(Request::ReportLoad(report), DEADLINE)
        .await
        .ok()?;
    answer.response.map(|_| reported)
}

fn sizes(replicas: &ReplicaManager) -> Sizes {
    let partitions = replicas.partitions().into_iter();
    partitions
        .map(|partition| (Reverse(partition.gauges().size_bytes), partition.id()))
        .collect()
}

fn total(sizes: &Sizes) -> u64 {
    sizes.iter().map(|(Reverse(bytes), _)| bytes).sum()
}

fn summarize(image: &MetadataImage, mut sizes: Sizes) -> LoadReport {
    let replicas = sizes.len() as u64;
    sizes.retain(|(Reverse(bytes), _)| *bytes > 0);
    sizes.sort_unstable();
    let large = sizes.partition_point(|(Reverse(bytes), _)| *bytes > SMALL_MOVE_BYTES);
    let largest = large.clamp(LARGEST, LARGE_MAX);
    let ranked = sizes.iter().enumerate();
    let named = ranked.filter(|(rank, (_, id))| *rank < largest || image.running_move(*id).is_some());
    let named = named.map(|(_, (Reverse(bytes), id))| ReplicaSize {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
        bytes: *bytes,
    });
    LoadReport {
        replicas,
        bytes: total(&sizes),
        sizes: named.collect(),
        ..LoadReport::default()
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::MoveNote;
    use replicas::testing::{image, topic_id_of};
    use types::PartitionIndex;

    use super::*;

    #[test]
    fn a_report_names_the_largest_replicas_and_those_that_move() {
        let (mut image, topic_id) = (image(&["t"]), topic_id_of("t"));
        let note = MoveNote {
            topic_id: uuid_bytes(topic_id.0),
            index: 2,
            is_running: true,
            ..MoveNote::default()
        };
        image.replay(&note.into()).unwrap();
        let size = |index: u16| {
            (
                Reverse(u64::from(index)),
                TopicIdPartition {
                    topic_id,
                    partition: PartitionIndex(index.into()),
                },
            )
        };
        let report = summarize(&image, (0..1_000).map(size).collect());
        assert_eq!((report.replicas, report.bytes), (1_000, 499_500));
        let named = Vec::from_iter(report.sizes.iter().map(|size| size.index));
        assert_eq!(named, Vec::from_iter((900..1_000).rev().chain([2])));
        let large = (10..410).map(|index| (Reverse(2 * SMALL_MOVE_BYTES), size(index).1));
        assert_eq!(summarize(&image, large.collect()).sizes.len(), 400);
    }
}
