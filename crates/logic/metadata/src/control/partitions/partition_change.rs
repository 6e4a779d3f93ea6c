//! Builds the change of a partition: its leader, ISR and ELR after replicas fail, return or are reassigned.
//!
//! All decisions about partitions use this builder, so the following rules hold for all of them. The rules are those of
//! Kafka's PartitionChangeBuilder with KIP-966:
//! - META-1: the leader is a member of the ISR. It was elected from the ISR or the ELR, a comparison of logs has proven
//!   it complete, or the election was unclean.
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

use config::MinIsr;
use types::{BrokerId, TopicIdPartition};

pub(crate) use super::eligibility::Liveness;
use super::eligibility::{Fitness, Membership};
use super::log_comparison::Choice;
use crate::control::topics::default_replicas::may_grow;
use crate::control::{ControlDefaults, is_waiting_for_reports};
use crate::image::{FormerMember, LeaderRecovery, PartitionRegistration, numbers};
use crate::levels::Level;
use crate::proto::{BrokerIds, DeletedRecords, FormerLog, FormerMembers, MetadataRecord, PartitionChange};
use crate::record::uuid_bytes;

/// The kind of election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Election {
    /// Keeps the current leader if possible.
    Online,
    /// Elects the first replica if it is in sync.
    Preferred,
    /// Like `Online`, but elects any active replica if no member of the ISR or ELR can be elected. This can lose
    /// acknowledged records.
    Unclean,
    /// Like `Online`, but elects the winner of a comparison of logs if no member of the ISR or ELR can be elected.
    Compared(Choice),
}

enum Elected {
    /// The election changes nothing: the partition keeps its leader, or stays without one.
    Same,
    FromIsr(BrokerId),
    /// The replica is in the ELR, or a comparison has proven that it has all committed records.
    OutsideIsr(BrokerId),
    Uncleanly(BrokerId),
    NoLeader,
}

/// A replica that may have lost records.
#[derive(Debug, Clone, Copy)]
struct UncleanReplica {
    broker: BrokerId,
    log: FormerLog,
}

/// The state that a change leads to, beside the builder's own lists.
struct Outcome {
    leader: Option<BrokerId>,
    elr: Vec<BrokerId>,
    last_known_elr: Vec<BrokerId>,
    former_members: Vec<FormerMember>,
    recovering: bool,
}

