//! FindCoordinator (10): the broker that leads the key's partition of `__consumer_offsets`, `__transaction_state` or
//! `__share_group_state`. The first request creates the topic.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource, ResourceType};
use coordinator::partition_for;
use coordinator::share_state::SharePartitionKey;
use futures::future::BoxFuture;
use metadata::MetadataImage;
use metadata::features::serves_share_groups;
use mirroring::OffsetsTopic;
use replicas::{Asker, OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use tokio::time::{Instant, timeout};
use types::{BrokerId, ErrorCode, PartitionIndex, TopicName};
use wire::messages::find_coordinator_response::Coordinator;
use wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::topics::auto_create::create_topics;
use crate::context::{ApiRequest, BrokerContext};

const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
const FIRST_VERSION_WITH_TYPE: i16 = 1;
const FIRST_VERSION_WITH_KEYS: i16 = 4;
const FIRST_VERSION_WITH_SHARE: i16 = 6;
/// Maximum wait for the creation of the topic. After that, the client has to retry.
const CREATION_WAIT: Duration = Duration::from_secs(5);

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: FindCoordinatorRequest = decode(&header, request.body)?;
    let kind = if version >= FIRST_VERSION_WITH_TYPE {
        body.key_type
    } else {
        GROUP
    };
    let permitted = |key: &str| {
        let (operation, resource) = match kind {
            GROUP => (Operation::Describe, Resource::group(key)),
            TRANSACTION => (Operation::Describe, Resource::transactional_id(key)),
            SHARE if version >= FIRST_VERSION_WITH_SHARE => (Operation::ClusterAction, Resource::CLUSTER),
            _ => {
                let message = format!("unknown coordinator type {kind}");
                return Err(ApiError::new(ErrorCode::InvalidRequest, message));
            }
        };
        let checked = access.check(operation, resource);
        checked.map_err(|_| denied(resource.resource_type))?;
        if kind != SHARE {
            return Ok(key.to_owned());
        }
        // The key's text is hashed, so it must be in its one regular form.
        let invalid = || ApiError::new(ErrorCode::InvalidRequest, "the key must be groupId:topicId:partition");
        SharePartitionKey::parse(key)
            .map(|key| key.to_string())
            .ok_or_else(invalid)
    };
    let keys = if version >= FIRST_VERSION_WITH_KEYS {
        body.coordinator_keys.as_slice()
    } else {
        std::slice::from_ref(&body.key)
    };
    let mut image = if keys.iter().any(|key| permitted(key).is_ok()) {
        image_for(&broker, kind).await
    } else {
        // A client without permission is refused here, before its request could create the coordinator's topic.
        Err(denied(ResourceType::Group))
    };
    if let Ok((image, topic)) = &mut image {
        let count = image.topic(topic).map_or(1, |topic| topic.partition_count());
        let shards: BTreeSet<_> = keys.iter().map(|key| partition_for(key, count)).collect();
        *image = image_after_failover(&broker, topic, &shards).await;
    }
    let find = |key: &str| {
        let key = permitted(key)?;
        let (image, topic) = image.as_ref().map_err(Clone::clone)?;
        coordinator_of(&broker, image, topic, &key, &request.client.listener)
    };
    let answer = |key: &str| find(key).unwrap_or_else(refusal);
    if version >= FIRST_VERSION_WITH_KEYS {
        let coordinators = body.coordinator_keys.into_iter().map(|key| answer(&key).with_key(key));
        let response = FindCoordinatorResponse::default().with_coordinators(coordinators.collect());
        return respond(&header, &response);
    }
    let coordinator = answer(&body.key);
    let response = FindCoordinatorResponse::default()
        .with_node_id(coordinator.node_id)
        .with_host(coordinator.host)
        .with_port(coordinator.port)
        .with_error_code(coordinator.error_code)
        .with_error_message(coordinator.error_message);
    respond(&header, &response)
}

/// Waits briefly until the leaders of `shards` have proved to be alive or were replaced, as Metadata does (PEER-3,
/// PEER-4). Clients ask at the moment when their coordinator dies. librdkafka asks again only 0.5 s after an error, and
/// 1 s after a response with the dead broker.
async fn image_after_failover(
    broker: &BrokerContext,
    topic: &str,
    shards: &BTreeSet<PartitionIndex>,
) -> Arc<MetadataImage> {
    let shared = &broker.shared;
    let leads = |id: BrokerId| {
        let image = shared.image.load();
        let leader = |shard: PartitionIndex| image.topic(topic)?.partition(shard)?.leader;
        shards.iter().any(|shard| leader(*shard) == Some(id))
    };
    shared.peers.all_heard(Asker::Known, Instant::now(), leads).await;
    shared.peers.all_replaced(leads).await;
    shared.image.load_full()
}

fn refusal(refused: ApiError) -> Coordinator {
    Coordinator::default()
        .with_node_id((-1).into())
        .with_port(-1)
        .with_error_code(refused.code.code())
        .with_error_message(refused.text())
}

impl OffsetsTopic for BrokerContext {
    fn ensure(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let found = image_for(self, GROUP).await;
            found.map(drop).map_err(|refused| refused.message)
        })
    }
}

