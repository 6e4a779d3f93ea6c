//! The events of the cluster and its nodes, and the elections that follow them.

use types::BrokerId;

use crate::control::{ChangeKind, ChangeReport};
use crate::events::partition_count;
use crate::image::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::{ClusterEvent, EventKind, RegisterBrokerRequest};

/// The events of a request that has changed the metadata from `before` to `after`.
pub(super) fn node_events(request: &Request, before: &MetadataImage, after: &MetadataImage) -> Vec<ClusterEvent> {
    let of_cluster = |text: &str| ClusterEvent::new(EventKind::Cluster, text);
    let of_disk = |id: i32, text: &str| ClusterEvent::new(EventKind::Repair, format!("broker {id} {text}"));
    let was_up = |id: i32| before.broker(BrokerId(id)).is_some_and(|it| !it.fenced);
    let was_stopping = |id: i32| before.broker(BrokerId(id)).is_some_and(|it| it.in_controlled_shutdown);
    let event = match request {
        Request::RegisterBroker(it) => return start_events(it, before, after),
        Request::ControlledShutdown(it) if !was_stopping(it.broker_id) => of_broker(it.broker_id, "is shutting down"),
        Request::FenceBroker(it) if was_up(it.broker_id) => match (was_stopping(it.broker_id), it.port_refuses) {
            (true, _) => of_broker(it.broker_id, "left: it was shut down"),
            (false, true) => of_broker(it.broker_id, "left: its port refuses connections, as after a crash").warning(),
            (false, false) => of_broker(
                it.broker_id,
                "left: its session timed out, so it hangs, is cut off or is down",
            )
            .warning(),
        },
        Request::UnfenceBroker(it) => {
            let left = of_broker(it.broker_id, "left").text;
            let has_left = before
                .events()
                .has(EventKind::Broker, |event| event.text.starts_with(&left));
            of_broker(it.broker_id, if has_left { "returned" } else { "joined" })
        }
        Request::BrokerReachability(it) if before.is_reachable(BrokerId(it.broker_id)) == it.unreachable => {
            match it.unreachable {
                true => of_broker(it.broker_id, "is unreachable or slow for other nodes").warning(),
                false => of_broker(it.broker_id, "is reachable again"),
            }
        }
        Request::DirectoriesOffline(it) => of_disk(it.broker_id, "has an offline log directory or replica").warning(),
        Request::ReplicasDamaged(it) => of_disk(it.broker_id, "has a damaged or missing log").warning(),
        Request::ReplicasFull(it) if it.full.is_empty() => {
            of_disk(it.broker_id, "has fewer replicas on a full disk, or on a stalled one")
        }
        Request::ReplicasFull(it) => of_disk(it.broker_id, "has a full disk, or a stalled one").warning(),
        Request::MarkHistory(it) => of_cluster(&format!("node {} became the active controller", it.controller_id)),
        Request::Bootstrap(_) => of_cluster("the cluster was created"),
        Request::Restore(it) if before.cluster_id().is_none() => {
            of_cluster(&format!("began to restore the cluster from {}", it.point))
        }
        Request::UpdateFeatures(_) | Request::AdoptCluster(_) if after.level() > before.level() => {
            of_cluster(&format!("finished the upgrade to {}", after.level().release()))
        }
        // Both a client and the balancer can unregister a broker.
        _ => {
            let gone = before.brokers().filter(|it| after.broker(it.id).is_none());
            return gone.map(|it| of_broker(it.id.0, "was unregistered")).collect();
        }
    };
    vec![event]
}

/// The events of a new process. A process that registers again has none.
fn start_events(request: &RegisterBrokerRequest, before: &MetadataImage, after: &MetadataImage) -> Vec<ClusterEvent> {
    let id = request.broker_id;
    let epoch = after.broker(BrokerId(id)).map(|new| new.epoch);
    let Some(old) = before.broker(BrokerId(id)).filter(|old| Some(old.epoch) != epoch) else {
        return Vec::new();
    };
    let started = if request.previous_broker_epoch != Some(old.epoch.0) {
        of_broker(id, "started with empty or outdated disks").warning()
    } else if request.unclean_shutdown || !request.unclean_partitions.is_empty() {
        of_broker(id, "started after an unclean shutdown").warning()
    } else {
        of_broker(id, "started")
    };
    let left = (!old.fenced).then(|| match old.in_controlled_shutdown {
        true => of_broker(id, "left earlier: it was shut down"),
        false => of_broker(id, "left earlier: no controller saw it stop").warning(),
    });
    left.into_iter().chain([started]).collect()
}

fn of_broker(id: i32, text: &str) -> ClusterEvent {
    ClusterEvent::new(EventKind::Broker, format!("broker {id} {text}"))
}

pub(super) fn partitions_event(report: &ChangeReport) -> ClusterEvent {
    let (kind, is_warning, change) = match report.kind {
        // Routine elections must not push this one out.
        ChangeKind::UncleanElection => (
            EventKind::Repair,
            true,
            "had an unclean election, and may have lost records",
        ),
        ChangeKind::LeaderLost => (EventKind::Election, true, "went offline"),
        ChangeKind::LeaderElected => (EventKind::Election, false, "got a new leader"),
        ChangeKind::IsrShrank => (EventKind::Isr, false, "lost an in-sync replica"),
        ChangeKind::IsrExpanded => (EventKind::Isr, false, "gained an in-sync replica"),
    };
    let names = report.first.iter().filter_map(|change| change.split_once(':'));
    let text = format!("{} {change}: {}", partition_count(report.partitions), report.reason);
    ClusterEvent {
        is_warning,
        partitions: names.map(|(name, _)| name.to_owned()).collect(),
        ..ClusterEvent::new(kind, text)
    }
}
