//! Asks a source for its topics, with their configs and sizes.

use std::collections::{BTreeMap, BTreeSet};

use access::Operation;
use bytes::Bytes;
use client::{checked, configs_request, metadata_request};
use futures::future::try_join_all;
use metadata::MetadataImage;
use metadata::proto::mirror_call::Call;
use metadata::proto::{ConfigResourceType, MirrorCall, MirrorState, MirrorTopicDescription, NoArguments};
use metadata::record::uuid_bytes;
use mirror::{SourceConfig, SourceMetadata, SourceTopic};
use rpc::PeerAddress;
use types::{BrokerId, ErrorCode, LeaderEpoch, TopicName};
use wire::messages::metadata_response::MetadataResponseTopic;
use wire::messages::{DescribeClusterRequest, DescribeLogDirsRequest, MetadataRequest, MetadataResponse};
use wire::{ANCESTRY_TAG, OwnCall, ancestry_of};

use super::Source;
use crate::refusal::{Refusal, carried};

/// Each broker of the source costs this one a task and connections.
const BROKERS_MAX: usize = 500;
/// The topics in one DescribeConfigs request. Each takes about 2 KB of the response.
const CONFIGS_AT_ONCE: usize = 500;
/// Kafka's number for a config that is set on the topic itself.
const TOPIC_CONFIG: i8 = 1;
/// The limit for a source's list of its own mirrors. It is enough for 50,000 topics.
pub(super) const MIRRORS_BYTES_MAX: usize = 2 << 20;

/// The effective configs of one topic.
type Configs = Result<BTreeMap<String, SourceConfig>, ErrorCode>;

impl Source {
    /// The brokers, and the named topics. Without names, all topics that the mirror's user may describe.
    pub(crate) async fn metadata(&self, topics: Option<&[TopicName]>) -> Result<SourceMetadata, Refusal> {
        let names: Option<Vec<&str>> = topics.map(|names| names.iter().map(TopicName::as_str).collect());
        self.read_metadata(metadata_request(names.as_deref())).await
    }

    /// All topics, with the permission to read them. That costs the source's authorizer work for each topic.
    pub(crate) async fn metadata_with_permissions(&self) -> Result<SourceMetadata, Refusal> {
        self.read_metadata(metadata_request(None).with_include_topic_authorized_operations(true))
            .await
    }

    /// One broker's view of the topics.
    pub(super) async fn metadata_at(
        &self,
        address: &str,
        topics: &BTreeSet<TopicName>,
    ) -> Result<SourceMetadata, Refusal> {
        let names: Vec<&str> = topics.iter().map(TopicName::as_str).collect();
        self.take_metadata(self.call(address, &metadata_request(Some(&names)), i16::MAX).await?)
    }

    async fn read_metadata(&self, request: MetadataRequest) -> Result<SourceMetadata, Refusal> {
        let request = request.with_unknown_tagged_field(ANCESTRY_TAG, Bytes::new());
        self.take_metadata(self.call_any(&request, i16::MAX).await?)
    }

    fn take_metadata(&self, response: MetadataResponse) -> Result<SourceMetadata, Refusal> {
        if !(1..=BROKERS_MAX).contains(&response.brokers.len()) {
            let message = format!(
                "the source names {} brokers, and a mirror takes 1 to {BROKERS_MAX}",
                response.brokers.len()
            );
            return Err(Refusal::new(ErrorCode::NetworkException, message));
        }
        let brokers = response.brokers.iter().filter_map(|broker| {
            let address = PeerAddress::new(broker.host.as_str(), broker.port.try_into().ok()?);
            Some((BrokerId(broker.node_id.0), address.to_string()))
        });
        let topics = response.topics.into_iter().filter(|topic| !topic.is_internal);
        let metadata = SourceMetadata {
            cluster_id: response.cluster_id.unwrap_or_default().to_string(),
            brokers: brokers.collect(),
            topics: topics
                .filter_map(|topic| Some((topic.name.as_ref()?.to_string(), source_topic(topic))))
                .collect(),
        };
        let addresses = metadata.brokers.iter().map(|(id, address)| (id.0, address.clone()));
        self.router.set_brokers(addresses.collect());
        Ok(metadata)
    }

    /// Passes each topic's configs to `take`.
    pub(crate) async fn configs(&self, topics: &[&str], mut take: impl FnMut(&str, Configs)) -> Result<(), Refusal> {
        for names in topics.chunks(CONFIGS_AT_ONCE) {
            let request = configs_request(ConfigResourceType::Topic as i8, names, None);
            let results = self.call_any(&request, i16::MAX).await?.results;
            let results: BTreeMap<_, _> = results
                .iter()
                .map(|result| (result.resource_name.as_str(), result))
                .collect();
            for name in names {
                let result = results.get(name).ok_or(ErrorCode::UnknownServerError);
                take(
                    name,
                    result.and_then(|result| {
                        let configs = result.configs.iter().filter_map(|config| {
                            let (value, is_own) =
                                (config.value.as_ref()?.to_string(), config.config_source == TOPIC_CONFIG);
                            Some((config.name.to_string(), SourceConfig { value, is_own }))
                        });
                        checked(result.error_code).map(|()| configs.collect())
                    }),
                );
            }
        }
        Ok(())
    }

