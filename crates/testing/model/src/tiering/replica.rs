//! A replica whose log needn't start at 0. A record is its leader epoch, because no leader writes an offset twice.

use std::ops::Range;

use metadata::proto::TierMark;
use partition::{EpochLookup, FollowAnswer, FollowRequest, reconcile, truncation_target};
use tier::replica::{may_lead, must_restart, restart_offset};
use types::{BrokerEpoch, BrokerId, EpochEnd, FollowId, LeaderEpoch, Offset};

use crate::log::{Log, Record, index};

#[derive(Debug, Clone, Default, Hash)]
pub(super) struct Replica {
    pub(super) start: Offset,
    log: Log,
    /// The leader epoch and the mark that it has learned last.
    pub(super) epoch: i32,
    pub(super) mark: TierMark,
    pub(super) leads: bool,
}

impl Replica {
    pub(super) fn offsets(&self) -> Range<Offset> {
        self.start..self.log_end_offset()
    }

    pub(super) fn records(&self) -> impl Iterator<Item = (Offset, LeaderEpoch)> {
        (self.start.0..)
            .map(Offset)
            .zip(self.log.records.iter().map(|record| record.epoch))
    }

    pub(super) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.records().find(|(at, _)| *at == offset).map(|(_, epoch)| epoch)
    }

    /// The first offset anywhere.
    pub(super) fn first_offset(&self) -> Offset {
        if self.mark.has_remote() {
            Offset(self.mark.start_offset)
        } else {
            self.start
        }
    }

    pub(super) fn append(&mut self, epoch: LeaderEpoch) {
        self.log.append(Record { epoch, value: 0 });
    }

    pub(super) fn drop_below(&mut self, offset: Offset) {
        let offset = offset.clamp(self.start, self.log_end_offset());
        self.log.records.drain(..index(offset.plus(-self.start.0)));
        self.start = offset;
    }

    fn restart_at(&mut self, offset: Offset) {
        (self.start, self.log) = (offset, Log::default());
    }

    /// Takes a role in a new leader epoch.
    pub(super) fn enter(&mut self, epoch: LeaderEpoch, leads: bool) {
        (self.epoch, self.leads) = (epoch.0, leads);
        self.log.forget_epochs_without_records();
        if leads {
            let end = Offset(self.mark.tiered_end);
            if !may_lead(&self.mark, &self.offsets(), self.epoch_at(end.plus(-1).max(self.start))) {
                self.restart_at(end);
            }
            self.log.assign_epoch(epoch);
        }
    }

    /// Asks the leader once, and obeys. Returns whether the leader has accepted this log.
    pub(super) fn follow(&mut self, leader: &Self) -> bool {
        let (end, last_epoch) = (self.log_end_offset(), self.latest_epoch().unwrap_or(LeaderEpoch::NONE));
        let request = FollowRequest {
            replica: BrokerId(0),
            broker_epoch: BrokerEpoch(0),
            follow_id: FollowId(0),
            leader_epoch: LeaderEpoch(self.epoch),
            offset: if must_restart(&leader.mark, leader.start, end, last_epoch) {
                Offset(-1)
            } else {
                end
            },
            acknowledgeable_end: end,
            last_epoch,
            doubtful_from: None,
        };
        match reconcile(leader, &request) {
            FollowAnswer::Append(from) => {
                if let Some(epoch) = leader.epoch_at(from) {
                    self.append(epoch);
                }
                self.drop_below(leader.first_offset());
                return true;
            }
            FollowAnswer::Truncate(end) => match truncation_target(self, end) {
                target if target < self.start => self.restart_at(target),
                target => self.log.truncate_to(target.plus(-self.start.0)),
            },
            FollowAnswer::RestartAtLogStart(_) => self.restart_at(restart_offset(&leader.mark, leader.start)),
        }
        false
    }
}

impl EpochLookup for Replica {
    fn log_start_offset(&self) -> Offset {
        self.start
    }

    fn log_end_offset(&self) -> Offset {
        self.log.end().plus(self.start.0)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let mut end = self.log.end_offset_for_epoch(epoch)?;
        end.end_offset = end.end_offset.plus(self.start.0);
        Some(end)
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.log.latest_epoch()
    }
}
