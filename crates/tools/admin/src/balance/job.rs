//! The jobs, with the words that the commands and the console share.

use metadata::balance::Disk;
use metadata::proto::{BalanceAction, BalanceCall};
use wire::OwnCall as _;
use wire::messages::DescribeClusterRequest;

use super::status::{BalanceStatus, BrokerBalance};
use crate::mirrors::counted;

/// How many replicas without a place are named.
const NAMED: usize = 5;

/// A job for the controller. Every job can be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Job {
    /// The broker gets no new replicas.
    Cordon(i32),
    /// The broker gets no new replicas, and hands over its leaderships.
    Maintenance(i32),
    /// All replicas leave a broker.
    Drain {
        /// The broker, which may be dead.
        broker: i32,
        /// The broker that takes the replicas.
        replacement: Option<i32>,
        /// Whether the broker is unregistered once it is empty and has stopped.
        remove: bool,
    },
    /// Ends the broker's cordon, maintenance or drain.
    Resume(i32),
    /// Levels replicas, leaders and bytes.
    Balance,
    /// Ends a balance.
    Cancel,
}

impl Job {
    /// The broker that the job is about.
    pub fn broker(self) -> Option<i32> {
        match self {
            Self::Cordon(id) | Self::Maintenance(id) | Self::Resume(id) | Self::Drain { broker: id, .. } => Some(id),
            Self::Balance | Self::Cancel => None,
        }
    }

    /// The request that starts the job.
    pub fn request(self) -> DescribeClusterRequest {
        self.call().request()
    }

    /// The request for the status that the job would lead to. Without `all_moves`, it lists at most 100 moves.
    pub fn plan_request(self, all_moves: bool) -> DescribeClusterRequest {
        let call = BalanceCall {
            dry_run: true,
            all_moves,
            ..self.call()
        };
        call.request()
    }

    fn call(self) -> BalanceCall {
        let mut call = BalanceCall {
            broker_id: self.broker().unwrap_or_default(),
            ..BalanceCall::default()
        };
        let action = match self {
            Self::Cordon(_) => BalanceAction::Cordon,
            Self::Maintenance(_) => BalanceAction::Maintenance,
            Self::Drain {
                replacement, remove, ..
            } => {
                (call.replacement, call.remove) = (replacement, remove);
                BalanceAction::Drain
            }
            Self::Resume(_) => BalanceAction::Resume,
            Self::Balance => BalanceAction::Balance,
            Self::Cancel => BalanceAction::Cancel,
        };
        call.set_action(action);
        call
    }

    /// The job as an imperative, as in `Drain broker 4`.
    pub fn title(self) -> String {
        match self {
            Self::Cordon(id) => format!("Cordon broker {id}"),
            Self::Maintenance(id) => format!("Put broker {id} into maintenance"),
            Self::Drain {
                broker, replacement, ..
            } => match replacement {
                Some(new) => format!("Replace broker {broker} with broker {new}"),
                None => format!("Drain broker {broker}"),
            },
            Self::Resume(id) => format!("Resume broker {id}"),
            Self::Balance => "Balance the cluster".to_owned(),
            Self::Cancel => "Cancel the balance".to_owned(),
        }
    }

    /// What the job will do, in whole sentences.
    pub fn effect(self) -> String {
        match self {
            Self::Cordon(id) => format!("Broker {id} will get no new replicas. It keeps those that it has."),
            Self::Maintenance(id) => {
                format!("Broker {id} will hand over its leaderships, keep its replicas, and get no new ones.")
            }
            Self::Drain {
                broker,
                replacement,
                remove,
            } => {
                let target = replacement.map_or_else(
                    || "the other brokers".to_owned(),
                    |id| format!("broker {id}, or to others where it can't take them"),
                );
                let end = if remove {
                    "be unregistered once it is empty and has stopped."
                } else {
                    "get no new ones."
                };
                format!("The replicas of broker {broker} will move to {target}. Broker {broker} will {end}")
            }
            Self::Resume(id) => {
                format!("Broker {id} will take new replicas and leaderships again. Replicas that have left stay away.")
            }
            Self::Balance => "Replicas, leaders and bytes will be balanced across the brokers.".to_owned(),
            Self::Cancel => {
                "The balancer's moves will be cancelled, except those of drains. Finished moves stay.".to_owned()
            }
        }
    }