    /// The bytes that the leaders have of each topic. `None` if the mirror's user may not ask.
    pub(crate) async fn sizes(&self, metadata: &SourceMetadata) -> Result<Option<BTreeMap<String, u64>>, Refusal> {
        let request = DescribeLogDirsRequest::default().with_topics(None);
        let calls: Vec<_> = metadata
            .brokers
            .values()
            .map(|address| self.call(address, &request, i16::MAX))
            .collect();
        let mut sizes: BTreeMap<String, u64> = BTreeMap::new();
        for (broker, response) in metadata.brokers.keys().zip(try_join_all(calls).await?) {
            if response.results.is_empty() {
                return Ok(None);
            }
            for topic in response.results.iter().flat_map(|directory| &directory.topics) {
                let Some(Ok(known)) = metadata.topics.get(topic.name.as_str()) else {
                    continue;
                };
                let size = sizes.entry(topic.name.to_string()).or_default();
                for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
                    let partition = known.partitions.get(log.partition_index.unsigned_abs() as usize);
                    if partition.is_some_and(|(leader, _)| leader == broker) {
                        *size = size.saturating_add(log.partition_size.try_into().unwrap_or(0));
                    }
                }
            }
        }
        Ok(Some(sizes))
    }

    /// The topics that the source mirrors from the cluster `cluster_id`.
    pub(crate) async fn topics_mirrored_from(&self, cluster_id: &str) -> Result<BTreeSet<String>, Refusal> {
        let topics = self.topics_copied_from(cluster_id).await?.into_iter();
        Ok(topics
            .filter(|topic| topic.state() != MirrorState::Stopped)
            .map(|topic| topic.name)
            .collect())
    }

    /// Finds the topics that the source has copied from this cluster under another id, because it had deleted a first copy.
    pub(crate) async fn find_origins(
        &self,
        metadata: &mut SourceMetadata,
        image: &MetadataImage,
    ) -> Result<(), Refusal> {
        let is_foreign = |name: &str, topic: &SourceTopic| {
            image
                .topic(name)
                .is_some_and(|own| !image.is_mirrored(own.id) && !topic.is_related(image, own.id))
        };
        let has_foreign = metadata
            .topics
            .iter()
            .any(|(name, topic)| topic.as_ref().is_ok_and(|topic| is_foreign(name, topic)));
        let Some(own) = image.cluster_id().filter(|_| has_foreign) else {
            return Ok(());
        };
        for copy in self.topics_copied_from(&own.0).await? {
            if let Some(Ok(topic)) = metadata.topics.get_mut(&copy.name)
                && is_foreign(&copy.name, topic)
            {
                topic.origin_id = copy.origin_id;
            }
        }
        Ok(())
    }

    async fn topics_copied_from(&self, cluster_id: &str) -> Result<Vec<MirrorTopicDescription>, Refusal> {
        let reply = carried(&self.call_any(&list_mirrors(), i16::MAX).await?, MIRRORS_BYTES_MAX);
        let reply = reply.map_err(|refusal| {
            Refusal::new(
                refusal.code,
                format!("the source doesn't list its own mirrors: {refusal}"),
            )
        })?;
        let mirrors = reply.unwrap_or_default().mirrors.into_iter();
        let topics = mirrors
            .filter(|mirror| mirror.source_cluster_id == cluster_id)
            .flat_map(|mirror| mirror.topics);
        Ok(topics.collect())
    }
}

pub(super) fn list_mirrors() -> DescribeClusterRequest {
    let list = MirrorCall {
        call: Some(Call::List(NoArguments {})),
        ..MirrorCall::default()
    };
    list.request()
}

fn source_topic(mut topic: MetadataResponseTopic) -> Result<SourceTopic, ErrorCode> {
    checked(topic.error_code)?;
    topic.partitions.sort_by_key(|partition| partition.partition_index);
    let (partitions, operations) = (topic.partitions.iter(), topic.topic_authorized_operations);
    if partitions.len() == 0
        || partitions
            .clone()
            .zip(0..)
            .any(|(partition, index)| partition.partition_index != index)
    {
        return Err(ErrorCode::LeaderNotAvailable);
    }
    Ok(SourceTopic {
        origin_id: Bytes::new(),
        ancestry: ancestry_of(&topic),
        id: Some(topic.topic_id)
            .filter(|id| !id.is_nil())
            .map(uuid_bytes)
            .unwrap_or_default(),
        replication_factor: partitions
            .clone()
            .map(|partition| partition.replica_nodes.len())
            .min()
            .unwrap_or(1),
        partitions: partitions
            .map(|partition| (BrokerId(partition.leader_id.0), LeaderEpoch(partition.leader_epoch)))
            .collect(),
        is_read_denied: operations >= 0 && operations & Operation::Read.bit() == 0,
    })
}
