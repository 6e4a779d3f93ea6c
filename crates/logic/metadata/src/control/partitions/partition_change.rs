//! Builds the change of a partition: its leader, ISR and ELR after replicas fail, return or are reassigned.
//!
//! All decisions about partitions use this builder, so the following rules hold for all of them. The rules are those of
//! Kafka's PartitionChangeBuilder with KIP-966:
//! - META-1: the leader is a member of the ISR. It was elected from the ISR or the ELR, or the election was unclean.
//! - META-3: the ISR only becomes empty if an unclean shutdown removes its last member. Then the partition has no
//!   leader. Kafka moves the last member to the ELR when it is fenced, while Klamm keeps it in the ISR. In both systems
//!   that replica can be elected.
//! - META-4: at its election, the leader is active (neither fenced nor in controlled shutdown), and the log directory
//!   of its replica is online.
//! - META-5: ISR, ELR and last known ELR have no common members. The last known ELR holds replicas that lost their
//!   eligibility in an unclean shutdown. The ELR only has members while the ISR is smaller than `min.insync.replicas`.
//!   The high watermark doesn't advance then, so a replica that leaves the ISR has every record that consumers have
//!   seen.
//! - META-10: a broker is unreachable if its paths to the other nodes are broken or slow (crate `reach`). Such a broker
//!   only leads if no reachable replica of the ISR or ELR is active.
//! - META-11: a replica with a full log directory is only elected if no other active and reachable member of the ISR
//!   has room. The full replica stays in the ISR until it lacks a record that the leader has. Then the leader proposes
//!   an ISR without that replica (rule ISR-5 in the crate `partition`).
//! - META-12: when the last eligible replica turns out to be unclean, all replicas join the last known ELR. A replica may
//!   have left the ISR after the others had lost records, and before the controller learned of that loss. Kafka doesn't
//!   wait for such a replica.
//! - A broker in maintenance leads only while no other member of the ISR can take writes. It stays in the ISR.

use types::{BrokerId, TopicIdPartition};

use crate::control::{ControlDefaults, is_waiting_for_reports};
use crate::image::{LeaderRecovery, MetadataImage, PartitionRegistration, numbers};
use crate::proto::{BrokerIds, MetadataRecord, PartitionChange};
use crate::record::uuid_bytes;

/// The brokers' states as they will be after the current request. They combine the current metadata with the request's
/// own change to a broker.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Liveness<'a> {
    image: &'a MetadataImage,
    /// A broker that the request makes inactive, so that it can't be elected.
    leaving: Option<BrokerId>,
    /// A broker that the request makes active, so that it can be elected.
    coming: Option<BrokerId>,
    /// A broker whose replica of the partition the request takes offline.
    offline: Option<BrokerId>,
    /// A broker, and whether it is reachable after the request.
    reachable: Option<(BrokerId, bool)>,
    /// A broker, and whether the log directory of its replica is marked as full after the request.
    full: Option<(BrokerId, bool)>,
}

impl<'a> Liveness<'a> {
    pub(crate) fn of(image: &'a MetadataImage) -> Self {
        Self {
            image,
            leaving: None,
            coming: None,
            offline: None,
            reachable: None,
            full: None,
        }
    }

    pub(crate) fn without(image: &'a MetadataImage, leaving: BrokerId) -> Self {
        Self {
            leaving: Some(leaving),
            ..Self::of(image)
        }
    }

    pub(crate) fn with(image: &'a MetadataImage, coming: BrokerId) -> Self {
        Self {
            coming: Some(coming),
            ..Self::of(image)
        }
    }

    /// The state after the broker has become reachable or unreachable.
    pub(crate) fn with_reachable(image: &'a MetadataImage, broker: BrokerId, reachable: bool) -> Self {
        Self {
            reachable: Some((broker, reachable)),
            ..Self::of(image)
        }
    }

    /// The state after the broker's replica has gone offline, because its log directory failed.
    pub(crate) fn without_replica(image: &'a MetadataImage, broker: BrokerId) -> Self {
        Self {
            offline: Some(broker),
            ..Self::of(image)
        }
    }

    /// The state after the log directory of the broker's replica has become full, or has room again.
    pub(crate) fn with_full_replica(image: &'a MetadataImage, broker: BrokerId, full: bool) -> Self {
        Self {
            full: Some((broker, full)),
            ..Self::of(image)
        }
    }

    fn may_be_elected(&self, partition: TopicIdPartition, id: BrokerId) -> bool {
        Some(id) != self.leaving
            && (Some(id) == self.coming || self.image.is_active(id))
            && !self.is_offline(partition, id)
    }

