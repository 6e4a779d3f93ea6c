//! Moves the replicas of missing brokers to the registered ones. All other replicas stay where they were.

use std::collections::BTreeMap;

use types::BrokerId;

use crate::image::MetadataImage;

struct Load<'a> {
    rack: Option<&'a str>,
    leads: usize,
    holds: usize,
}

/// The registered brokers, with the replicas that they keep or have got so far.
pub(super) struct Placement<'a>(BTreeMap<BrokerId, Load<'a>>);

impl<'a> Placement<'a> {
    pub(super) fn new(image: &'a MetadataImage, lost: &MetadataImage) -> Self {
        let loads = image.brokers().map(|broker| {
            let kept = || lost.partitions_of(broker.id).filter_map(|id| lost.partition(id));
            let load = Load {
                rack: broker.rack.as_deref(),
                leads: kept().filter(|kept| kept.preferred_leader() == Some(broker.id)).count(),
                holds: kept().count(),
            };
            (broker.id, load)
        });
        Self(loads.collect())
    }

    /// The new replicas of a partition. With too few brokers they are fewer than `before`.
    pub(super) fn place(&mut self, before: &[BrokerId]) -> Vec<BrokerId> {
        let mut replicas: Vec<BrokerId> = before.iter().copied().filter(|id| self.0.contains_key(id)).collect();
        for (position, id) in before.iter().enumerate() {
            if !self.0.contains_key(id)
                && let Some(substitute) = self.substitute(&replicas, position == 0)
            {
                replicas.insert(position, substitute);
            }
        }
        replicas
    }

    /// Prefers a rack with few of the `replicas`, then a broker with little load.
    fn substitute(&mut self, replicas: &[BrokerId], leads: bool) -> Option<BrokerId> {
        let racks: Vec<_> = replicas.iter().filter_map(|id| Some(self.0.get(id)?.rack)).collect();
        let free = self.0.iter_mut().filter(|(id, _)| !replicas.contains(id));
        let (id, load) = free.min_by_key(|(_, load)| {
            let in_rack = racks.iter().filter(|rack| **rack == load.rack).count();
            (in_rack, leads.then_some(load.leads), load.holds)
        })?;
        load.holds += 1;
        load.leads += usize::from(leads);
        Some(*id)
    }
}
