//! Finds the last good copy of damaged records. Its broker must not stop, and its replica must not be removed.

use std::collections::BTreeMap;
use std::ops::Range;

use types::BrokerId;

use crate::proto::{Finding, FindingKind};

/// The damaged offsets that brokers have reported, by topic and partition.
#[derive(Debug, Default)]
pub struct DamagedCopies(BTreeMap<String, BTreeMap<i32, PartitionDamage>>);

/// The damaged offsets of one partition, each with its broker.
#[derive(Debug, Default)]
pub struct PartitionDamage(Vec<(BrokerId, Range<i64>)>);

impl DamagedCopies {
    /// Adds the damage among a broker's findings.
    pub fn add(&mut self, broker: BrokerId, findings: &[Finding]) {
        for found in findings.iter().filter(|it| it.kind() == FindingKind::RecordsDamaged) {
            let topic = self.0.entry(found.topic.clone()).or_default();
            let damage = topic.entry(found.partition).or_default();
            damage.0.push((broker, found.start_offset..found.end_offset));
        }
    }

    /// `None` if no broker has reported damage in the partition.
    pub fn of(&self, topic: &str, partition: i32) -> Option<&PartitionDamage> {
        self.0.get(topic)?.get(&partition)
    }
}

impl PartitionDamage {
    /// An offset that is damaged on each of `brokers`.
    pub fn on_all(&self, brokers: &[BrokerId]) -> Option<i64> {
        let mut starts = brokers.iter().flat_map(|id| self.on(*id)).map(|range| range.start);
        starts.find(|offset| brokers.iter().all(|id| self.lacks(*id, *offset)))
    }

    /// Whether only `node` can repair some damage in `isr`. The copies of other `silent` brokers don't count.
    pub fn needs(&self, node: BrokerId, isr: &[BrokerId], silent: &[i32]) -> bool {
        // The set of good copies changes only where a range begins or ends.
        let mut edges = isr.iter().flat_map(|id| self.on(*id)).flat_map(|it| [it.start, it.end]);
        edges.any(|offset| {
            let known = isr.iter().copied().filter(|id| *id == node || !silent.contains(&id.0));
            isr.iter().any(|id| self.lacks(*id, offset)) && known.filter(|id| !self.lacks(*id, offset)).eq([node])
        })
    }

    fn on(&self, broker: BrokerId) -> impl Iterator<Item = &Range<i64>> {
        let own = self.0.iter().filter(move |(id, _)| *id == broker);
        own.map(|(_, offsets)| offsets)
    }

    fn lacks(&self, broker: BrokerId, offset: i64) -> bool {
        self.on(broker).any(|range| range.contains(&offset))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_the_last_where_the_damage_of_all_others_overlaps() {
        let (mut copies, isr) = (DamagedCopies::default(), [1, 2, 3].map(BrokerId));
        for (broker, start_offset, end_offset) in [(isr[0], 0, 6), (isr[1], 5, 9)] {
            let finding = Finding {
                kind: FindingKind::RecordsDamaged.into(),
                topic: "t".to_owned(),
                start_offset,
                end_offset,
                ..Finding::default()
            };
            copies.add(broker, &[finding]);
        }
        assert!(copies.of("t", 1).is_none());
        let damage = copies.of("t", 0).unwrap();
        assert_eq!((damage.on_all(&isr[..2]), damage.on_all(&isr)), (Some(5), None));
        assert_eq!(isr.map(|node| damage.needs(node, &isr, &[])), [false, false, true]);
        assert_eq!(isr.map(|node| damage.needs(node, &isr, &[3])), [true; 3]);
    }
}