    /// Whether the current leader may keep the leadership. A leader in controlled shutdown keeps it until another
    /// replica can be elected.
    fn may_stay(&self, partition: TopicIdPartition, id: BrokerId) -> bool {
        Some(id) != self.leaving
            && self.image.broker(id).is_some_and(|broker| !broker.fenced)
            && !self.is_offline(partition, id)
    }

    pub(crate) fn is_reachable(&self, id: BrokerId) -> bool {
        match self.reachable {
            Some((broker, reachable)) if broker == id => reachable,
            _ => self.image.is_reachable(id),
        }
    }

    fn is_offline(&self, partition: TopicIdPartition, id: BrokerId) -> bool {
        Some(id) == self.offline || self.image.is_replica_offline(partition, id)
    }

    fn is_full(&self, partition: TopicIdPartition, id: BrokerId) -> bool {
        match self.full {
            Some((broker, full)) if broker == id => full,
            _ => self.image.is_replica_full(partition, id),
        }
    }

    fn takes_writes(&self, partition: TopicIdPartition, id: BrokerId) -> bool {
        self.is_reachable(id) && !self.is_full(partition, id)
    }
}

/// The kind of election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Election {
    /// Keeps the current leader if possible.
    Online,
    /// Elects the first replica if it is in sync.
    Preferred,
    /// Like `Online`, but elects any active replica if no member of the ISR or ELR can be elected. This can lose
    /// acknowledged records.
    Unclean {
        /// The active replica with the longest log, if that is known. It is preferred to the others.
        longest: Option<BrokerId>,
    },
    /// Elects this replica, which has the longest log in the last known ELR. This can lose acknowledged records.
    LastKnown(BrokerId),
}

enum Elected {
    /// The election changes nothing: the partition keeps its leader, or stays without one.
    Same,
    FromIsr(BrokerId),
    FromElr(BrokerId),
    Uncleanly(BrokerId),
    NoLeader,
}