    /// Why the job shouldn't start. A broker that keeps some replicas can't be removed, so a drain must be complete.
    pub fn obstacle(self, plan: &BalanceStatus) -> Option<String> {
        let Self::Drain { broker, .. } = self else { return None };
        let kept = plan.broker(broker)?.replicas_after;
        if kept == 0 || plan.stuck_total == 0 {
            return None;
        }
        let kept = counted(kept, "replica");
        let mut lines = vec![format!(
            "broker {broker} can't be drained completely, because {kept} can't move"
        )];
        let stuck = plan.stuck.iter().filter(|stuck| stuck.broker == broker);
        lines.extend(stuck.take(NAMED).map(|stuck| format!("  {stuck}")));
        Some(lines.join("\n"))
    }

    /// What the operator might not expect.
    pub fn warning(self, plan: &BalanceStatus) -> Option<String> {
        let has_racks = plan.brokers.iter().any(|broker| broker.rack.is_some());
        let rackless = plan
            .brokers
            .iter()
            .filter(|it| has_racks && it.rack.is_none() && it.replicas_after > it.replicas);
        let mut all = Vec::from_iter(self.own_warning(plan));
        all.extend(rackless.map(|it| {
            format!(
                "Broker {} has no `broker.rack`, so replicas may end up in one rack.",
                it.id
            )
        }));
        all.extend(plan.brokers.iter().filter_map(filling_disk));
        (!all.is_empty()).then(|| all.join(" "))
    }

    fn own_warning(self, plan: &BalanceStatus) -> Option<String> {
        match self {
            Self::Balance if plan.pinned_total > 0 => Some(format!(
                "From now on, the balancer may also move {} that an operator has placed.",
                counted(plan.pinned_total, "partition")
            )),
            Self::Maintenance(id) => {
                let other = plan.brokers.iter().find(|it| it.id != id && it.is_in_maintenance())?.id;
                Some(format!(
                    "Broker {other} is in maintenance, too. Being safe to stop holds for one broker at a time."
                ))
            }
            Self::Cancel if plan.policy == "all" => {
                Some("With `klamm.balance=all`, the controller will start new moves by itself.".to_owned())
            }
            _ => None,
        }
    }
}

fn filling_disk(broker: &BrokerBalance) -> Option<String> {
    let (total, added) = (
        broker.disk_total_bytes?,
        broker.bytes_after.saturating_sub(broker.bytes),
    );
    let free = broker.disk_free_bytes?.saturating_sub(added);
    let percent = total.saturating_sub(free).saturating_mul(100).checked_div(total)?;
    (added > 0 && Disk { total, free }.is_nearly_full())
        .then(|| format!("The disks of broker {} will be {percent} % full.", broker.id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::balance::{BrokerBalance, StuckReplica};

    #[test]
    fn only_its_own_stuck_replicas_hold_up_a_drain() {
        let broker = |id, replicas_after| BrokerBalance {
            id,
            replicas_after,
            ..BrokerBalance::default()
        };
        let plan = BalanceStatus {
            brokers: vec![broker(1, 1), broker(2, 0)],
            stuck: vec![StuckReplica {
                topic: "t".into(),
                partition: 7,
                broker: 1,
                reason: "add a broker".into(),
            }],
            stuck_total: 1,
            ..BalanceStatus::default()
        };
        let drain = |broker| Job::Drain {
            broker,
            replacement: None,
            remove: false,
        };
        assert!(
            drain(1)
                .obstacle(&plan)
                .unwrap()
                .ends_with("t-7 on broker 1: add a broker")
        );
        assert_eq!(drain(2).obstacle(&plan), None);
        assert_eq!(Job::Resume(1).obstacle(&plan), None);
    }

    #[test]
    fn a_second_broker_in_maintenance_brings_a_warning() {
        let first = BrokerBalance {
            id: 1,
            mode: "maintenance".into(),
            ..BrokerBalance::default()
        };
        let plan = BalanceStatus {
            brokers: vec![first],
            ..BalanceStatus::default()
        };
        assert_eq!(
            [1, 2].map(|id| Job::Maintenance(id).warning(&plan).is_some()),
            [false, true]
        );
    }

    #[test]
    fn a_plan_that_fills_a_disk_brings_a_warning() {
        let warning = |bytes_after| {
            let broker = BrokerBalance {
                bytes_after,
                disk_free_bytes: Some(9_000),
                disk_total_bytes: Some(10_000),
                ..BrokerBalance::default()
            };
            Job::Balance.warning(&BalanceStatus {
                brokers: vec![broker],
                ..BalanceStatus::default()
            })
        };
        assert_eq!(warning(7_000), None);
        assert_eq!(warning(8_000).unwrap(), "The disks of broker 0 will be 90 % full.");
    }
}
