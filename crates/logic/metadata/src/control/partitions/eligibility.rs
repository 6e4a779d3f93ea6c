//! Which replicas can lead, and in which order. Every election and hand-over asks here.

use types::{BrokerId, TopicIdPartition};

use crate::image::MetadataImage;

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

    pub(crate) fn image(&self) -> &'a MetadataImage {
        self.image
    }

    /// What the broker and the disk of a replica allow, whatever its log holds.
    pub(crate) fn fitness(&self, partition: TopicIdPartition, id: BrokerId) -> Fitness {
        let overridden = |change: Option<(BrokerId, bool)>| change.filter(|it| it.0 == id).map(|it| it.1);
        let broker = self.image.broker(id);
        let is_offline = Some(id) == self.offline || self.image.is_replica_offline(partition, id);
        let availability = match broker {
            _ if Some(id) == self.leaving || is_offline => Availability::Unavailable,
            _ if Some(id) == self.coming => Availability::Active,
            Some(broker) if broker.is_active() => Availability::Active,
            Some(broker) if !broker.fenced => Availability::Stopping,
            Some(_) | None => Availability::Unavailable,
        };
        Fitness {
            availability,
            is_reachable: overridden(self.reachable).unwrap_or(broker.is_some_and(|it| !it.unreachable)),
            has_room: !overridden(self.full).unwrap_or_else(|| self.image.is_replica_full(partition, id)),
            accepts_leaders: self.image.accepts_leaders(id),
        }
    }
}

/// Whether a replica's broker and disk are in service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Availability {
    Active,
    /// The broker is in controlled shutdown. It keeps a leadership until another replica can be elected.
    Stopping,
    /// The broker is fenced, or the log directory is offline.
    Unavailable,
}

/// The state of a replica's broker and disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fitness {
    availability: Availability,
    pub(crate) is_reachable: bool,
    pub(crate) has_room: bool,
    /// False for a broker in maintenance.
    accepts_leaders: bool,
}

/// Where a replica stands in its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Membership {
    /// It leads now, and stays in the ISR.
    Leader,
    Isr,
    Elr,
}

/// The order in which the replicas with all committed records are elected. The lowest one leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Eligibility {
    /// META-10. Even a reachable leader in controlled shutdown comes first, because it still serves clients.
    is_unreachable: bool,
    rank: Rank,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    InSync,
    InSyncInMaintenance,
    /// META-11.
    InSyncWithoutWrites,
    Eligible,
    EligibleWithoutRoom,
    StoppingLeader,
}

impl Fitness {
    /// Whether the replica can become the leader (META-4).
    pub(crate) fn is_active(self) -> bool {
        self.availability == Availability::Active
    }

    /// Whether no other replica can be a better leader.
    pub(crate) fn is_faultless(self) -> bool {
        self.is_reachable && self.has_room && self.accepts_leaders
    }

    /// `None` if the replica can't lead.
    pub(crate) fn eligibility(self, membership: Membership) -> Option<Eligibility> {
        let rank = match (self.availability, membership) {
            (Availability::Stopping, Membership::Leader) => Rank::StoppingLeader,
            (Availability::Stopping | Availability::Unavailable, _) => return None,
            (Availability::Active, Membership::Elr) if self.has_room => Rank::Eligible,
            (Availability::Active, Membership::Elr) => Rank::EligibleWithoutRoom,
            (Availability::Active, _) if self.is_faultless() => Rank::InSync,
            (Availability::Active, _) if self.is_reachable && self.has_room => Rank::InSyncInMaintenance,
            (Availability::Active, _) => Rank::InSyncWithoutWrites,
        };
        Some(Eligibility {
            is_unreachable: !self.is_reachable,
            rank,
        })
    }
}

/// Whether the replica could be elected now, if its log allowed that.
#[must_use]
pub(crate) fn can_be_elected(image: &MetadataImage, partition: TopicIdPartition, broker: BrokerId) -> bool {
    Liveness::of(image).fitness(partition, broker).is_active()
}