/// Collects the requested changes of a partition, and builds the change record. The record includes the resulting
/// changes of the leader, the ELR and the epochs.
#[derive(Debug)]
pub(crate) struct PartitionChangeBuilder<'a> {
    id: TopicIdPartition,
    partition: &'a PartitionRegistration,
    liveness: Liveness<'a>,
    min_isr: usize,
    election: Election,
    unclean_shutdown: Option<BrokerId>,
    recovered: bool,
    refused: bool,
    isr: Vec<BrokerId>,
    replicas: Vec<BrokerId>,
    adding: Vec<BrokerId>,
    removing: Vec<BrokerId>,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// Starts with the current state of the partition; `None` if it doesn't exist.
    pub(crate) fn new(liveness: Liveness<'a>, id: TopicIdPartition, defaults: &ControlDefaults) -> Option<Self> {
        let image = liveness.image;
        let topic = image.topic_by_id(id.topic_id)?;
        let partition = topic.partition(id.partition)?;
        let unclean = image.unclean_leader_election(&topic.name, defaults.unclean_leader_election_enable);
        Some(Self {
            id,
            partition,
            liveness,
            min_isr: image.min_insync_replicas(&topic.name, defaults.min_insync_replicas),
            election: if unclean {
                Election::Unclean { longest: None }
            } else {
                Election::Online
            },
            unclean_shutdown: None,
            recovered: false,
            refused: false,
            isr: partition.isr.clone(),
            replicas: partition.replicas.clone(),
            adding: partition.adding.clone(),
            removing: partition.removing.clone(),
        })
    }

    pub(crate) fn partition(&self) -> &'a PartitionRegistration {
        self.partition
    }

    pub(crate) fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// Sets the `min.insync.replicas` that applies after this decision.
    pub(crate) fn min_isr(mut self, min_isr: usize) -> Self {
        self.min_isr = min_isr;
        self
    }

    /// Removes a replica from the ISR, unless it is the last member (META-3). Use it only for a replica that has lost
    /// no records.
    pub(crate) fn without_in_sync(mut self, id: BrokerId) -> Self {
        if self.isr != [id] {
            self.isr.retain(|member| *member != id);
        }
        self
    }

    /// Removes a replica from the ISR and the ELR, because it may have lost the end of its log.
    pub(crate) fn without_unclean(mut self, id: BrokerId) -> Self {
        self.isr.retain(|member| *member != id);
        self.unclean_shutdown = Some(id);
        self
    }

    /// Sets the ISR that the leader proposed.
    pub(crate) fn isr(mut self, isr: Vec<BrokerId>) -> Self {
        self.isr = isr;
        self
    }

    /// Marks the leader as recovered from its unclean election.
    pub(crate) fn recovered(mut self) -> Self {
        self.recovered = true;
        self
    }

    /// Raises the partition epoch even if nothing else changes. A delayed copy of a refused AlterPartition request then
    /// has a stale epoch (rule ISR-4).
    pub(crate) fn refused(mut self) -> Self {
        self.refused = true;
        self
    }

    /// Sets the new replicas, and those of them that are being added or removed.
    pub(crate) fn replicas(mut self, replicas: Vec<BrokerId>, adding: Vec<BrokerId>, removing: Vec<BrokerId>) -> Self {
        self.isr.retain(|member| replicas.contains(member));
        self.replicas = replicas;
        self.adding = adding;
        self.removing = removing;
        self
    }

    /// The record for the change; `None` if nothing changes.
    pub(crate) fn build(mut self) -> Option<MetadataRecord> {
        self.complete_reassignment();
        let (mut elr, mut last_known_elr) = self.eligible_after();
        let elected = self.elect(&elr);
        let mut recovering = self.partition.recovery == LeaderRecovery::Recovering && !self.recovered;
        let leader = match elected {
            Elected::Same => self.partition.leader,
            Elected::FromIsr(leader) => Some(leader),
            Elected::FromElr(leader) => {
                self.isr = vec![leader];
                (elr, last_known_elr) = self.eligible_after();
                Some(leader)
            }
            Elected::Uncleanly(leader) => {
                self.isr = vec![leader];
                elr.clear();
                last_known_elr.clear();
                recovering = true;
                Some(leader)
            }
            Elected::NoLeader => None,
        };
        self.record(leader, elr, last_known_elr, recovering)
    }

    fn record(
        self,
        leader: Option<BrokerId>,
        elr: Vec<BrokerId>,
        last_known_elr: Vec<BrokerId>,
        recovering: bool,
    ) -> Option<MetadataRecord> {
        let now = self.partition;
        // Removing a replica raises the leader epoch, so that the removed replica can't keep fetching with the current
        // leader epoch. While the logs are compared, the epoch must show whether there was a leader (`eligible_last`).
        let removes_replicas = now.replicas.iter().any(|replica| !self.replicas.contains(replica));
        let new_leadership = leader != now.leader || (removes_replicas && !is_waiting_for_reports(now));
        let recovering_now = now.recovery == LeaderRecovery::Recovering;
        let change = PartitionChange {
            topic_id: uuid_bytes(self.id.topic_id.0),
            index: self.id.partition.0,
            replicas: changed(&now.replicas, &self.replicas),
            isr: changed(&now.isr, &self.isr),
            elr: changed(&now.elr, &elr),
            last_known_elr: changed(&now.last_known_elr, &last_known_elr),
            leader: new_leadership.then_some(leader.map_or(-1, |leader| leader.0)),
            leader_epoch: if new_leadership {
                now.leader_epoch.next().0
            } else {
                now.leader_epoch.0
            },
            partition_epoch: now.partition_epoch.next().0,
            adding: changed(&now.adding, &self.adding),
            removing: changed(&now.removing, &self.removing),
            recovering: (recovering != recovering_now).then_some(recovering),
            mirrored: None,
        };
        let changes_something = self.refused
            || change.replicas.is_some()
            || change.isr.is_some()
            || change.elr.is_some()
            || change.last_known_elr.is_some()
            || change.leader.is_some()
            || change.adding.is_some()
            || change.removing.is_some()
            || change.recovering.is_some();
        changes_something.then(|| change.into())
    }

    /// Completes a reassignment (KIP-455). When all target replicas are in sync, the old replicas are removed.
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let replicas = difference(&self.replicas, &self.removing);
        let isr = difference(&self.isr, &self.removing);
        let in_sync = replicas.iter().all(|replica| isr.contains(replica));
        if replicas.is_empty() || !in_sync {
            return;
        }
        self.replicas = replicas;
        self.isr = isr;
        self.adding.clear();
        self.removing.clear();
        // The balancer also levels leaders, so its move includes the election.
        let has_leader = self.isr.iter().any(|id| self.liveness.may_be_elected(self.id, *id));
        if has_leader && self.liveness.image.running_move(self.id).is_some() {
            self.election = Election::Preferred;
        }
    }

    /// The ELR and last known ELR that follow from the new ISR (KIP-966).
    fn eligible_after(&self) -> (Vec<BrokerId>, Vec<BrokerId>) {
        // As on the leader, the replicas that are being added don't raise the effective min ISR.
        let settled = self.replicas.len().saturating_sub(self.adding.len()).max(1);
        if self.isr.len() >= self.min_isr.min(settled) {
            return (Vec::new(), Vec::new());
        }
        let mut elr = Vec::new();
        let mut last_known_elr = Vec::new();
        let eligible = self.partition.elr.iter().chain(&self.partition.isr);
        for id in eligible.filter(|id| !self.isr.contains(id) && self.replicas.contains(id)) {
            let list = if self.unclean_shutdown == Some(*id) {
                &mut last_known_elr
            } else {
                &mut elr
            };
            if !list.contains(id) {
                list.push(*id);
            }
        }
        for id in &self.partition.last_known_elr {
            let elsewhere = self.isr.contains(id) || elr.contains(id) || last_known_elr.contains(id);
            if !elsewhere && self.replicas.contains(id) {
                last_known_elr.push(*id);
            }
        }
        let had_eligible = !self.partition.isr.is_empty() || !self.partition.elr.is_empty();
        if had_eligible && self.isr.is_empty() && elr.is_empty() {
            // META-12.
            let others = difference(&difference(&self.replicas, &self.adding), &last_known_elr);
            last_known_elr.extend(others);
        }
        (elr, last_known_elr)
    }

    fn elect(&self, elr: &[BrokerId]) -> Elected {
        if let Election::LastKnown(leader) = self.election {
            return Elected::Uncleanly(leader);
        }
        let reachable = |id: BrokerId| self.liveness.is_reachable(id);
        let takes_writes = |id: BrokerId| self.liveness.takes_writes(self.id, id);
        let stays = self
            .partition
            .leader
            .filter(|leader| self.isr.contains(leader) && self.liveness.may_stay(self.id, *leader));
        // A reachable leader in controlled shutdown still serves clients, so it is preferred to an unreachable
        // successor.
        let clean = self
            .elect_in_sync(|id| takes_writes(id) && self.liveness.image.accepts_leaders(id))
            .or_else(|| self.elect_in_sync(takes_writes))
            .or_else(|| self.elect_clean(elr, reachable))
            .or_else(|| stays.filter(|leader| reachable(*leader)).map(|_| Elected::Same))
            .or_else(|| self.elect_clean(elr, |_| true))
            .or_else(|| stays.map(|_| Elected::Same));
        if let Some(elected) = clean {
            return elected;
        }
        let alive = |id: &BrokerId| self.liveness.may_be_elected(self.id, *id);
        if let Election::Unclean { longest } = self.election
            && let Some(leader) = longest.filter(alive).or_else(|| self.first_available())
        {
            return Elected::Uncleanly(leader);
        }
        if self.partition.leader.is_none() {
            Elected::Same
        } else {
            Elected::NoLeader
        }
    }

    /// The replica that an unclean election chooses if it knows nothing about the logs.
    pub(crate) fn first_available(&self) -> Option<BrokerId> {
        self.with_room_first()
            .find(|id| self.liveness.may_be_elected(self.id, *id))
    }

    /// Elects a leader from the ISR, or else from the ELR, among the brokers that `eligible` accepts.
    fn elect_clean(&self, elr: &[BrokerId], eligible: impl Fn(BrokerId) -> bool) -> Option<Elected> {
        self.elect_in_sync(&eligible).or_else(|| {
            let alive = |id: &BrokerId| eligible(*id) && self.liveness.may_be_elected(self.id, *id);
            let leader = self.with_room_first().find(|id| elr.contains(id) && alive(id));
            leader.map(Elected::FromElr)
        })
    }

    fn elect_in_sync(&self, eligible: impl Fn(BrokerId) -> bool) -> Option<Elected> {
        let alive = |id: &BrokerId| eligible(*id) && self.liveness.may_be_elected(self.id, *id);
        let in_sync = |id: &BrokerId| self.isr.contains(id) && alive(id);
        let preferred = self.replicas.first().copied().filter(in_sync);
        let present = self.partition.leader;
        let leader = match (self.election, preferred) {
            (Election::Preferred, Some(preferred)) => Some(preferred),
            _ => present
                .filter(in_sync)
                .or_else(|| self.replicas.iter().copied().find(in_sync)),
        }?;
        Some(if present == Some(leader) {
            Elected::Same
        } else {
            Elected::FromIsr(leader)
        })
    }

    /// The replicas in assignment order, except that those in full log directories come last.
    fn with_room_first(&self) -> impl Iterator<Item = BrokerId> {
        let is_full = |id: &BrokerId| self.liveness.is_full(self.id, *id);
        let (full, with_room): (Vec<_>, Vec<_>) = self.replicas.iter().copied().partition(is_full);
        with_room.into_iter().chain(full)
    }
}

fn changed(before: &[BrokerId], after: &[BrokerId]) -> Option<BrokerIds> {
    (before != after).then(|| BrokerIds { ids: numbers(after) })
}

pub(crate) fn difference(list: &[BrokerId], without: &[BrokerId]) -> Vec<BrokerId> {
    list.iter().copied().filter(|id| !without.contains(id)).collect()
}
