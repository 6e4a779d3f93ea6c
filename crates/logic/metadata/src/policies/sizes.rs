//! Adds up the stored bytes of each policy on the active controller (POLICY-2).
//!
//! Leaders report the sizes of single partitions, so a new leader replaces its predecessor's figure. A failover then
//! neither counts a partition twice nor forgets it. A new controller knows no sizes, so the verdict is in the metadata.
//! A part of the sizes can prove that a policy is full. Only all of them prove that it has room again.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use types::{BrokerId, TopicIdPartition};

use crate::image::{MetadataImage, TopicImage};
use crate::proto::{Policy, PolicyFullness, SizeReport};
use crate::record::partition_from;

/// The last reported size of each partition that counts for a `max_bytes`.
#[derive(Debug, Default)]
pub struct PolicySizes(BTreeMap<TopicIdPartition, u64>);

/// The topics that count for a `max_bytes`, once for each such policy.
pub fn limited_topics(image: &MetadataImage) -> impl Iterator<Item = &Arc<TopicImage>> {
    let limited = image.policies().filter(|policy| policy.max_bytes.is_some());
    limited.flat_map(move |policy| image.topics_under(policy))
}

impl Policy {
    /// Whether a verdict on an earlier version of this policy still holds.
    pub(crate) fn keeps(&self, full: &PolicyFullness) -> bool {
        self.max_bytes.is_some_and(|most| most <= full.stored_bytes)
    }
}

impl PolicyFullness {
    /// Whether tombstones are refused, too. They free space, but each key's tombstone first takes up to its record's size.
    pub(crate) fn refuses_tombstones(&self, max_bytes: u64) -> bool {
        self.is_full && self.stored_bytes >= max_bytes.saturating_mul(2)
    }

    /// Whether this verdict refuses more or less than the stored one.
    pub(crate) fn compare_with(&self, image: &MetadataImage) -> Ordering {
        let refused = |it: &Self| u8::from(it.is_full) + u8::from(it.refuses_tombstones(self.max_bytes));
        refused(self).cmp(&image.fullness(&self.prefix).map_or(0, refused))
    }
}

impl PolicySizes {
    /// Takes the sizes of the partitions that the report's broker still leads.
    pub fn add(&mut self, image: &MetadataImage, report: &SizeReport) {
        let leader = Some(BrokerId(report.broker_id));
        for size in &report.sizes {
            if let Ok(id) = partition_from(&size.topic_id, size.index)
                && image.partition(id).is_some_and(|partition| partition.leader == leader)
            {
                self.0.insert(id, size.bytes);
            }
        }
    }

    /// The verdicts that differ from those in the metadata. Forgets the partitions that no longer count.
    pub fn verdicts(&mut self, image: &MetadataImage) -> Vec<PolicyFullness> {
        let (known, mut verdicts) = (std::mem::take(&mut self.0), Vec::new());
        for policy in image.policies() {
            let Some(max_bytes) = policy.max_bytes else { continue };
            let (mut stored_bytes, mut has_all) = (0_u64, true);
            for (id, _) in image.topics_under(policy).flat_map(|topic| topic.partitions_with_ids()) {
                let Some(&bytes) = known.get(&id) else {
                    has_all = false;
                    continue;
                };
                stored_bytes = stored_bytes.saturating_add(bytes);
                self.0.insert(id, bytes);
            }
            let verdict = PolicyFullness {
                prefix: policy.prefix.clone(),
                is_full: stored_bytes >= max_bytes,
                stored_bytes,
                max_bytes,
            };
            let change = verdict.compare_with(image);
            if change.is_gt() || (change.is_lt() && has_all) {
                verdicts.push(verdict);
            }
        }
        verdicts
    }
}
