//! The committed state of a partition: replicas, ISR, ELR, leader and epochs.
//!
//! META-2: every change raises `partition_epoch` by one, and every leader change raises `leader_epoch` by one. Replay
//! refuses a record with any other epochs, so a decision that was based on an outdated state is never applied.
//! Only a change for a mirror may raise `leader_epoch` further (MIR-4).

use std::sync::Arc;

use types::{BrokerId, LeaderEpoch, PartitionEpoch, TopicIdPartition};

use super::FormerMember;
use crate::proto;
use crate::record::{ReplayError, uuid_bytes};

/// Whether the leader has recovered from an unclean election (KIP-704).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum LeaderRecovery {
    /// The leader was elected cleanly, or has recovered.
    #[default]
    Recovered,
    /// The leader was elected uncleanly. It is the only member of the ISR until it reports its recovery.
    Recovering,
}

/// Who writes to a partition. It changes only with the leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Mirroring {
    /// Producers have always written to it.
    #[default]
    Never,
    /// Only a mirror writes to it, with the leader epochs of the source.
    Mirrored,
    /// Producers write to it since this leader epoch, the stop epoch. A mirror wrote the records before it.
    StoppedAt(LeaderEpoch),
}

impl Mirroring {
    /// The stop epoch, if the partition has one.
    #[must_use]
    pub fn stop_epoch(self) -> Option<LeaderEpoch> {
        match self {
            Self::StoppedAt(epoch) => Some(epoch),
            Self::Never | Self::Mirrored => None,
        }
    }

    fn from_fields(mirrored: bool, stop_epoch: i32) -> Self {
        match (mirrored, stop_epoch) {
            (true, _) => Self::Mirrored,
            (false, 0) => Self::Never,
            (false, epoch) => Self::StoppedAt(LeaderEpoch(epoch)),
        }
    }
}

/// The committed state of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartitionRegistration {
    /// The replicas in the order of preference; the first is the preferred leader.
    pub replicas: Vec<BrokerId>,
    /// The in-sync replicas. The list is only empty if an unclean shutdown removed the last member.
    pub isr: Vec<BrokerId>,
    /// The eligible leader replicas (KIP-966). They are outside the ISR, but have every record below the high
    /// watermark.
    pub elr: Vec<BrokerId>,
    /// The last known ELR (KIP-966): replicas that an unclean shutdown removed from the ISR or ELR. The list is empty
    /// while the ISR has at least `min.insync.replicas` members.
    pub last_known_elr: Vec<BrokerId>,
    /// The replicas that have left the ISR and the ELR since the last unclean election, the latest first.
    pub former_members: Vec<FormerMember>,
    /// A deletion of records that a replica may have missed.
    pub deleted: Option<proto::DeletedRecords>,
    /// True if the cluster has chosen the replication factor, and false after an operator's reassignment.
    pub grows: Option<bool>,
    /// The leader; `None` if no replica can lead.
    pub leader: Option<BrokerId>,
    /// The leader epoch. It grows with every leadership change, including the loss of a leader.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch. It grows by one with every change to this partition's state.
    pub partition_epoch: PartitionEpoch,
    /// Replicas that a reassignment adds (KIP-455).
    pub adding: Vec<BrokerId>,
    /// Replicas that a reassignment will remove once all other replicas are in sync.
    pub removing: Vec<BrokerId>,
    /// Whether the leader has recovered from an unclean election.
    pub recovery: LeaderRecovery,
    /// Whether a mirror writes to the partition.
    pub mirroring: Mirroring,
    /// The first leader epoch after an undelete or a rescue, or 0. Earlier batches were written under another topic id.
    pub undelete_epoch: LeaderEpoch,
    /// What the bucket has of the partition. A change of the mark raises no epoch.
    pub tier: Option<Arc<proto::TierMark>>,
}

impl PartitionRegistration {
    /// Whether the partition hasn't changed since its creation. A restart of any replica's broker counts as a change.
    #[must_use]
    pub fn is_new(&self) -> bool {
        (self.leader_epoch == LeaderEpoch(0) || self.mirroring == Mirroring::Mirrored)
            && self.partition_epoch == PartitionEpoch(0)
    }

    /// A new partition. The first ISR member is its leader.
    #[must_use]
    pub fn new(replicas: Vec<BrokerId>, isr: Vec<BrokerId>) -> Self {
        Self {
            leader: isr.first().copied(),
            replicas,
            isr,
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            former_members: Vec::new(),
            deleted: None,
            grows: None,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            adding: Vec::new(),
            removing: Vec::new(),
            recovery: LeaderRecovery::Recovered,
            mirroring: Mirroring::Never,
            undelete_epoch: LeaderEpoch(0),
            tier: None,
        }
    }

    /// The preferred leader: the first replica in the assignment.
    #[must_use]
    pub fn preferred_leader(&self) -> Option<BrokerId> {
        self.replicas.first().copied()
    }

    /// Whether the preferred replica leads.
    #[must_use]
    pub fn has_preferred_leader(&self) -> bool {
        self.leader.is_some() && self.leader == self.preferred_leader()
    }

    /// Whether a reassignment is in progress.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The number of replicas, without those that a reassignment is adding.
    #[must_use]
    pub fn replication_factor(&self) -> usize {
        self.replicas.len().saturating_sub(self.adding.len())
    }

