//! The gauges that a controller reports under Klamm's own metric names (`klamm_*`).

use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::scrape::ControllerSnapshot;

/// A gauge: name, help text and value.
type QuorumGauge = (&'static str, &'static str, fn(&ControllerSnapshot) -> i64);

pub(super) const GAUGES: [QuorumGauge; 13] = [
    ("klamm_raft_current_epoch", "Term of the metadata quorum", |own| {
        number(own.status.term)
    }),
    ("klamm_raft_current_leader", "Node id of the quorum's leader", |own| {
        own.status.leader.map_or(-1, |leader| leader.0).into()
    }),
    ("klamm_raft_commit_index", "Last committed entry known here", |own| {
        number(own.status.commit_index)
    }),
    ("klamm_raft_applied_index", "Last entry applied here", |own| {
        number(own.status.applied_index)
    }),
    (
        "klamm_raft_max_lag",
        "Entries that the slowest voter lacks, on the leader",
        |own| {
            let lags = own.status.voters.iter().filter_map(|voter| voter.lag);
            number(lags.max().unwrap_or(0))
        },
    ),
    ("klamm_raft_voters", "Voters of the metadata quorum", |own| {
        number(own.status.voters.len() as u64)
    }),
    (
        "klamm_raft_snapshot_index",
        "Last entry in the newest snapshot here",
        |own| number(own.status.snapshot_index),
    ),
    (
        "klamm_raft_purged_index",
        "Last entry purged from the metadata log",
        |own| number(own.status.purged_index),
    ),
    ("klamm_controller_active", "1 on the active controller", |own| {
        own.active.into()
    }),
    (
        "klamm_balancer_bytes_left",
        "Bytes that the balancer's running and planned moves still copy",
        |own| number(own.balancer.bytes_left),
    ),
    (
        "klamm_balancer_planned_moves",
        "Moves that the balancer has planned, and not started yet",
        |own| number(own.balancer.planned),
    ),
    (
        "klamm_balancer_running_moves",
        "Moves that run while the balancer has work",
        |own| number(own.balancer.running),
    ),
    (
        "klamm_balancer_stuck_replicas",
        "Replicas that must leave their broker, and have no place to go",
        |own| number(own.balancer.stuck),
    ),
];

pub(super) fn register(controller: &ControllerSnapshot, registry: &mut Registry) {
    for (name, help, value) in GAUGES {
        registry.register(name, help, ConstGauge::new(value(controller)));
    }
}

fn number(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
