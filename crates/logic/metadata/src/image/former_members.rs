//! What the metadata knows of the replicas that have left a partition's ISR and ELR.
//!
//! A log's last batch doesn't say how current the log is, because a leader also commits batches of earlier epochs (figure 8 of
//! the Raft paper). But the controller knows until when each replica had all committed records. Storing that costs a failover
//! nothing: it is part of the record that removes the replica.

use types::{BrokerId, LeaderEpoch};

use super::PartitionRegistration;
use crate::proto::{self, FormerLog};

/// A replica that has left the ISR and the ELR.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FormerMember {
    /// The replica's broker.
    pub broker: BrokerId,
    /// The leader epoch in which the replica was eligible last.
    pub leader_epoch: LeaderEpoch,
    /// What is known of its log. It only becomes weaker, until the replica joins the ISR again.
    pub log: FormerLog,
}

impl FormerMember {
    /// Whether no record can have been committed since the replica left.
    #[must_use]
    pub fn was_eligible_last(&self) -> bool {
        self.log != FormerLog::Outdated
    }

    pub(super) fn from_record(record: &proto::FormerMember) -> Self {
        Self {
            broker: BrokerId(record.broker_id),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            log: record.log(),
        }
    }

    pub(crate) fn to_record(self) -> proto::FormerMember {
        proto::FormerMember {
            broker_id: self.broker.0,
            leader_epoch: self.leader_epoch.0,
            log: self.log.into(),
        }
    }
}

impl PartitionRegistration {
    /// Whether the replica is in the ISR or the ELR, so that it can be elected without a look at its log.
    #[must_use]
    pub fn is_eligible(&self, broker: BrokerId) -> bool {
        self.isr.contains(&broker) || self.elr.contains(&broker)
    }

    /// Whether an election relies on the replica to have all committed records. Such a replica must not drop any.
    #[must_use]
    pub fn relies_on(&self, broker: BrokerId) -> bool {
        self.is_eligible(broker) || self.former_log(broker) == Some(FormerLog::Synced)
    }

    /// Whether a replica without a log must wait for its disk, because an empty log could be elected in its place.
    #[must_use]
    pub fn awaits_log_of(&self, broker: BrokerId) -> bool {
        let is_restoring = self.tier.as_ref().is_some_and(|mark| mark.is_restoring);
        let is_awaited = |log| log == FormerLog::Doubtful || self.is_returning() || self.has_only_outdated_logs();
        self.leader.is_none() && !is_restoring && self.former_log(broker).is_some_and(is_awaited)
    }

    /// Whether the replicas that were eligible last have all returned with an earlier disk.
    #[must_use]
    pub fn has_only_outdated_logs(&self) -> bool {
        let members = &self.former_members;
        let has_eligible = !self.isr.is_empty() || !self.elr.is_empty();
        !has_eligible && !members.is_empty() && !members.iter().any(FormerMember::was_eligible_last)
    }

    /// Whether the partition hasn't had a leader since its undelete or rescue. Its logs are still as they were inspected.
    #[must_use]
    pub fn is_returning(&self) -> bool {
        self.undelete_epoch.0 > 0 && self.leader_epoch == self.undelete_epoch
    }

    /// Whether any replica is known to have all committed records.
    #[must_use]
    pub fn has_complete_log(&self) -> bool {
        self.replicas.iter().any(|replica| self.relies_on(*replica))
    }

    /// What is known of the replica's log, if it is a former member.
    #[must_use]
    pub fn former_log(&self, broker: BrokerId) -> Option<FormerLog> {
        let member = self.former_members.iter().find(|member| member.broker == broker);
        member.map(|member| member.log)
    }
}
