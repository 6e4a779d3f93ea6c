//! Klamm's own metrics of a controller.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::scrape::ControllerSnapshot;

#[derive(Debug, Default)]
pub(super) struct QuorumGauges {
    term: Gauge,
    leader: Gauge,
    commit: Gauge,
    applied: Gauge,
    lag: Gauge,
    active: Gauge,
    voters: Gauge,
    snapshot: Gauge,
    log_start: Gauge,
}

impl QuorumGauges {
    pub(super) fn of(controller: &ControllerSnapshot) -> Self {
        let (status, gauges) = (&controller.status, Self::default());
        let number = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        gauges.term.set(number(status.term));
        gauges
            .leader
            .set(status.leader.map_or(-1, |leader| i64::from(leader.0)));
        gauges.commit.set(number(status.commit_index));
        gauges.applied.set(number(status.applied_index));
        gauges.snapshot.set(number(status.snapshot_index));
        gauges.log_start.set(number(status.purged_index));
        let lag = status.voters.iter().filter_map(|voter| voter.lag).max().unwrap_or(0);
        gauges.lag.set(number(lag));
        gauges.voters.set(number(status.voters.len() as u64));
        gauges.active.set(i64::from(controller.active));
        gauges
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        for (name, text, gauge) in [
            ("klamm_raft_current_epoch", "Term of the metadata quorum", &self.term),
            (
                "klamm_raft_current_leader",
                "Node id of the quorum's leader",
                &self.leader,
            ),
            (
                "klamm_raft_commit_index",
                "Last committed entry known here",
                &self.commit,
            ),
            ("klamm_raft_applied_index", "Last entry applied here", &self.applied),
            (
                "klamm_raft_max_lag",
                "Entries that the slowest voter lacks, on the leader",
                &self.lag,
            ),
            ("klamm_raft_voters", "Voters of the metadata quorum", &self.voters),
            (
                "klamm_raft_snapshot_index",
                "Last entry in the newest snapshot here",
                &self.snapshot,
            ),
            (
                "klamm_raft_purged_index",
                "Last entry purged from the metadata log",
                &self.log_start,
            ),
            ("klamm_controller_active", "1 on the active controller", &self.active),
        ] {
            registry.register(name, text, gauge.clone());
        }
    }
}
