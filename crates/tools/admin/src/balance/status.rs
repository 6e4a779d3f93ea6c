//! The balancer's status, as the commands print it in JSON.

use metadata::proto::{self, MoveReason};
use serde::Serialize;

/// The modes of the brokers, and the moves. A list of partitions may be cut at 100 entries, and its total counts all.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BalanceStatus {
    /// The value of `klamm.balance`.
    pub policy: String,
    /// The throttle of each broker.
    pub bytes_per_second: u64,
    /// Whether a `klamm cluster balance` hasn't come to rest yet.
    pub is_requested: bool,
    /// The brokers, also dead ones.
    pub brokers: Vec<BrokerBalance>,
    /// The running moves.
    pub running: Vec<PartitionMove>,
    /// The number of running moves.
    pub running_total: u64,
    /// The moves that would follow if nothing else changed.
    pub planned: Vec<PartitionMove>,
    /// The number of planned moves.
    pub planned_total: u64,
    /// Replicas that must leave their broker, and have no place to go.
    pub stuck: Vec<StuckReplica>,
    /// The number of such replicas.
    pub stuck_total: u64,
    /// The number of partitions that stay as an operator has placed them.
    pub pinned_total: u64,
    /// An estimate of the bytes that all moves still copy.
    pub bytes_left: u64,
    /// An estimate of the time that they take.
    pub seconds_left: u64,
    /// Why planned moves don't start, as words that follow "waits for".
    pub waits_for: Vec<String>,
}

/// A broker's mode, and its load before and after the moves.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BrokerBalance {
    /// The broker's id.
    pub id: i32,
    /// The broker's rack.
    pub rack: Option<String>,
    /// Whether the broker runs.
    pub is_alive: bool,
    /// Whether the broker is cordoned.
    pub is_cordoned: bool,
    /// `normal`, `maintenance` or `drain`.
    pub mode: String,
    /// The broker that takes its replicas.
    pub replacement: Option<i32>,
    /// Its replicas.
    pub replicas: u64,
    /// The partitions that it leads.
    pub leaders: u64,
    /// The size of its replicas.
    pub bytes: u64,
    /// Its replicas after the moves.
    pub replicas_after: u64,
    /// The partitions that it leads after the moves.
    pub leaders_after: u64,
    /// The size of its replicas after the moves.
    pub bytes_after: u64,
    /// The free space of its disks, if it has reported them.
    pub disk_free_bytes: Option<u64>,
    /// Their size.
    pub disk_total_bytes: Option<u64>,
}

/// A running or planned move.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionMove {
    /// Empty if the user may not describe the topic.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The replicas before the move, the preferred leader first.
    pub from: Vec<i32>,
    /// The replicas after the move.
    pub to: Vec<i32>,
    /// Why the partition moves, in a word or two.
    pub reason: &'static str,
    /// An estimate of the bytes that the move still copies.
    pub bytes_left: u64,
}

/// A replica that has no place to go.
#[derive(Debug, Clone, Serialize, derive_more::Display)]
#[serde(rename_all = "camelCase")]
#[display("{} on broker {broker}: {reason}", name(topic, *partition))]
pub struct StuckReplica {
    /// Empty if the user may not describe the topic.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The broker that the replica must leave.
    pub broker: i32,
    /// The cause, and what the operator can do.
    pub reason: String,
}

impl BalanceStatus {
    /// The broker with this id.
    pub fn broker(&self, id: i32) -> Option<&BrokerBalance> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// A plan with the brokers' present loads and pins. In the controller's plan, the job's elections have happened already.
    #[must_use]
    pub fn starting_from(mut self, now: &Self) -> Self {
        self.pinned_total = now.pinned_total;
        for broker in &mut self.brokers {
            if let Some(now) = now.broker(broker.id) {
                (broker.replicas, broker.leaders, broker.bytes) = (now.replicas, now.leaders, now.bytes);
            }
        }
        self
    }

    /// The listed moves, the running ones first.
    pub fn moves(&self) -> impl Iterator<Item = &PartitionMove> {
        self.running.iter().chain(&self.planned)
    }