    /// Whether the partition is under-replicated. As in Kafka, the replicas that a reassignment adds are left out of
    /// the expected ISR size until the reassignment completes. So a reassignment causes no alarm while the old replicas
    /// are in sync.
    #[must_use]
    pub fn is_under_replicated(&self) -> bool {
        self.isr.len() + self.adding.len() < self.replicas.len()
    }

    /// Converts the record of a new partition.
    #[must_use]
    pub fn from_record(record: &proto::Partition) -> Self {
        Self {
            replicas: broker_ids(&record.replicas),
            isr: broker_ids(&record.isr),
            elr: broker_ids(&record.elr),
            last_known_elr: broker_ids(&record.last_known_elr),
            former_members: record.former_members.iter().map(FormerMember::from_record).collect(),
            deleted: record.deleted,
            grows: record.grows,
            leader: leader_from(record.leader),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: PartitionEpoch(record.partition_epoch),
            adding: broker_ids(&record.adding),
            removing: broker_ids(&record.removing),
            recovery: recovery_from(record.recovering),
            mirroring: Mirroring::from_fields(record.mirrored, record.stop_epoch),
            undelete_epoch: LeaderEpoch(record.undelete_epoch),
            tier: None,
        }
    }

    /// Builds the metadata record that creates this partition with its current state.
    #[must_use]
    pub fn to_record(&self, id: TopicIdPartition) -> proto::Partition {
        proto::Partition {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
            replicas: numbers(&self.replicas),
            isr: numbers(&self.isr),
            elr: numbers(&self.elr),
            last_known_elr: numbers(&self.last_known_elr),
            former_members: self.former_members.iter().map(|it| it.to_record()).collect(),
            deleted: self.deleted,
            grows: self.grows,
            leader: self.leader.map_or(-1, |leader| leader.0),
            leader_epoch: self.leader_epoch.0,
            partition_epoch: self.partition_epoch.0,
            adding: numbers(&self.adding),
            removing: numbers(&self.removing),
            recovering: self.recovery == LeaderRecovery::Recovering,
            mirrored: self.mirroring == Mirroring::Mirrored,
            stop_epoch: self.mirroring.stop_epoch().map_or(0, |epoch| epoch.0),
            undelete_epoch: self.undelete_epoch.0,
        }
    }

    /// Applies a change.
    ///
    /// # Errors
    /// The record's epochs don't follow the current ones, or the new leader isn't a replica. The partition stays
    /// unchanged.
    pub(crate) fn apply(&mut self, change: &proto::PartitionChange) -> Result<(), ReplayError> {
        if self.partition_epoch.next() != PartitionEpoch(change.partition_epoch) {
            return Err(ReplayError::PartitionEpoch {
                present: self.partition_epoch,
                record: PartitionEpoch(change.partition_epoch),
            });
        }
        let leader = change.leader.map(leader_from);
        let expected = if leader.is_some() {
            self.leader_epoch.next()
        } else {
            self.leader_epoch
        };
        let follows = match change.mirrored {
            Some(_) => leader.is_some() && change.leader_epoch >= expected.0,
            None => change.leader_epoch == expected.0,
        };
        if !follows {
            return Err(ReplayError::LeaderEpoch {
                present: self.leader_epoch,
                record: LeaderEpoch(change.leader_epoch),
            });
        }
        let in_replicas = |id: &BrokerId| match &change.replicas {
            Some(replicas) => replicas.ids.contains(&id.0),
            None => self.replicas.contains(id),
        };
        if let Some(Some(leader)) = leader
            && !in_replicas(&leader)
        {
            return Err(ReplayError::LeaderIsNoReplica(leader));
        }
        replace(&mut self.replicas, change.replicas.as_ref());
        replace(&mut self.isr, change.isr.as_ref());
        replace(&mut self.elr, change.elr.as_ref());
        replace(&mut self.last_known_elr, change.last_known_elr.as_ref());
        replace(&mut self.adding, change.adding.as_ref());
        replace(&mut self.removing, change.removing.as_ref());
        if let Some(former) = &change.former_members {
            self.former_members = former.members.iter().map(FormerMember::from_record).collect();
        }
        if let Some(deleted) = change.deleted {
            self.deleted = Some(deleted).filter(|deleted| deleted.below > 0);
        }
        self.grows = change.grows.or(self.grows);
        if let Some(leader) = leader {
            self.leader = leader;
        }
        if let Some(recovering) = change.recovering {
            self.recovery = recovery_from(recovering);
        }
        if let Some(mirrored) = change.mirrored {
            self.mirroring = Mirroring::from_fields(mirrored, change.leader_epoch);
        }
        self.leader_epoch = LeaderEpoch(change.leader_epoch);
        self.partition_epoch = PartitionEpoch(change.partition_epoch);
        Ok(())
    }
}

fn replace(list: &mut Vec<BrokerId>, change: Option<&proto::BrokerIds>) {
    if let Some(change) = change {
        *list = broker_ids(&change.ids);
    }
}

fn leader_from(id: i32) -> Option<BrokerId> {
    (id >= 0).then_some(BrokerId(id))
}

fn recovery_from(recovering: bool) -> LeaderRecovery {
    if recovering {
        LeaderRecovery::Recovering
    } else {
        LeaderRecovery::Recovered
    }
}

pub(crate) fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

pub(crate) fn numbers(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}
