//! Adds the partition's current leader to an error response, so that the client can retry without refreshing its
//! metadata (KIP-951).

use std::collections::BTreeMap;

use metadata::MetadataImage;
use types::{BrokerId, LeaderEpoch, TopicIdPartition};
use wire::FetchNodeEndpoint;

/// Collects the addresses of the current leaders that a response refers to.
#[derive(Debug, Default)]
pub(crate) struct NamedLeaders {
    endpoints: BTreeMap<BrokerId, FetchNodeEndpoint>,
}

impl NamedLeaders {
    /// Returns the partition's leader and leader epoch, or `None` if it has no leader. Also records the leader's
    /// address on the client's listener.
    pub(crate) fn name(
        &mut self,
        image: &MetadataImage,
        id: TopicIdPartition,
        listener: &str,
    ) -> Option<(BrokerId, LeaderEpoch)> {
        let registration = image.partition(id)?;
        let leader = registration.leader?;
        if let Some(broker) = image.broker(leader)
            && let Some(address) = broker.listener(listener)
        {
            self.endpoints.entry(leader).or_insert_with(|| FetchNodeEndpoint {
                node_id: leader,
                host: address.host.clone(),
                port: i32::from(address.port),
                rack: broker.rack.clone(),
            });
        }
        Some((leader, registration.leader_epoch))
    }

    /// Gives the address of the named leader `to` for the `departed` brokers too.
    pub(crate) fn redirect(&mut self, departed: &[BrokerId], to: BrokerId) {
        for &node_id in departed {
            if let Some(endpoint) = self.endpoints.get(&to).cloned() {
                self.endpoints
                    .entry(node_id)
                    .or_insert(FetchNodeEndpoint { node_id, ..endpoint });
            }
        }
    }

    /// The addresses of the leaders, one per broker.
    pub(crate) fn endpoints(self) -> impl Iterator<Item = FetchNodeEndpoint> {
        self.endpoints.into_values()
    }
}