/// Collects the requested changes of a partition, and builds the change record. The record includes the resulting
/// changes of the leader, the ELR and the epochs.
#[derive(Debug)]
pub(crate) struct PartitionChangeBuilder<'a> {
    id: TopicIdPartition,
    partition: &'a PartitionRegistration,
    liveness: Liveness<'a>,
    min_isr: MinIsr,
    election: Election,
    /// The topic's `unclean.leader.election.enable`. It never elects here, because that needs the replicas' logs.
    pub(super) allows_unclean: bool,
    unclean: Option<UncleanReplica>,
    deleted: Option<DeletedRecords>,
    grows: Option<bool>,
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
        let image = liveness.image();
        let topic = image.topic_by_id(id.topic_id)?;
        let partition = topic.partition(id.partition)?;
        let allows_unclean = image.unclean_leader_election(&topic.name, defaults.unclean_leader_election_enable);
        Some(Self {
            id,
            partition,
            liveness,
            min_isr: image.min_insync_replicas(&topic.name),
            election: Election::Online,
            allows_unclean,
            unclean: None,
            deleted: None,
            grows: None,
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
    pub(crate) fn min_isr(mut self, min_isr: MinIsr) -> Self {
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

    /// Removes a replica from the ISR and the ELR, because it may have lost the end of its log. `log` is the most that may
    /// still be assumed of it.
    pub(crate) fn without_unclean(mut self, broker: BrokerId, log: FormerLog) -> Self {
        self.isr.retain(|member| *member != broker);
        self.unclean = Some(UncleanReplica { broker, log });
        self
    }

    /// Stores that the records below this offset are deleted, unless the partition has that already.
    pub(crate) fn deleted_below(mut self, below: i64) -> Self {
        let leader_epoch = self.partition.leader_epoch.0;
        let is_new = |old: DeletedRecords| old.below < below || old.leader_epoch < leader_epoch;
        let is_new = below > 0 && self.partition.deleted.is_none_or(is_new);
        self.deleted = is_new.then_some(DeletedRecords { below, leader_epoch });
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

    /// Stores that an operator has chosen the replicas, so that the controller adds none. A move between log directories
    /// repeats the current replicas, which is no choice.
    pub(crate) fn assigned(mut self) -> Self {
        let is_choice = self.replicas != self.partition.replicas || self.removing != self.partition.removing;
        self.grows = (is_choice && may_grow(self.liveness.image(), self.id)).then_some(false);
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
            Elected::OutsideIsr(leader) => {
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
        let mut former_members = self.former_members_after(&elr);
        if matches!(elected, Elected::Uncleanly(_)) {
            self.keep_compared(&mut former_members);
        }
        self.record(Outcome {
            leader,
            elr,
            last_known_elr,
            former_members,
            recovering,
        })
    }

    fn record(self, outcome: Outcome) -> Option<MetadataRecord> {
        let Outcome {
            leader,
            elr,
            last_known_elr,
            former_members,
            recovering,
        } = outcome;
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
            former_members: (former_members != now.former_members).then(|| FormerMembers {
                members: former_members.iter().map(|it| it.to_record()).collect(),
            }),
            deleted: self.deleted,
            grows: self.grows,
        };
        let changes_something = self.refused
            || change.replicas.is_some()
            || change.isr.is_some()
            || change.elr.is_some()
            || change.last_known_elr.is_some()
            || change.former_members.is_some()
            || change.deleted.is_some()
            || change.grows.is_some()
            || change.leader.is_some()
            || change.adding.is_some()
            || change.removing.is_some()
            || change.recovering.is_some();
        changes_something.then(|| change.into())
    }

    /// Completes a reassignment (KIP-455). When all new replicas are in sync, the old replicas are removed.
    ///
    /// A replica that stays may be down (KAFKA-19975): each removed replica has a new one in its place, so the ISR is no
    /// smaller than without the reassignment. A lower replication factor lacks that, and waits for all target replicas.
    /// The old replicas also stay while the min ISR needs them, because acknowledged records count on their copies.
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let replicas = difference(&self.replicas, &self.removing);
        let isr = difference(&self.isr, &self.removing);
        let shrinks = self.adding.len() < self.removing.len();
        let awaited = if shrinks { &replicas } else { &self.adding };
        let in_sync = awaited.iter().all(|replica| isr.contains(replica));
        let needs_old = !self.removing.is_empty() && isr.len() < self.min_isr.effective(replicas.len());
        if replicas.is_empty() || !in_sync || needs_old {
            return;
        }
        self.replicas = replicas;
        self.isr = isr;
        self.adding.clear();
        self.removing.clear();
        // The balancer also levels leaders, so its move includes the election.
        let has_leader = self.isr.iter().any(|id| self.fitness(*id).is_active());
        if has_leader && self.liveness.image().running_move(self.id).is_some() {
            self.election = Election::Preferred;
        }
    }

    /// Whether the new ISR is large enough for the high watermark to advance.
    fn may_commit(&self) -> bool {
        // As on the leader, the replicas that are being added don't raise the effective min ISR.
        let settled = self.replicas.len().saturating_sub(self.adding.len());
        self.isr.len() >= self.min_isr.effective(settled)
    }

    /// The replicas outside the new ISR and `elr` that were once in them, the latest first.
    fn former_members_after(&self, elr: &[BrokerId]) -> Vec<FormerMember> {
        if self.liveness.image().level() < Level::ELECTIONS {
            return Vec::new();
        }
        let now = self.partition;
        let leaving = now.isr.iter().chain(&now.elr).map(|broker| FormerMember {
            broker: *broker,
            leader_epoch: now.leader_epoch,
            log: FormerLog::Synced,
        });
        let is_out = |id: &BrokerId| self.replicas.contains(id) && !self.isr.contains(id) && !elr.contains(id);
        let weakened = |member: FormerMember| {
            let log = match self.unclean {
                _ if self.may_commit() => FormerLog::Outdated,
                Some(unclean) if unclean.broker == member.broker => member.log.min(unclean.log),
                Some(_) | None => member.log,
            };
            FormerMember { log, ..member }
        };
        let all = leaving.chain(now.former_members.iter().copied());
        all.filter(|member| is_out(&member.broker)).map(weakened).collect()
    }

    /// After an unclean election, the old claims hold only for the logs that the new leader's was compared with. The others
    /// may have records that are given up now.
    fn keep_compared(&self, former_members: &mut Vec<FormerMember>) {
        former_members.retain_mut(|member| {
            member.log = member.log.min(FormerLog::Unsynced);
            matches!(&self.election, Election::Compared(choice) if choice.compared.contains(&member.broker))
        });
    }

    /// The ELR and last known ELR that follow from the new ISR (KIP-966).
    fn eligible_after(&self) -> (Vec<BrokerId>, Vec<BrokerId>) {
        if self.may_commit() {
            return (Vec::new(), Vec::new());
        }
        let mut elr = Vec::new();
        let mut last_known_elr = Vec::new();
        let eligible = self.partition.elr.iter().chain(&self.partition.isr);
        for id in eligible.filter(|id| !self.isr.contains(id) && self.replicas.contains(id)) {
            let list = if self.unclean.is_some_and(|unclean| unclean.broker == *id) {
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
        let present = self.partition.leader;
        let candidate = |(position, &id): (usize, &BrokerId)| {
            let membership = match (self.isr.contains(&id), present == Some(id)) {
                (true, true) => Membership::Leader,
                (true, false) => Membership::Isr,
                (false, _) if elr.contains(&id) => Membership::Elr,
                (false, _) => return None,
            };
            let is_preferred = self.election == Election::Preferred && position == 0;
            let eligibility = self.fitness(id).eligibility(membership)?;
            Some(((eligibility, !is_preferred, membership != Membership::Leader), id))
        };
        let candidates = self.replicas.iter().enumerate().filter_map(candidate);
        // Among equals, the first replica of the assignment wins.
        let best = candidates.min_by_key(|(key, _)| *key).map(|(_, id)| id);
        match (best, &self.election) {
            (Some(leader), _) if !self.isr.contains(&leader) => Elected::OutsideIsr(leader),
            (Some(leader), _) if present == Some(leader) => Elected::Same,
            (Some(leader), _) => Elected::FromIsr(leader),
            (None, Election::Compared(choice)) if choice.is_proven => Elected::OutsideIsr(choice.leader),
            (None, Election::Compared(choice)) => Elected::Uncleanly(choice.leader),
            (None, Election::Unclean) if let Some(leader) = self.first_available() => Elected::Uncleanly(leader),
            (None, _) if present.is_none() => Elected::Same,
            (None, _) => Elected::NoLeader,
        }
    }

    /// The replica that an unclean election chooses if it knows nothing about the logs.
    pub(crate) fn first_available(&self) -> Option<BrokerId> {
        let active = self.replicas.iter().copied().filter(|id| self.fitness(*id).is_active());
        active.min_by_key(|id| !self.fitness(*id).has_room)
    }

    fn fitness(&self, id: BrokerId) -> Fitness {
        self.liveness.fitness(self.id, id)
    }
}

fn changed(before: &[BrokerId], after: &[BrokerId]) -> Option<BrokerIds> {
    (before != after).then(|| BrokerIds { ids: numbers(after) })
}

pub(crate) fn difference(list: &[BrokerId], without: &[BrokerId]) -> Vec<BrokerId> {
    list.iter().copied().filter(|id| !without.contains(id)).collect()
}
