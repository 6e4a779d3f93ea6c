//! Finds the problems in a [`ClusterDescription`] that an operator must solve, and the next step for each.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use types::shell;

use super::blocked_queues::blocked_queues;
use super::bucket::care_for_bucket;
use super::certificates::{care_for_certificates, care_for_identity_provider};
use super::clocks::care_for_clocks;
use super::cut_off::{cut_off_broker, cut_off_voter, leaderless};
use super::damaged_records::damaged_records;
use super::description::{ClusterDescription, LogDirState, NodeDescription, PartitionHealth, QuorumState};
use super::missing_parts::care_for_missing_parts;
use super::paths::care_for_paths;
use super::placement::care_for_placement;
use super::set_aside::care_for_set_aside;
use super::stuck_replicas::stuck_replicas;
use crate::balance::BrokerBalance;
use crate::quorum::{QuorumReplica, QuorumRole};
use crate::words::join_ids;

/// The maximum number of partitions to name in a problem's text. The JSON output has the full lists in separate fields.
const NAMED: usize = 5;

/// A problem of the cluster, and what the operator should do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Care {
    /// The kind, for programs.
    pub kind: CareKind,
    /// What is wrong, for the operator.
    pub problem: String,
    /// What to do, with the command to type where there is one.
    #[serde(serialize_with = "crate::advice::serialize")]
    pub next: String,
}

/// The kind of a problem, as a machine-readable value in the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum CareKind {
    /// Partitions have no leader.
    PartitionsOffline,
    /// Partitions refuse writes with `acks=all`.
    PartitionsUnderMinIsr,
    /// No controller is active.
    QuorumLeaderless,
    /// A broker is fenced.
    BrokerDown,
    /// A broker runs, but can't reach the active controller.
    BrokerCutOff,
    /// Clients or other nodes can't connect to an unfenced broker.
    BrokerUnreachable,
    /// Nodes can't reach a port of another node that is running.
    PathBroken,
    /// A node's round trips are much longer than those of the others.
    NodeSlow,
    /// Other nodes refuse a node's login.
    NodeLoginFailed,
    /// The SCRAM user with which nodes log in to each other has no credential.
    NodeUserMissing,
    /// Clients need an internal topic that can't be created.
    InternalTopicMissing,
    /// Several brokers advertise one address.
    AddressShared,
    /// A node's certificate has expired, or expires soon.
    CertificateExpires,
    /// A node can't load the signing keys of the identity provider.
    IdentityProviderFails,
    /// A log directory has failed.
    LogDirOffline,
    /// A log directory has no free space.
    LogDirFull,
    /// A log directory has little free space.
    LogDirNearlyFull,
    /// A broker has no rack, and others have one.
    RackMissing,
    /// Partitions have several replicas in one rack, and none in another.
    RackShared,
    /// A broker has set logs aside.
    LogSetAside,
    /// A replica has damaged records.
    RecordsDamaged,
    /// A follower makes no progress.
    ReplicaStuck,
    /// A replica must leave its broker, and has no place to go.
    DrainStuck,
    /// Failing records hold up the window of a share group.
    QueueBlocked,
    /// Partitions of a mirror no longer follow their source.
    MirrorFailed,
    /// The cluster has lost records that the bucket keeps until the operator decides.
    CopyKeepsLoss,
    /// An object in the bucket is missing or damaged.
    BucketObjectLost,
    /// Requests to the bucket fail.
    BucketFails,
    /// The copy is on, and there is no recent restore point.
    RestorePointLate,
    /// A node's wall clock differs from those of the other nodes.
    ClockDiffers,
    /// A node knows no second clock, although the cluster has one.
    ClockUncompared,
    /// A voter doesn't answer.
    VoterSilent,
    /// A voter isn't caught up.
    VoterBehind,
    /// The quorum has an even number of voters.
    VotersEven,
    /// The quorum would survive more losses if its running observers were voters.
    ControllersWithoutVote,
    /// Partitions have replicas outside the ISR.
    PartitionsUnderReplicated,
}