    /// The number of running and planned moves.
    pub fn moves_total(&self) -> u64 {
        self.running_total.saturating_add(self.planned_total)
    }
}

impl BrokerBalance {
    /// Whether the mode is `maintenance`.
    pub fn is_in_maintenance(&self) -> bool {
        self.mode == "maintenance"
    }

    /// Whether the mode is `drain`. The broker may be empty already.
    pub fn is_draining(&self) -> bool {
        self.mode == "drain"
    }

    /// Mode and cordon as words that follow "the broker is". `None` for a broker in normal service.
    pub fn restriction(&self) -> Option<String> {
        match (self.is_draining(), self.replacement) {
            (true, _) if self.replicas == 0 => Some("drained".to_owned()),
            (true, Some(new)) => Some(format!("draining to broker {new}")),
            (true, None) => Some("draining".to_owned()),
            (false, _) if self.is_in_maintenance() => Some("in maintenance".to_owned()),
            (false, _) => self.is_cordoned.then(|| "cordoned".to_owned()),
        }
    }
}

impl PartitionMove {
    /// The partition, as in `orders-0`.
    pub fn name(&self) -> String {
        name(&self.topic, self.partition)
    }
}

fn name(topic: &str, partition: i32) -> String {
    format!("{}-{partition}", if topic.is_empty() { "(hidden)" } else { topic })
}

impl From<proto::BalanceStatus> for BalanceStatus {
    fn from(status: proto::BalanceStatus) -> Self {
        let stuck = status.stuck.into_iter().map(|stuck| StuckReplica {
            topic: stuck.topic,
            partition: stuck.partition,
            broker: stuck.broker_id,
            reason: stuck.reason,
        });
        Self {
            policy: status.policy,
            bytes_per_second: status.bytes_per_second,
            is_requested: status.is_requested,
            brokers: status.brokers.into_iter().map(Into::into).collect(),
            running: status.running.into_iter().map(Into::into).collect(),
            running_total: status.running_total,
            planned: status.planned.into_iter().map(Into::into).collect(),
            planned_total: status.planned_total,
            stuck: stuck.collect(),
            stuck_total: status.stuck_total,
            pinned_total: status.pinned_total,
            bytes_left: status.bytes_left,
            seconds_left: status.seconds_left,
            waits_for: status.waits_for,
        }
    }
}

impl From<proto::BrokerBalance> for BrokerBalance {
    fn from(broker: proto::BrokerBalance) -> Self {
        Self {
            id: broker.id,
            rack: broker.rack,
            is_alive: broker.is_alive,
            is_cordoned: broker.is_cordoned,
            mode: broker.mode,
            replacement: broker.replacement,
            replicas: broker.replicas,
            leaders: broker.leaders,
            bytes: broker.bytes,
            replicas_after: broker.replicas_after,
            leaders_after: broker.leaders_after,
            bytes_after: broker.bytes_after,
            disk_free_bytes: (broker.disk_total_bytes > 0).then_some(broker.disk_free_bytes),
            disk_total_bytes: (broker.disk_total_bytes > 0).then_some(broker.disk_total_bytes),
        }
    }
}

impl From<proto::PartitionMove> for PartitionMove {
    fn from(one: proto::PartitionMove) -> Self {
        Self {
            reason: match MoveReason::try_from(one.reason) {
                Ok(MoveReason::Operator) => "reassignment",
                Ok(MoveReason::Racks) => "shared rack",
                Ok(MoveReason::Drain) => "drain",
                Ok(MoveReason::DeadBroker) => "dead broker",
                Ok(MoveReason::Disk) => "filling disk",
                Ok(MoveReason::NewBroker) => "new broker",
                Ok(MoveReason::Replicas) => "uneven replicas",
                Ok(MoveReason::Leaders) => "uneven leaders",
                Ok(MoveReason::Bytes) => "uneven bytes",
                Err(_) => "unknown",
            },
            topic: one.topic,
            partition: one.partition,
            from: one.from,
            to: one.to,
            bytes_left: one.bytes_left,
        }
    }
}
