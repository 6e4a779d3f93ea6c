//! `range`: each topic's partitions are split into one range for each subscriber. Static members come first, ordered
//! by instance id, so that they keep their partitions when they restart with a new member id.

use std::collections::BTreeMap;

use types::{PartitionIndex, TopicId};

use super::Subscriber;
use crate::group::record::Assignment;

pub(super) fn assign(
    subscribers: &[Subscriber<'_>],
    partitions: &BTreeMap<TopicId, i32>,
) -> BTreeMap<String, Assignment> {
    let mut assigned: BTreeMap<String, Assignment> = subscribers
        .iter()
        .map(|subscriber| (subscriber.member_id.to_owned(), Assignment::new()))
        .collect();
    let mut sorted: Vec<&Subscriber<'_>> = subscribers.iter().collect();
    sorted.sort_by_key(|subscriber| {
        let instance = subscriber.instance_id;
        (instance.is_none(), instance.unwrap_or(subscriber.member_id))
    });
    for (topic, count) in partitions {
        let readers: Vec<&&Subscriber<'_>> = sorted
            .iter()
            .filter(|subscriber| subscriber.topics.contains(topic))
            .collect();
        let Ok(among @ 1..) = i32::try_from(readers.len()) else {
            continue;
        };
        let (each, mut extra) = (count / among, count % among);
        let mut from = 0;
        for reader in readers {
            let share = each + i32::from(extra > 0);
            extra -= i32::from(extra > 0);
            if share == 0 {
                break;
            }
            if let Some(assigned) = assigned.get_mut(reader.member_id) {
                let range = (from..from + share).map(PartitionIndex);
                assigned.insert(*topic, range.collect());
            }
            from += share;
        }
    }
    assigned
}