/// Returns all problems, the most urgent first. Their commands get the cluster when they are shown.
pub fn needs_care(cluster: &ClusterDescription) -> Vec<Care> {
    let advisor = Advisor { cluster };
    let mut care = advisor.refusing_partitions();
    if matches!(cluster.quorum, QuorumState::Leaderless) {
        care.push(leaderless(&cluster.nodes));
    }
    care.extend(care_for_paths(&cluster.nodes));
    care.extend(cluster.nodes.iter().filter_map(|node| advisor.broker(node)));
    care.extend(cluster.nodes.iter().filter_map(|node| advisor.failed_logins(node)));
    care.extend(care_for_missing_parts(&cluster.nodes));
    care.extend(cluster.nodes.iter().flat_map(care_for_identity_provider));
    care.extend(advisor.shared_addresses());
    care.extend(cluster.nodes.iter().flat_map(|node| advisor.log_dirs(node)));
    for node in &cluster.nodes {
        care.extend(care_for_certificates(node));
        care.extend(damaged_records(node.id, &node.findings));
        care.extend(stuck_replicas(node.id, &node.findings));
    }
    care.extend(blocked_queues(&cluster.nodes));
    care.extend(care_for_bucket(&cluster.nodes));
    care.extend(care_for_clocks(cluster.nodes.iter().flat_map(|node| &node.findings)));
    care.extend(care_for_set_aside(cluster));
    if let QuorumState::Led { voters, observers } = &cluster.quorum {
        care.extend(advisor.voters(voters));
        let even = advisor.even_voters(voters, observers);
        care.extend(even.or_else(|| advisor.without_vote(voters.len(), observers)));
    }
    care.extend(advisor.under_replicated());
    care.extend(advisor.stuck_drain());
    care.extend(care_for_placement(cluster));
    care
}

fn command(command: &str) -> String {
    format!("`klamm {command}`")
}

struct Advisor<'a> {
    cluster: &'a ClusterDescription,
}

