//! The replicas of a partition without a leader report their logs, and the controller compares them.

use metadata::proto::control_request::Request;
use metadata::proto::{ElectLastKnownRequest, LastKnownItem, LogDetails, LogEndReport, LogEpoch};
use partition::EpochLookup;
use types::LeaderEpoch;

use crate::checks::Violation;
use crate::log::offset;
use crate::node::Node;
use crate::world::World;

impl World {
    pub(crate) fn compare(&mut self, late: Option<usize>) -> Result<bool, Violation> {
        let can_report = |at: &usize| {
            let (node, partition) = (&self.nodes[*at], self.views[self.learned[*at]].partition());
            let is_synced = node.acknowledgeable_end() == node.log.end();
            node.alive
                && is_synced
                && !self.latest().is_fenced(node.id)
                && partition.is_some_and(|it| it.leader.is_none())
        };
        if late.is_some_and(|late| !can_report(&late)) {
            return Ok(false);
        }
        let reporters = (0..3).filter(can_report).filter(|at| Some(*at) != late);
        let reports: Vec<_> = reporters.map(|at| self.nodes[at].report()).collect();
        if reports.len() < 2 {
            return Ok(false);
        }
        let item = LastKnownItem {
            partition: self.latest().id.map(Into::into),
            reports,
            awaited_broker_ids: Vec::new(),
        };
        let request = ElectLastKnownRequest { partitions: vec![item] };
        let (_, is_elected) = self.decide(Request::ElectLastKnown(request), false)?;
        // The rule of release 0.5 always waits here. The search goes on, to find the records that it loses.
        let may_wait = self.settings.min_isr == 1 || self.lost || bugs::is_planted(bugs::Bug::ElectByLastBatch);
        if !is_elected && self.settings.is_always_synced && !may_wait {
            let why = format!("two synced logs don't get a leader: {:?}", self.latest().partition());
            return Err(Violation::new("MAJORITY", why));
        }
        Ok(is_elected)
    }
}

impl Node {
    /// As `replicas/partition/log_report`.
    fn report(&self) -> LogEndReport {
        let records = self.log.records.iter().enumerate().skip(self.log.start);
        let entries = records.map(|(at, record)| LogEpoch {
            epoch: record.epoch.0,
            start_offset: offset(at).0,
        });
        let mut epochs: Vec<_> = entries.collect();
        epochs.dedup_by_key(|entry| entry.epoch);
        LogEndReport {
            broker_id: self.id.0,
            broker_epoch: self.epoch.0,
            last_epoch: self.log.latest_epoch().unwrap_or(LeaderEpoch::NONE).0,
            log_end_offset: self.log.end().0,
            details: Some(LogDetails {
                log_start_offset: offset(self.log.start).0,
                high_watermark: self.high_watermark().0,
                epochs,
                is_missing: self.disk.is_log_missing,
            }),
        }
    }
}
