//! Metadata (3): brokers, topics and leaders, with the addresses of the client's listener (KIP-103).
//!
//! If the request auto-creates a topic, the response already includes the leaders of its partitions.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ::metadata::proto::{Message as _, MutationClient};
use ::metadata::{MetadataImage, PartitionRegistration, TopicImage};
use access::{Operation, Resource};
use bytes::Bytes;
use replicas::{Asker, Peers, ResponseRoom};
use tokio::time::Instant;
use types::{BrokerId, ErrorCode, PartitionIndex, TopicId, TopicIdPartition, TopicName};
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{MetadataRequest, MetadataResponse};
use wire::{ANCESTRY_TAG, encode_metadata_response, encode_metadata_topic};

use super::auto_create::create_topics;
use super::metadata_cache::{BrokerStates, Format};
use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess};
use crate::apis::controller_call::account_of;
use crate::apis::exchange::{ApiFault, Handled, decode, text, topic_id, topic_name, wire_topic};
use crate::apis::is_internal;
use crate::apis::listing::{Listing, may_keep};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, clients can request their authorized operations (KIP-430).
const OPERATIONS_SINCE: i16 = 8;
/// The last version that can return the authorized operations on the cluster. Newer clients use DescribeCluster.
const CLUSTER_OPERATIONS_UNTIL: i16 = 10;
/// Maximum number of topics that one request auto-creates. A larger request would block the controller for too long,
/// and is probably a mistake.
const CREATED_TOPICS_MAX: usize = 1_000;
/// A client counts as new for this long after it connects. A new client requests Metadata to discover the cluster. An
/// established client usually requests it because a broker has died. The two wait differently for the probes that check
/// whether the leaders are alive (PEER-3).
const SETTLED: Duration = Duration::from_secs(1);
/// A request for all topics yields to other tasks after this many topics and newly encoded partitions.
const STEPS_A_TURN: usize = 5_000;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    if request.client.is_sent_away.swap(false, Ordering::Relaxed) && broker.shared.lease.is_over() {
        return Err(ApiFault::Stranded);
    }
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: MetadataRequest = decode(&header, request.body)?;
    let version = header.api_version;
    let create = body.allow_auto_topic_creation && broker.config.topics.auto_create_topics_enable;
    let wanted = body.topics.filter(|topics| version > 0 || !topics.is_empty());
    let wanted = wanted.map(without_doubles);
    let refused = if create {
        let account = account_of(&request.client, header.client_id.as_deref(), true);
        let client = (account, &*request.client);
        create_missing(&broker, &access, wanted.as_deref().unwrap_or_default(), client).await
    } else {
        HashMap::new()
    };
    let is_known = request.client.opened.elapsed() > SETTLED;
    let asker = if is_known { Asker::Known } else { Asker::New };
    let concerns = |id| leads_what_is_asked(&broker.shared.image.load(), wanted.as_deref(), id);
    broker.shared.peers.all_heard(asker, Instant::now(), concerns).await;
    broker.shared.peers.all_replaced(concerns).await;
    let image = broker.shared.image.load_full();
    let lost = image
        .brokers()
        .map(|known| known.id)
        .filter(|id| broker.shared.peers.is_lost(*id))
        .collect();
    let departed = broker.departures.omitted(&image);
    let view = View {
        lost,
        departed: departed.iter().map(|gone| gone.broker).collect(),
        image: &image,
        peers: &broker.shared.peers,
        listener: &request.client.listener,
        version,
        access,
        with_operations: version >= OPERATIONS_SINCE && body.include_topic_authorized_operations,
        with_ancestry: body.unknown_tagged_fields.contains_key(&ANCESTRY_TAG),
    };
    if wanted.as_ref().is_none_or(|topics| !topics.is_empty()) {
        request.client.known_departures.on_metadata(&departed);
    }
    let brokers = view.brokers();
    let controller = view.controller(&brokers, broker.shared.local);
    let response = MetadataResponse::default()
        .with_brokers(brokers)
        .with_cluster_id(image.cluster_id().map(|id| text(&id.0)))
        .with_controller_id(controller.0.into());
    let response = if (OPERATIONS_SINCE..=CLUSTER_OPERATIONS_UNTIL).contains(&version)
        && body.include_cluster_authorized_operations
    {
        response.with_cluster_authorized_operations(access.authorized_cluster_operations())
    } else {
        response
    };
    let Some(wanted) = &wanted else {
        let topics = view.all_topics(&broker, &request.room).await?;
        return Ok(Some(encode_metadata_response(
            version,
            header.correlation_id,
            response,
            &topics,
        )?));
    };
    let mut topics = Listing::new(&broker, &header, &request.room);
    for asked in wanted {
        topics.push(&view.to_response(asked, &refused))?;
    }
    topics.respond(|topics| response.clone().with_topics(topics))
}

