//! Counts the partitions that no client can use.

use metadata::{MetadataImage, PartitionRegistration};

/// The partitions without a leader, and those whose leader still downloads them after a restore.
pub(crate) fn offline_partitions(image: &MetadataImage) -> usize {
    let is_offline = |partition: &PartitionRegistration| {
        partition.leader.is_none() || partition.tier.as_ref().is_some_and(|mark| mark.is_restoring)
    };
    let partitions = image.topics().flat_map(|topic| topic.partitions.iter());
    partitions.filter(|partition| is_offline(partition)).count()
}

#[cfg(test)]
mod tests {
    use metadata::proto::TierMark;

    use super::*;
    use crate::testing::{image, topic_id_of};

    #[test]
    fn a_partition_is_offline_until_it_is_restored() {
        let mut image = image(&["a"]);
        let before = offline_partitions(&image);
        for (is_restoring, more) in [(true, 1), (false, 0)] {
            let mark = TierMark {
                topic_id: topic_id_of("a").0.as_bytes().to_vec().into(),
                is_restoring,
                ..TierMark::default()
            };
            image.replay(&mark.into()).unwrap();
            assert_eq!(offline_partitions(&image), before + more);
        }
    }
}