impl Advisor<'_> {
    fn refusing_partitions(&self) -> Vec<Care> {
        let PartitionHealth {
            offline, under_min_isr, ..
        } = &self.cluster.partitions;
        let mut care = Vec::new();
        if !offline.is_empty() {
            let start = self.start_lagging_nodes().unwrap_or_default();
            care.push(Care {
                kind: CareKind::PartitionsOffline,
                problem: format!("{} without a leader: writes and reads fail", named(offline)),
                next: format!(
                    "{start}{} shows their replicas; if the missing ones are lost for good, {} elects another one and may lose records",
                    command("topic describe --unavailable"),
                    command("cluster elect --type unclean TOPIC/PARTITION")
                ),
            });
        }
        if !under_min_isr.is_empty() {
            care.push(Care {
                kind: CareKind::PartitionsUnderMinIsr,
                problem: format!(
                    "{} under min.insync.replicas: writes with acks=all are refused",
                    named(under_min_isr)
                ),
                next: self.next_for_lagging_replicas(),
            });
        }
        care
    }

    fn under_replicated(&self) -> Option<Care> {
        let partitions = &self.cluster.partitions;
        let refusing: BTreeSet<&String> = partitions.offline.iter().chain(&partitions.under_min_isr).collect();
        let names: Vec<String> = partitions
            .under_replicated
            .iter()
            .filter(|name| !refusing.contains(name))
            .cloned()
            .collect();
        (!names.is_empty()).then(|| Care {
            kind: CareKind::PartitionsUnderReplicated,
            problem: format!("{} with replicas out of sync", named(&names)),
            next: self.next_for_lagging_replicas(),
        })
    }

    fn stuck_drain(&self) -> Option<Care> {
        let status = self.cluster.balance.as_ref()?;
        let is_draining = |id| status.broker(id).is_some_and(BrokerBalance::is_draining);
        let stuck = status.stuck.iter().find(|stuck| is_draining(stuck.broker))?;
        Some(Care {
            kind: CareKind::DrainStuck,
            problem: format!("a drain can't move {stuck}"),
            next: format!(
                "remove the cause, and the drain goes on by itself; or end it with {}",
                command(&format!("cluster resume {}", stuck.broker))
            ),
        })
    }

    fn next_for_lagging_replicas(&self) -> String {
        let start = self.start_lagging_nodes().unwrap_or_default();
        format!(
            "{start}{} shows which replicas are out of sync",
            command("topic describe --under-replicated")
        )
    }

    /// Formats the advice to start the nodes that are down and have out-of-sync replicas. Returns `None` if there are
    /// no such nodes.
    fn start_lagging_nodes(&self) -> Option<String> {
        let alive: BTreeSet<i32> = self
            .cluster
            .nodes
            .iter()
            .filter(|node| node.cut_off || (node.fenced == Some(false) && node.unreachable.is_none()))
            .map(|node| node.id)
            .collect();
        let lagging = &self.cluster.partitions.lagging_nodes;
        let down: Vec<i32> = lagging.difference(&alive).copied().collect();
        (!down.is_empty()).then(|| format!("start node {}; ", join_ids(&down)))
    }

    fn broker(&self, node: &NodeDescription) -> Option<Care> {
        let id = node.id;
        let address = node.address.as_deref().unwrap_or("its address");
        if node.cut_off && self.cluster.controller.is_some() {
            return Some(cut_off_broker(id, self.cluster.controller));
        }
        if node.fenced == Some(true) {
            return Some(Care {
                kind: CareKind::BrokerDown,
                problem: format!("broker {id} is down, or cut off from the controllers"),
                next: format!(
                    "start node {id}; if it is gone for good, {}",
                    self.next_for_lost_broker(id)
                ),
            });
        }
        let problem = match (&node.unreachable, node.unreachable_for_brokers) {
            (Some(reason), _) => format!("clients can't reach broker {id} at {address}: {reason}"),
            (None, true) => {
                format!(
                    "other nodes can't reach broker {id} at its inter-broker address, or only slowly: it leads no partition that another broker can lead"
                )
            }
            (None, false) => return None,
        };
        Some(Care {
            kind: CareKind::BrokerUnreachable,
            problem,
            next: format!(
                "start node {id} if it is down; otherwise correct its advertised.listeners and restart it, or repair the network path to it"
            ),
        })
    }

    fn failed_logins(&self, node: &NodeDescription) -> Option<Care> {
        (!node.failed_logins.is_empty()).then(|| Care {
            kind: CareKind::NodeLoginFailed,
            problem: format!(
                "node {} fails to log in to other nodes: {}",
                node.id,
                node.failed_logins.join("; ")
            ),
            next: format!(
                "the logs of these nodes have the cause; check the certificates and the JAAS password of node {}; \
                 if its SCRAM user was deleted, {} with the old password repairs it",
                node.id,
                command("user create NAME")
            ),
        })
    }

    /// Advises a drain only if enough brokers are left for all replicas of a partition.
    fn next_for_lost_broker(&self, id: i32) -> String {
        let alive = self.cluster.nodes.iter().filter(|node| node.fenced == Some(false));
        let needed = self.cluster.partitions.highest_factors.get(&id);
        if needed.is_some_and(|needed| *needed > alive.count()) {
            return replacement(id);
        }
        if self.cluster.balance.is_some() {
            return command(&format!("cluster drain {id} --remove"));
        }
        format!(
            "{}, then {}",
            command(&format!("cluster drain {id}")),
            command(&format!("kafka-cluster unregister --id {id}"))
        )
    }

    /// Finds addresses that several brokers advertise. Connections to such an address reach only one of the brokers.
    fn shared_addresses(&self) -> Vec<Care> {
        let mut by_address: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for node in self.cluster.nodes.iter().filter(|node| node.fenced == Some(false)) {
            if let Some(address) = &node.address {
                by_address.entry(address).or_default().push(node.id);
            }
        }
        by_address.retain(|_, brokers| brokers.len() > 1);
        let care = by_address.into_iter().map(|(address, brokers)| Care {
            kind: CareKind::AddressShared,
            problem: format!(
                "brokers {} advertise one address, {address}: clients reach only one of them",
                join_ids(&brokers)
            ),
            next: "give each broker its own advertised.listeners, and restart those that change".to_owned(),
        });
        care.collect()
    }

    fn log_dirs(&self, node: &NodeDescription) -> Vec<Care> {
        let id = node.id;
        let care = node.log_dirs.iter().filter_map(|directory| {
            let path = &directory.path;
            match directory.state {
                LogDirState::Online => None,
                LogDirState::Offline => Some(Care {
                    kind: CareKind::LogDirOffline,
                    problem: format!("log directory {path} of broker {id} is offline: a disk error"),
                    next: format!(
                        "see the log of node {id} for the error, repair or replace the disk, and restart the node"
                    ),
                }),
                LogDirState::Full => Some(Care {
                    kind: CareKind::LogDirFull,
                    problem: format!("log directory {path} of broker {id} is full: writes to it fail"),
                    next: match &directory.largest_topic {
                        Some(topic) => format!(
                            "free disk space, or shorten the retention of {topic}, the largest topic there: {}",
                            command(&format!(
                                "config alter topic {} --config retention.ms=MS",
                                shell::name(topic)
                            ))
                        ),
                        None => "free disk space".to_owned(),
                    },
                }),
            }
        });
        care.collect()
    }

    fn voters(&self, voters: &[QuorumReplica]) -> Vec<Care> {
        let mut care = Vec::new();
        for voter in voters {
            let (id, seen) = (voter.node, voter.as_voter());
            if !seen.answers && self.cluster.nodes.iter().any(|node| node.id == id && node.cut_off) {
                care.push(cut_off_voter(id));
            } else if !seen.answers {
                care.push(Care {
                    kind: CareKind::VoterSilent,
                    problem: format!("voter {id} of the metadata quorum doesn't answer"),
                    next: format!(
                        "start node {id}; if it is gone for good, {}, or run {}",
                        replacement(id),
                        command(&format!("quorum remove {id}"))
                    ),
                });
            } else if !seen.caught_up {
                let lag = voter.lag.map(|lag| format!(" by {lag} entries")).unwrap_or_default();
                care.push(Care {
                    kind: CareKind::VoterBehind,
                    problem: format!("voter {id} of the metadata quorum is behind{lag}: it can't replace the leader"),
                    next: format!(
                        "{} shows whether it catches up; if it doesn't, restart node {id}",
                        command("quorum describe")
                    ),
                });
            }
        }
        care
    }

    /// A single observer is a spare: with its vote, an odd number of voters would survive no more losses.
    fn without_vote(&self, voters: usize, observers: &[i32]) -> Option<Care> {
        let survived = |voters: usize| voters.saturating_sub(1) / 2;
        let (now, possible) = (survived(voters), survived(voters + observers.len()));
        let additions = observers.iter().map(|id| command(&format!("quorum add {id}")));
        (possible > now).then(|| Care {
            kind: CareKind::ControllersWithoutVote,
            problem: format!(
                "controllers {} run without a vote: the metadata quorum survives the loss of {now}, not {possible}",
                join_ids(observers)
            ),
            next: format!(
                "stop them if they are leaving; otherwise {}",
                additions.collect::<Vec<_>>().join(", then ")
            ),
        })
    }

    fn even_voters(&self, voters: &[QuorumReplica], observers: &[i32]) -> Option<Care> {
        let count = voters.len();
        if count == 0 || count % 2 == 1 {
            return None;
        }
        // Choose the voter to suggest for removal, in case no observer can be added. Prefer an unresponsive voter, and
        // choose the leader only if there is no other voter.
        let spare = voters.iter().max_by_key(|voter| {
            let leads = voter.role == QuorumRole::Leader;
            (!leads, !voter.as_voter().answers, voter.node)
        })?;
        Some(Care {
            kind: CareKind::VotersEven,
            problem: format!(
                "the metadata quorum has {count} voters and survives the loss of {}, no more than with {} voters",
                (count - 1) / 2,
                count - 1
            ),
            next: match observers.first() {
                Some(observer) => format!(
                    "add node {observer}, which is an observer, as a voter: {}",
                    command(&format!("quorum add {observer}"))
                ),
                None => format!(
                    "start one more controller, or remove one: {}",
                    command(&format!("quorum remove {}", spare.node))
                ),
            },
        })
    }
}

fn replacement(id: i32) -> String {
    format!("start a new node with node.id={id} and empty disks")
}

/// Formats the number of partitions, with the names of the first few.
pub(super) fn named(partitions: &[String]) -> String {
    let shown: Vec<&str> = partitions.iter().take(NAMED).map(String::as_str).collect();
    let more = if partitions.len() > NAMED { ", …" } else { "" };
    let noun = if partitions.len() == 1 {
        "partition"
    } else {
        "partitions"
    };
    format!("{} {noun} ({}{more})", partitions.len(), shown.join(", "))
}

#[cfg(test)]
#[path = "care_tests.rs"]
mod tests;
