//! The brokers and topics of the metadata image, as the planner sees them.

use types::BrokerId;

use super::layout::{BrokerSlot, Leaving, MoveReason};
use super::load::{Count, Spread};
use super::settings::{BalanceSettings, BrokerMode};
use crate::image::{MetadataImage, TopicImage};

impl TopicImage {
    pub(crate) fn spread(&self) -> Spread {
        Spread::of(self.partitions().map(|(_, partition)| &partition.replicas))
    }
}

impl MetadataImage {
    pub(crate) fn count_on(&self, id: BrokerId) -> Count {
        Count {
            replicas: self.replicas_on(id),
            leaders: self.preferred_on(id),
        }
    }

    /// What the metadata says about a broker. The caller adds its disk, and whatever depends on the time.
    #[must_use]
    pub fn broker_slot(&self, id: BrokerId, file: &BalanceSettings) -> BrokerSlot {
        BrokerSlot {
            rack: self.broker(id).and_then(|broker| broker.rack.clone()),
            is_alive: self.is_active(id),
            accepts_replicas: self.accepts_replicas(id),
            accepts_leaders: self.accepts_leaders(id) && self.is_reachable(id),
            leaving: (self.broker_mode(id) == BrokerMode::Drain).then(|| Leaving {
                reason: MoveReason::Drain,
                replacement: self.broker_replacement(id),
            }),
            is_new: false,
            disk: None,
            volume_rooms: Vec::new(),
            replicas_max: self.replicas_max(id, file),
        }
    }
}
