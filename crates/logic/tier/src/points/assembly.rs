//! Builds a point from the previous one and the brokers' answers.

use std::collections::{BTreeMap, BTreeSet};

use metadata::MetadataImage;
use types::{BrokerId, LeaderEpoch, TopicIdPartition};

use crate::proto::{LedPartition, Point, PointPartition, RoundReply};

impl Point {
    /// One of the point's partitions.
    #[must_use]
    pub fn partition(&self, id: TopicIdPartition) -> Option<&PointPartition> {
        let at = self.partitions.binary_search_by_key(&id, PointPartition::id);
        self.partitions.get(at.ok()?)
    }

    fn partition_or_empty(&self, id: TopicIdPartition) -> PointPartition {
        self.partition(id).cloned().unwrap_or_else(|| PointPartition::empty(id))
    }

    pub(super) fn drop_unneeded_journals(&mut self) {
        let first = self.partitions.iter().filter_map(PointPartition::first_round).min();
        self.journals
            .retain(|journal| first.is_some_and(|first| journal.round >= first));
    }
}

/// The partitions for which `broker` must answer.
#[must_use]
pub fn led_partitions(image: &MetadataImage, broker: BrokerId, previous: &Point) -> Vec<LedPartition> {
    let led = image.partitions_led_by(broker).filter_map(|id| {
        let registration = image.partition(id)?;
        Some(LedPartition {
            leader_epoch: registration.leader_epoch.0,
            mark: registration.tier.as_deref().cloned(),
            previous: Some(previous.partition_or_empty(id)),
        })
    });
    led.collect()
}

/// The result of the round after `previous`. The caller sets its sequence, time and snapshot.
#[must_use]
pub fn assemble(image: &MetadataImage, previous: &Point, replies: Vec<RoundReply>) -> Point {
    let (mut journals, mut partitions) = (previous.journals.clone(), BTreeMap::new());
    for reply in replies {
        journals.extend(reply.journal);
        partitions.extend(reply.partitions.into_iter().map(|answer| (answer.id(), answer)));
    }
    for (id, registration) in image.topics().flat_map(|topic| topic.partitions_with_ids()) {
        // The loss of a leader raises the epoch, too.
        let last_leader = LeaderEpoch(registration.leader_epoch.0 - i32::from(registration.leader.is_none()));
        partitions.entry(id).or_insert_with(|| {
            let mark = registration.tier.as_deref();
            previous.partition_or_empty(id).carried_over(mark, last_leader)
        });
    }
    let mut point = Point {
        round: previous.round + 1,
        cluster_id: image.cluster_id().map(|id| id.0.clone()).unwrap_or_default(),
        ancestors: image.bucket().map(|state| state.ancestors.clone()).unwrap_or_default(),
        loss: previous.loss.clone(),
        is_complete: previous.loss.is_none() && partitions.values().all(|partition| !partition.is_stale),
        partitions: partitions.into_values().collect(),
        journals,
        ..Point::default()
    };
    point.drop_unneeded_journals();
    point
}

/// Makes the round after `point` journal again all records that the `lost` objects may have had.
pub fn forget_lost(point: &mut Point, lost: &BTreeSet<String>) {
    let Some(newest) = point.journals.iter().rfind(|journal| lost.contains(&journal.name)) else {
        return;
    };
    for partition in &mut point.partitions {
        if partition.first_round().is_some_and(|first| first <= newest.round) {
            partition.forget_journals();
        }
    }
    point.drop_unneeded_journals();
}