fn without_doubles(mut topics: Vec<MetadataRequestTopic>) -> Vec<MetadataRequestTopic> {
    let mut seen = HashSet::new();
    topics.retain(|topic| seen.insert((topic.name.clone(), topic.topic_id)));
    topics
}

/// Creates the requested topics that don't exist. Returns the topics that couldn't be created, with the error.
async fn create_missing(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    wanted: &[MetadataRequestTopic],
    (account, client): (MutationClient, &ClientConnection),
) -> HashMap<TopicName, ErrorCode> {
    let mut missing: Vec<TopicName> = {
        let image = broker.shared.image.load();
        let names = wanted
            .iter()
            .filter(|asked| asked.topic_id.is_nil())
            .filter_map(|asked| asked.name.as_ref());
        let absent = names
            .filter(|name| image.topic(name.0.as_str()).is_none())
            .map(topic_name);
        let visible = absent.filter(|name| access.may_see(Operation::Describe, Resource::topic(name.as_str())));
        visible
            .filter(|name| name.validate().is_ok())
            .take(CREATED_TOPICS_MAX)
            .collect()
    };
    missing.sort();
    missing.dedup();
    let mut refused = HashMap::new();
    missing.retain(|name| {
        let permitted = access.check(Operation::Create, Resource::topic(name.as_str()));
        if let Err(code) = permitted {
            refused.insert(name.clone(), code);
        }
        permitted.is_ok()
    });
    if !missing.is_empty() {
        let results = create_topics(broker, &missing, Some((account, client.origin()))).await;
        let results = missing.into_iter().zip(results);
        refused.extend(results.filter_map(|(name, result)| Some((name, result.err()?.code))));
    }
    refused
}

/// Whether broker `id` leads a partition of the requested topics. Returns false for a fenced broker, because there is
/// no need to check whether it is alive.
fn leads_what_is_asked(image: &MetadataImage, wanted: Option<&[MetadataRequestTopic]>, id: BrokerId) -> bool {
    if image.broker(id).is_none_or(|broker| broker.fenced) {
        return false;
    }
    let leads = |topic: &TopicImage| topic.partitions().any(|(_, partition)| partition.leader == Some(id));
    let Some(wanted) = wanted else {
        return image.partitions_led_by(id).next().is_some();
    };
    wanted.iter().any(|asked| {
        let by_name = asked.name.as_ref().and_then(|name| image.topic(name.0.as_str()));
        let topic = by_name.or_else(|| image.topic_by_id(topic_id(asked.topic_id)?));
        topic.is_some_and(|topic| leads(topic))
    })
}

/// The metadata as one client sees it.
struct View<'a> {
    image: &'a MetadataImage,
    peers: &'a Peers,
    /// The brokers that aren't named as leaders, because this broker has lost its connection to them.
    lost: BTreeSet<BrokerId>,
    /// The brokers that aren't listed, although they may be unfenced (DEPART-2).
    departed: BTreeSet<BrokerId>,
    listener: &'a str,
    version: i16,
    access: RequestAccess<'a>,
    /// Whether the client requested its authorized operations on each topic.
    with_operations: bool,
    /// Whether a mirror asks for the predecessors of each topic.
    with_ancestry: bool,
}

