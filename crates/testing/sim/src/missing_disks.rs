//! The operator who gives up a disk that a partition waits for (EMPTY-2).
//!
//! The unclean election compares the remaining logs, and one of them is complete. So the checks still miss no record.

use std::time::Duration;

use types::BrokerId;
use wire::messages::elect_leaders_request::TopicPartitions;
use wire::messages::{ElectLeadersRequest, TopicName};

use crate::clients::{CREATE_MS, Client, UNCLEAN_ELECTION};
use crate::view::NodeView;
use crate::world::World;

/// The operator looks this long after the last fault, and then at this interval.
pub(crate) const LOOKS_AFTER_MS: u64 = 4_000;

impl World {
    /// Follows the advice of each broker whose log is missing, while no other log is known to be complete.
    pub(crate) fn give_up_missing_disks(&mut self, views: &[NodeView]) {
        let Some(image) = self.invariants.newest().cloned() else {
            return;
        };
        let is_active = |id: &BrokerId| image.broker(*id).is_some_and(|broker| broker.is_active());
        for topic in image.topics() {
            for (id, partition) in topic.partitions_with_ids() {
                let lacks_log =
                    |it: &&NodeView| partition.awaits_log_of(BrokerId(it.node)) && !it.replicas.contains_key(&id);
                let is_hopeless = !partition.has_complete_log() && partition.replicas.iter().all(is_active);
                let Some(node) = views.iter().find(lacks_log).filter(|_| is_hopeless).map(|it| it.node) else {
                    continue;
                };
                *self.faults.entry("unclean election").or_default() += 1;
                self.note(format_args!("unclean election for {}/{}", topic.name, id.partition));
                let wanted = TopicPartitions::default()
                    .with_topic(TopicName(topic.name.to_string().into()))
                    .with_partitions(vec![id.partition.0]);
                let request = ElectLeadersRequest::default()
                    .with_election_type(UNCLEAN_ELECTION)
                    .with_topic_partitions(Some(vec![wanted]))
                    .with_timeout_ms(CREATE_MS);
                let mut client = Client::new(self.clients.clone(), self.seed());
                self.spawn(async move {
                    let _ = client.call(node, 2, &request, Duration::from_secs(3)).await;
                });
            }
        }
    }
}
