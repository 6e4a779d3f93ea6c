//! Since when the samples have seen each offset of a group. It finds a stuck partition where the coordinator doesn't
//! report that time, as in Apache Kafka.

use std::collections::HashMap;

use admin::groups::{Subject, TopicPartition};

/// The offset in each partition with a lag, and when it was first seen.
#[derive(Debug, Default)]
pub(super) struct Standing(HashMap<TopicPartition, (Option<i64>, i64)>);

impl Standing {
    /// Takes the newest sample, and adds the times to it. The time without members doesn't count.
    pub(super) fn on_sample(&mut self, subject: &mut Subject, now_ms: i64) {
        let mut before = std::mem::take(&mut self.0);
        if subject.members.as_ref().is_some_and(Vec::is_empty) {
            return;
        }
        for (place, partition) in subject.partitions.iter_mut().filter(|(_, it)| it.lag > 0) {
            let same = before
                .remove(place)
                .filter(|(offset, _)| *offset == partition.committed);
            let since_ms = same.map_or(now_ms, |(_, since_ms)| since_ms.min(now_ms));
            partition.standing_ms = Some(now_ms - since_ms);
            self.0.insert(place.clone(), (partition.committed, since_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_has_its_own_time() {
        let (mut standing, mut subject) = (Standing::default(), Subject::default());
        for second in 0..=70 {
            for (index, offset) in [(0, second), (3, 4_500)] {
                let partition = subject.partitions.entry(("orders".to_owned(), index)).or_default();
                (partition.committed, partition.lag) = (Some(offset), 1);
            }
            standing.on_sample(&mut subject, second * 1_000);
        }
        let times = Vec::from_iter(subject.partitions.values().map(|it| it.standing_ms));
        assert_eq!(times, [Some(0), Some(70_000)]);
    }
}