impl View<'_> {
    /// Whether the client may describe the topic.
    fn check(&self, topic: &str) -> Result<(), ErrorCode> {
        self.access.check(Operation::Describe, Resource::topic(topic))
    }

    fn operations(&self, topic: &str) -> i32 {
        if self.with_operations {
            self.access.authorized_operations(Resource::topic(topic))
        } else {
            OPERATIONS_NOT_REQUESTED
        }
    }

    /// Lists the unfenced brokers, and those that were fenced in the last few seconds (PEER-2). If all are fenced, for
    /// example after a long network partition, it lists all of them. Given an empty list, librdkafka 2.12 would drop
    /// its connections, and might never bootstrap again. Departed brokers are left out (DEPART-2).
    fn brokers(&self) -> Vec<MetadataResponseBroker> {
        let anybody_alive = self.image.brokers().any(|broker| !broker.fenced);
        let listed = self.image.brokers();
        let listed = listed.filter(|broker| !self.departed.contains(&broker.id));
        let listed = listed.filter(|broker| !broker.fenced || !anybody_alive || self.peers.is_listed_still(broker.id));
        let answer = listed.filter_map(|broker| {
            let address = broker.listener(self.listener)?;
            Some(
                MetadataResponseBroker::default()
                    .with_node_id(broker.id.0.into())
                    .with_host(text(&address.host))
                    .with_port(i32::from(address.port))
                    .with_rack(broker.rack.as_deref().map(text)),
            )
        });
        answer.collect()
    }

    /// The broker to report as the controller. Every broker forwards requests to the real controller, so this broker
    /// reports itself. If it is missing from `brokers` because it is fenced, it reports the first listed broker.
    fn controller(&self, brokers: &[MetadataResponseBroker], local: BrokerId) -> BrokerId {
        let own = brokers.iter().find(|broker| broker.node_id.0 == local.0);
        own.or(brokers.first())
            .map_or(BrokerId(-1), |broker| BrokerId(broker.node_id.0))
    }

    /// The encoded topics that the client may see.
    async fn all_topics(&self, broker: &BrokerContext, room: &ResponseRoom) -> Result<Vec<Bytes>, ApiFault> {
        let format = Format {
            listener: self.listener.to_owned(),
            version: self.version,
            with_operations: self.with_operations,
        };
        let brokers = BrokerStates {
            registered: self.image.brokers().cloned().collect(),
            lost: self.lost.clone(),
            departed: self.departed.clone(),
        };
        let kept_bytes_max = broker.shared.budgets.responses.size_bytes() / 8;
        let cached = broker.apis.metadata.topics(format, brokers, kept_bytes_max);
        let topics: Vec<_> = self.image.topics().collect();
        let (mut visible, mut steps) = (Vec::new(), 0);
        // A cached topic counts in full, because the response may outlast it in the cache.
        let mut keep = |bytes: Bytes| {
            let is_kept = may_keep(broker, room, bytes.len() + size_of::<Bytes>());
            is_kept.map(|is_kept| visible.extend(is_kept.then_some(bytes)))
        };
        for topic in topics {
            steps += 1;
            if steps > STEPS_A_TURN {
                steps = 0;
                tokio::task::yield_now().await;
            }
            if !self
                .access
                .may_see(Operation::Describe, Resource::topic(topic.name.as_str()))
            {
                continue;
            }
            // Other clients share the cache, and don't get the tag.
            if self.ancestry(topic).is_some() {
                keep(encode_metadata_topic(self.version, &self.topic(topic))?)?;
                steps += topic.partitions.len();
                continue;
            }
            if let Some(bytes) = cached.get(topic, self.operations(topic.name.as_str())) {
                keep(bytes)?;
                continue;
            }
            let answer = self.topic(topic);
            let bytes = encode_metadata_topic(self.version, &answer)?;
            cached.insert(topic, answer.topic_authorized_operations, bytes.clone());
            keep(bytes)?;
            steps += topic.partitions.len();
        }
        Ok(visible)
    }

    fn to_response(
        &self,
        asked: &MetadataRequestTopic,
        refused: &HashMap<TopicName, ErrorCode>,
    ) -> MetadataResponseTopic {
        let failed = |error: ErrorCode| {
            let name = asked
                .name
                .clone()
                .or_else(|| (self.version < 12).then(Default::default));
            let answer = MetadataResponseTopic::default()
                .with_error_code(error.code())
                .with_topic_authorized_operations(match error {
                    ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicId => OPERATIONS_NOT_REQUESTED,
                    _ => self.operations(asked.name.as_ref().map_or("", |name| name.0.as_str())),
                })
                .with_name(name);
            if self.version >= 10 {
                answer.with_topic_id(asked.topic_id)
            } else {
                answer
            }
        };
        if let Some(id) = topic_id(asked.topic_id) {
            return match self.image.topic_by_id(id) {
                // Before version 12, clients can't request a topic by id alone.
                _ if self.version < 12 => failed(ErrorCode::InvalidRequest),
                Some(topic) => match self.check(topic.name.as_str()) {
                    Ok(()) => self.topic(topic),
                    Err(error) => failed(error).with_name(None),
                },
                // The result for an unknown topic id has no topic name, even if the request gave one.
                None => failed(ErrorCode::UnknownTopicId).with_name(None),
            };
        }
        let Some(name) = &asked.name else {
            return failed(ErrorCode::InvalidRequest);
        };
        if let Err(error) = self.check(&name.0) {
            return failed(error);
        }
        if let Some(topic) = self.image.topic(name.0.as_str()) {
            return self.topic(topic);
        }
        let name = topic_name(name);
        if name.validate().is_err() {
            return failed(ErrorCode::InvalidTopicException);
        }
        failed(match refused.get(&name) {
            None => ErrorCode::UnknownTopicOrPartition,
            // Auto-creation failed, perhaps because brokers or the controller are still starting. So the client gets a
            // retriable error.
            Some(ErrorCode::InvalidReplicationFactor | ErrorCode::RequestTimedOut | ErrorCode::NotController) => {
                ErrorCode::LeaderNotAvailable
            }
            Some(error) => *error,
        })
    }

    fn ancestry(&self, topic: &TopicImage) -> Option<Bytes> {
        let ancestry = self.with_ancestry.then(|| self.image.ancestry(topic.id))??;
        Some(ancestry.encode_to_vec().into())
    }

    fn topic(&self, topic: &TopicImage) -> MetadataResponseTopic {
        let partitions = topic
            .partitions()
            .map(|(index, registration)| self.partition(topic.id, index, registration));
        let answer = MetadataResponseTopic::default()
            .with_name(Some(wire_topic(&topic.name)))
            .with_is_internal(is_internal(topic.name.as_str()))
            .with_topic_authorized_operations(self.operations(topic.name.as_str()))
            .with_unknown_tagged_fields(
                self.ancestry(topic)
                    .map(|value| (ANCESTRY_TAG, value))
                    .into_iter()
                    .collect(),
            )
            .with_partitions(partitions.collect());
        if self.version >= 10 {
            answer.with_topic_id(topic.id.0)
        } else {
            answer
        }
    }

    fn partition(
        &self,
        topic_id: TopicId,
        index: PartitionIndex,
        registration: &PartitionRegistration,
    ) -> MetadataResponsePartition {
        let partition_id = TopicIdPartition {
            topic_id,
            partition: index,
        };
        let reachable = |id: &BrokerId| {
            (self.version > 0 || !self.departed.contains(id))
                && self
                    .image
                    .broker(*id)
                    .is_some_and(|broker| !broker.fenced && broker.listener(self.listener).is_some())
        };
        let leader = registration.leader.filter(|leader| {
            !self.lost.contains(leader)
                && self
                    .image
                    .broker(*leader)
                    .is_some_and(|broker| broker.listener(self.listener).is_some())
        });
        let offline: Vec<BrokerId> = registration
            .replicas
            .iter()
            .copied()
            .filter(|id| !reachable(id) || self.image.is_replica_offline(partition_id, *id))
            .collect();
        let error = match (leader, registration.leader) {
            (None, Some(led_by)) if self.lost.contains(&led_by) => ErrorCode::LeaderNotAvailable,
            (Some(_), _) if self.version == 0 && !offline.is_empty() => ErrorCode::ReplicaNotAvailable,
            (Some(_), _) => ErrorCode::None,
            (None, Some(led_by)) if self.version >= 6 && self.image.broker(led_by).is_some() => {
                ErrorCode::ListenerNotFound
            }
            (None, _) => ErrorCode::LeaderNotAvailable,
        };
        // Version 0 omits unreachable replicas, because its clients assume that they can reach every listed one.
        let listed = |ids: &[BrokerId]| {
            let ids = ids.iter().filter(|id| self.version > 0 || reachable(id));
            ids.map(|id| id.0.into()).collect::<Vec<_>>()
        };
        let answer = MetadataResponsePartition::default()
            .with_error_code(error.code())
            .with_partition_index(index.0)
            .with_leader_id(leader.map_or(-1, |leader| leader.0).into())
            .with_replica_nodes(listed(&registration.replicas))
            .with_isr_nodes(listed(&registration.isr));
        let answer = if self.version >= 7 {
            answer.with_leader_epoch(registration.leader_epoch.0)
        } else {
            answer
        };
        if self.version >= 5 {
            answer.with_offline_replicas(offline.iter().map(|id| id.0.into()).collect())
        } else {
            answer
        }
    }
}

#[cfg(test)]
#[path = "metadata_tests.rs"]
mod tests;
