//! An ordered set of partitions, with one entry for 32 neighbours of a topic. The image indexes every replica this way.

use imbl::OrdMap;
use types::{PartitionIndex, TopicIdPartition};

const BLOCK: i32 = u32::BITS as i32;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PartitionSet {
    /// A bit for each partition, by the first one of the block. No entry is 0.
    blocks: OrdMap<TopicIdPartition, u32>,
    len: usize,
}

impl PartitionSet {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn insert(&mut self, id: TopicIdPartition) {
        let (block, bit) = place_of(id);
        let bits = self.blocks.entry(block).or_default();
        self.len += usize::from(*bits & bit == 0);
        *bits |= bit;
    }

    pub(super) fn remove(&mut self, id: TopicIdPartition) {
        let (block, bit) = place_of(id);
        let Some(bits) = self.blocks.get_mut(&block) else {
            return;
        };
        self.len -= usize::from(*bits & bit != 0);
        *bits &= !bit;
        if *bits == 0 {
            self.blocks.remove(&block);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.blocks.iter().flat_map(|(&block, &bits)| {
            let present = (0..BLOCK).filter(move |&at| bits & (1_u32 << at) != 0);
            present.map(move |at| shifted(block, at))
        })
    }
}

/// The partition's block and bit.
fn place_of(id: TopicIdPartition) -> (TopicIdPartition, u32) {
    let at = id.partition.0.rem_euclid(BLOCK);
    (shifted(id, -at), 1 << at)
}

fn shifted(id: TopicIdPartition, by: i32) -> TopicIdPartition {
    TopicIdPartition {
        partition: PartitionIndex(id.partition.0 + by),
        ..id
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use types::{TopicId, Uuid};

    use super::*;

    #[test]
    fn it_behaves_like_an_ordered_set_and_keeps_no_empty_block() {
        let (mut set, mut expected) = (PartitionSet::default(), BTreeSet::new());
        for step in 0..1_000_u16 {
            let id = TopicIdPartition {
                topic_id: TopicId(Uuid::from_u128((step % 2).into())),
                partition: PartitionIndex(i32::from(step) * 7 % 71),
            };
            if step % 5 < 3 {
                set.insert(id);
                expected.insert(id);
            } else {
                set.remove(id);
                expected.remove(&id);
            }
            assert!(set.len() == expected.len() && set.iter().eq(expected.iter().copied()));
        }
        expected.into_iter().for_each(|id| set.remove(id));
        assert_eq!(set, PartitionSet::default());
    }
}