/// Returns the cluster metadata and the name of the coordinator's internal topic. Creates that topic if it is missing.
async fn image_for(broker: &BrokerContext, kind: i8) -> Result<(Arc<MetadataImage>, &'static str), ApiError> {
    let (topic, creation) = match kind {
        GROUP => (OFFSETS_TOPIC, broker.groups.creation()),
        TRANSACTION => (TRANSACTIONS_TOPIC, broker.transaction_calls.coordinator.creation()),
        _ => return image_for_shares(broker).await,
    };
    let present = || {
        let image = broker.shared.image.load_full();
        image.topic(topic).is_some().then_some((image, topic))
    };
    if let Some(image) = present() {
        return Ok(image);
    }
    let not_yet = |reason: &str| {
        let name = if kind == GROUP { "offsets" } else { "transactions" };
        let message = format!("the {name} topic is not there yet: {reason}");
        ApiError::new(ErrorCode::CoordinatorNotAvailable, message)
    };
    let made = timeout(CREATION_WAIT, async {
        let _turn = creation.lock().await;
        if present().is_none() {
            for result in create_topics(broker, &[TopicName::new(topic)], None).await {
                result.map_err(|refused| not_yet(&refused.message))?;
            }
        }
        let mut applied = broker.publisher.subscribe();
        let _ = applied.wait_for(|_| present().is_some()).await;
        present().ok_or_else(|| not_yet("the broker is stopping"))
    });
    made.await.unwrap_or_else(|_| Err(not_yet("it is being created")))
}

/// Like [`image_for`], for the coordinator of share-partitions.
async fn image_for_shares(broker: &BrokerContext) -> Result<(Arc<MetadataImage>, &'static str), ApiError> {
    if !serves_share_groups(&broker.shared.image.load()) {
        return Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "share groups are disabled: share.version is 0",
        ));
    }
    let not_yet = |_| {
        ApiError::new(
            ErrorCode::CoordinatorNotAvailable,
            "the share state topic is not there yet",
        )
    };
    broker.share_state.ensure_topic().await.map_err(not_yet)?;
    Ok((broker.shared.image.load_full(), SHARE_STATE_TOPIC))
}

fn coordinator_of(
    broker: &BrokerContext,
    image: &MetadataImage,
    topic: &str,
    key: &str,
    listener: &str,
) -> Result<Coordinator, ApiError> {
    let leader = image.topic(topic).and_then(|topic| {
        let partition = topic.partition(partition_for(key, topic.partition_count()))?;
        image
            .broker(partition.leader?)
            .filter(|leader| !leader.fenced && !broker.shared.peers.is_lost(leader.id))
    });
    let found = leader.and_then(|leader| {
        let address = leader.listener(listener)?;
        let coordinator = Coordinator::default()
            .with_node_id(leader.id.0.into())
            .with_host(text(&address.host))
            .with_port(i32::from(address.port));
        Some(coordinator)
    });
    found.ok_or_else(|| ApiError::new(ErrorCode::CoordinatorNotAvailable, "the coordinator is not available"))
}

#[cfg(test)]
mod tests {
    use metadata::proto::{self, MetadataRecord, PartitionChange};
    use metadata::record::uuid_bytes;
    use tokio::time::sleep;

    use super::*;
    use crate::apis::fixture::{LoneBroker, topic_id_of};

    const PEER: BrokerId = BrokerId(2);
    const MOMENT: Duration = Duration::from_millis(20);

    /// Returns the coordinator's id, and how long the response took.
    async fn find(lone: &LoneBroker, group: &str) -> (i32, Duration) {
        let began = Instant::now();
        let response = lone
            .ask(3, &FindCoordinatorRequest::default().with_key(text(group)))
            .await;
        (response.node_id.0, began.elapsed())
    }

    async fn publish(lone: &LoneBroker, records: &[MetadataRecord]) {
        let publisher = &lone.context().publisher;
        publisher.publish(publisher.applied(), records).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_notices_the_death_first_gets_the_next_coordinator() {
        let lone = LoneBroker::with_topics(&[]).await;
        let topic_id = uuid_bytes(topic_id_of(OFFSETS_TOPIC).0);
        let topic = proto::Topic {
            topic_id: topic_id.clone(),
            name: OFFSETS_TOPIC.to_owned(),
        };
        let shard = proto::Partition {
            topic_id: topic_id.clone(),
            replicas: vec![2, 1],
            isr: vec![2, 1],
            leader: 2,
            ..Default::default()
        };
        let election = PartitionChange {
            topic_id,
            leader: Some(1),
            leader_epoch: 1,
            partition_epoch: 1,
            ..Default::default()
        };
        publish(&lone, &[topic.into(), shard.into()]).await;
        let peers = &lone.context().shared.peers;
        peers.on_reached(PEER);
        let failover = async {
            sleep(MOMENT).await;
            peers.on_lost(PEER);
            sleep(MOMENT).await;
            publish(&lone, &[election.into()]).await;
        };
        assert_eq!(tokio::join!(find(&lone, "a"), failover).0, (1, 2 * MOMENT));
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_coordinator_without_a_successor_delays_only_its_own_groups() {
        let lone = LoneBroker::with_topics(&[OFFSETS_TOPIC]).await;
        assert_eq!(find(&lone, "a").await, (PEER.0, Duration::ZERO));
        lone.context().shared.peers.on_lost(PEER);
        assert_eq!(find(&lone, "c").await, (1, Duration::ZERO));
        let (coordinator, took) = find(&lone, "a").await;
        assert_eq!(coordinator, -1);
        assert!((MOMENT..Duration::from_secs(1)).contains(&took), "{took:?}");
    }
}
