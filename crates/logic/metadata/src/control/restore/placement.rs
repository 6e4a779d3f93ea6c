//! Moves the replicas of missing brokers to the registered ones. All other replicas stay where they were.

use types::BrokerId;

use crate::balance::{BrokerSlot, Placer, Spread};
use crate::image::MetadataImage;

/// The registered brokers, with the replicas that they keep or have got so far.
pub(super) struct Placement<'a> {
    image: &'a MetadataImage,
    placer: Placer,
}

impl<'a> Placement<'a> {
    pub(super) fn new(image: &'a MetadataImage, lost: &MetadataImage) -> Self {
        // All brokers are fenced during a restore, and no limit may cost it a replica.
        let slots = image.brokers().map(|broker| {
            let slot = BrokerSlot {
                rack: broker.rack.clone(),
                accepts_replicas: image.accepts_replicas(broker.id),
                ..BrokerSlot::default()
            };
            (broker.id, slot)
        });
        let placer = Placer::new(slots, |id| lost.count_on(id));
        Self { image, placer }
    }

    /// The new replicas of a partition of `topic`. With too few brokers they are fewer than `before`.
    pub(super) fn place(&mut self, topic: &mut Spread, before: &[BrokerId]) -> Vec<BrokerId> {
        let is_registered = |id: &BrokerId| self.image.broker(*id).is_some();
        let mut replicas: Vec<BrokerId> = before.iter().copied().filter(is_registered).collect();
        for (position, id) in before.iter().enumerate() {
            if !is_registered(id) {
                self.placer.add_replica(topic, &mut replicas, position);
            }
        }
        replicas
    }
}
