//! The calls of `klamm erase`, in a tagged field of DescribeCluster. Keys arrive in clear text. Only tombstones store them.

use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::control::check_erasable;
use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::erase_call::Call;
use metadata::proto::{AuditKind, AuditRecord, KeyCount, Message};
use metadata::proto::{EraseCall, EraseReply, Erasure, ErasureDescription, ErasurePlace, ErasureState};
use metadata::record::uuid_bytes;
use metadata::{ERASED_KEYS_MAX, MetadataImage};
use partition::Acks;
use records::{Batch, BatchBuilder, BatchError, NewRecord, Record};
use replicas::{KafkaError, Partition};
use tokio::time::{Instant, timeout};
use types::{ErrorCode, LogPosition, Offset, PartitionIndex, TopicName};
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use super::kept_call::current_image;
use super::letter_search::ErasedTopic;
use super::record_scan::{Visitor, scan};
use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, mismatched};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// The limit of a call, which also bounds a batch of tombstones.
const CALL_BYTES_MAX: usize = 5 << 20;
/// A count answers after this time, and the client asks for the rest.
const COUNT_TIME: Duration = Duration::from_secs(1);
/// The longest wait for the commit of tombstones, or for a listing of the bucket.
const WAIT: Duration = Duration::from_secs(5);

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call).await;
    EraseCall::response(&reply_or_error!(EraseReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> Result<EraseReply, ApiError> {
    let decoded = (call.len() <= CALL_BYTES_MAX).then(|| EraseCall::decode(call).ok());
    let mut asked = decoded.flatten().unwrap_or_default();
    let call = asked.call.take().filter(|_| asked.keys.len() <= ERASED_KEYS_MAX);
    let call = call.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed or too large"))?;
    let (name, mut reply) = (asked.topic.as_str(), EraseReply::default());
    let operation = match call {
        Call::Describe(_) if name.is_empty() => None,
        Call::Describe(_) | Call::Check(_) if asked.keys.is_empty() => Some(Operation::Describe),
        _ => Some(Operation::Delete),
    };
    if let Some(operation) = operation {
        access
            .check(operation, Resource::topic(name))
            .map_err(|_| denied(ResourceType::Topic))?;
    }
    let image = match call {
        Call::CountFrom(_) | Call::Seal(_) => broker.shared.image.load_full(),
        _ => current_image(broker).await?,
    };
    if image.level() < Level::ERASED_KEYS {
        let message = "this command needs a finished upgrade: run `klamm cluster upgrade finish`";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    if !asked.keys.is_empty() {
        // So no tombstone is written for a request that the controller would refuse.
        check_erasable(&image, name, asked.keys.len()).map_err(|error| ApiError::new(error.code, error.message))?;
    }
    let erased = ErasedTopic {
        broker,
        access,
        image: &image,
        name,
    };
    let request = match call {
        Call::Describe(_) => {
            erased.add_follow_ups(reply.description.insert(describe(broker, access, &image, name).await));
            return Ok(reply);
        }
        Call::CountFrom(from) => {
            let partition = leader(broker, &asked)?;
            reply.count = Some(count(broker, &partition, &asked.keys, Offset(from)).await?);
            return Ok(reply);
        }
        Call::Seal(_) => {
            let partition = leader(broker, &asked)?;
            if !asked.keys.is_empty() {
                // Tombstones delete their keys even if the request is never stored.
                let text = format!("asked for the tombstones of an erasure in topic {name}");
                let change = AuditRecord::new(AuditKind::Change, "Erase", text).on(Resource::topic(name));
                broker.security.audit.count(|| change.by(&client.origin()));
            }
            reply.end = Some(seal(broker, &partition, asked.keys).await?.into());
            return Ok(reply);
        }
        Call::Check(_) => {
            reply.id = image.erasures().requests_for(name).next_back().map_or(0, |it| it.id);
            reply.places = broker.replicas.erasure_places(&broker.reader, &image, name).await;
            reply.places.extend(kept_objects(&image, name));
            reply.places.extend(erased.letter_places().await);
            return Ok(reply);
        }
        Call::Store(mut request) => {
            request.keeps_tombstones = is_compacted(broker, &image, name);
            request.digests = image.key_hasher().digests(&asked.keys);
            (request.topic, request.topic_id) = (asked.topic, asked.topic_id);
            Request::Erase(request)
        }
        Call::Change(mut change) => {
            change.topic = asked.topic;
            Request::ChangeErasures(change)
        }
    };
    match ask_controller(broker, client, request, DEFAULT_TIMEOUT_MS).await? {
        Response::Erase(response) | Response::ChangeErasures(response) => reply.id = response.id,
        _ => return Err(mismatched()),
    }
    Ok(reply)
}

fn is_compacted(broker: &BrokerContext, image: &MetadataImage, name: &str) -> bool {
    image.topic(name).is_some() && broker.replicas.settings(image, &TopicName::new(name)).compacted
}

fn leader(broker: &BrokerContext, asked: &EraseCall) -> Result<Arc<Partition>, ApiError> {
    let found = broker
        .replicas
        .partition_by_name(&asked.topic, PartitionIndex(asked.partition));
    let partition = found.map_err(|code| ApiError::new(code, "this broker doesn't have the partition"))?;
    if uuid_bytes(partition.id().topic_id.0) != asked.topic_id {
        let message = "the topic was deleted and created again meanwhile";
        return Err(ApiError::new(ErrorCode::UnknownTopicId, message));
    }
    Ok(partition)
}

fn failed(error: &(impl KafkaError + std::fmt::Display)) -> ApiError {
    ApiError::new(error.code(), error.to_string())
}

fn not_leader() -> ApiError {
    ApiError::new(ErrorCode::NotLeaderOrFollower, "this broker doesn't lead the partition")
}

fn unreadable(error: &BatchError) -> ApiError {
    ApiError::new(ErrorCode::InvalidRecord, error.to_string())
}

/// Finds the records of some keys.
struct Counter {
    /// The position of each key in the call.
    keys: HashMap<Bytes, u32>,
    skips_tombstones: bool,
    records: u64,
    found: BTreeSet<u32>,
}

impl Visitor for Counter {
    fn visit(&mut self, record: Record) -> ControlFlow<()> {
        let counts = record.value.is_some() || !self.skips_tombstones;
        if let Some(index) = record.key.and_then(|key| self.keys.get(&key)).filter(|_| counts) {
            self.records += 1;
            self.found.insert(*index);
        }
        ControlFlow::Continue(())
    }
}

async fn count(
    broker: &BrokerContext,
    partition: &Partition,
    keys: &[Bytes],
    from: Offset,
) -> Result<KeyCount, ApiError> {
    partition.leader_epoch().ok_or_else(not_leader)?;
    let counter = Counter {
        keys: keys.iter().cloned().zip(0..).collect(),
        skips_tombstones: partition.settings().compacted,
        records: 0,
        found: BTreeSet::new(),
    };
    let scan = scan(broker, partition, from, Instant::now() + COUNT_TIME, counter).await?;
    Ok(KeyCount {
        records: scan.visitor.records,
        found: scan.visitor.found.into_iter().collect(),
        next_offset: scan.next.0,
        end_offset: scan.end.0,
    })
}

/// The end is the offset of the tombstones. So they delete no record that the request doesn't cover.
async fn seal(broker: &BrokerContext, partition: &Arc<Partition>, keys: Vec<Bytes>) -> Result<LogPosition, ApiError> {
    let end = partition.erasure_end().ok_or_else(not_leader)?;
    if keys.is_empty() {
        return Ok(end);
    }
    if !partition.settings().compacted {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "the topic isn't compacted"));
    }
    let (timestamp, mut builder) = (broker.shared.clock.now(), BatchBuilder::new());
    for key in keys {
        builder.append(NewRecord {
            timestamp,
            key: Some(key),
            ..NewRecord::default()
        });
    }
    let batch = builder.finish().and_then(|bytes| Batch::parse(&bytes));
    let batch = batch.map_err(|error| unreadable(&error))?;
    let append = move |partition: &Partition| partition.append(batch, Acks::All, Some(end.epoch));
    let appended = broker.replicas.on_disk_of(partition, append).await;
    let appended = appended.ok_or_else(not_leader)?.map_err(|error| failed(&error))?;
    let offset = appended.base_offset;
    let committed = timeout(WAIT, appended.committed()).await;
    committed
        .unwrap_or(Err(ErrorCode::RequestTimedOut))
        .map_err(|code| ApiError::new(code, "the tombstones aren't committed"))?;
    Ok(LogPosition { offset, ..end })
}

/// No leader uploads a deleted topic again.
fn kept_objects(image: &MetadataImage, name: &str) -> Option<ErasurePlace> {
    let kept = image.kept_topics().filter(|kept| !kept.marks.is_empty());
    let deadlines = kept.filter(|kept| image.erasures().applies(name, kept.id()));
    Some(ErasurePlace {
        name: "backup of deleted topics".to_owned(),
        state: ErasureState::Expiring.into(),
        detail: "`klamm topic delete --purge` ends it earlier".to_owned(),
        until_ms: Some(deadlines.map(|kept| kept.deadline_ms).max()?),
    })
}

async fn describe(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    image: &MetadataImage,
    name: &str,
) -> ErasureDescription {
    let (erasures, topic) = (image.erasures(), image.topic(name));
    if name.is_empty() {
        let mut names = BTreeSet::from_iter(erasures.requests().map(|request| &request.topic));
        let count = names.len();
        names.retain(|name| access.may_see(Operation::Describe, Resource::topic(name)));
        return ErasureDescription {
            has_hidden_topics: names.len() < count,
            topics: names.into_iter().cloned().collect(),
            ..ErasureDescription::default()
        };
    }
    let kept = image.kept_topics().filter(|it| it.name == name && !it.is_undeleted);
    let without_digests = |request: &Erasure| Erasure {
        digests: Bytes::new(),
        ..request.clone()
    };
    let mut description = ErasureDescription {
        topic_id: topic.map(|topic| uuid_bytes(topic.id.0)).unwrap_or_default(),
        is_compacted: is_compacted(broker, image, name),
        is_mirrored: topic.is_some_and(|topic| image.is_mirrored(topic.id)),
        kept_topics: kept.count().try_into().unwrap_or(u32::MAX),
        requests: erasures.requests_for(name).map(without_digests).collect(),
        key_count: erasures.requests_for(name).map(|it| it.keys().len() as u64).sum(),
        brokers: image.brokers().map(|broker| broker.id.0).collect(),
        now_ms: broker.shared.clock.now().0,
        ..ErasureDescription::default()
    };
    if let Some(tier) = &broker.tier {
        description.bucket_ms = Some(tier.erased_within().as_millis().try_into().unwrap_or(i64::MAX));
        if description.requests.first().is_some_and(|first| first.settled_ms != 0) {
            match timeout(WAIT, tier.oldest_point()).await {
                Ok(Ok(oldest)) => description.oldest_point_ms = oldest.map(|time| time.0),
                Ok(Err(error)) => description.bucket_error = error.to_string(),
                Err(_) => "the bucket hasn't answered".clone_into(&mut description.bucket_error),
            }
        }
    }
    description
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ClusterLevel, EraseRequest, ErasureChange, ErasureScope};
    use replicas::testing::topic_id_of;
    use tokio::time::sleep;

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn ask(lone: &LoneBroker, call: &Call, keys: &[&'static str]) -> EraseReply {
        let call = EraseCall {
            topic: "a".to_owned(),
            topic_id: uuid_bytes(topic_id_of("a").0),
            partition: 0,
            keys: keys.iter().map(|key| Bytes::from(*key)).collect(),
            call: Some(call.clone()),
        };
        let response = lone.ask(1, &call.request()).await;
        EraseCall::reply_in(&response).unwrap().unwrap()
    }

    #[tokio::test]
    async fn only_the_status_needs_no_delete_on_the_topic() {
        let lone = LoneBroker::secured(&["a"]).await;
        lone.replay(ClusterLevel { level: 6 }.into()).await;
        let denied = i32::from(ErrorCode::TopicAuthorizationFailed.code());
        assert_eq!(ask(&lone, &Call::Check(true), &[]).await.error_code, denied);
        lone.allow(Operation::Write, Resource::topic("a")).await;
        assert_eq!(ask(&lone, &Call::Check(true), &[]).await.error_message, "");
        for call in [
            Call::Describe(true),
            Call::CountFrom(0),
            Call::Seal(true),
            Call::Store(EraseRequest::default()),
            Call::Change(ErasureChange::default()),
        ] {
            assert_eq!(ask(&lone, &call, &["ann"]).await.error_code, denied, "{call:?}");
        }
        lone.allow(Operation::Delete, Resource::topic("a")).await;
        let refusal = ask(&lone, &Call::Seal(true), &["ann"]).await;
        assert_eq!(refusal.error_message, "the topic isn't compacted");
        let end = ask(&lone, &Call::Seal(true), &[]).await.end.unwrap();
        let count = lone.context().shared.image.load().topic("a").unwrap().partitions.len();
        let request = EraseRequest {
            ends: vec![end; count],
            ..EraseRequest::default()
        };
        let stored = ask(&lone, &Call::Store(request), &["ann"]).await;
        assert_eq!((stored.error_message.as_str(), stored.id), ("", 1));
    }

    async fn states(lone: &LoneBroker, name: &str) -> Vec<ErasureState> {
        let places = ask(lone, &Call::Check(true), &[]).await.places;
        Vec::from_iter(places.iter().filter(|it| it.name == name).map(ErasurePlace::state))
    }

    /// The request has no scope, as on a broker that the topic's logs have left.
    async fn store(lone: &LoneBroker, id: u64) {
        let topic = "a".to_owned();
        lone.replay(ClusterLevel { level: 6 }.into()).await;
        lone.replay(
            Erasure {
                id,
                topic,
                ..Erasure::default()
            }
            .into(),
        )
        .await;
    }

    #[tokio::test]
    async fn the_list_of_topics_says_that_it_hides_one() {
        let lone = LoneBroker::secured(&["a"]).await;
        store(&lone, 1).await;
        let call = Some(Call::Describe(true));
        let request = EraseCall {
            call,
            ..EraseCall::default()
        }
        .request();
        for expected in [(0, true), (1, false)] {
            let reply = EraseCall::reply_in(&lone.ask(1, &request).await).unwrap().unwrap();
            let list = reply.description.unwrap();
            assert_eq!((list.topics.len(), list.has_hidden_topics), expected);
            lone.allow(Operation::Describe, Resource::topic("a")).await;
        }
    }

    #[tokio::test]
    async fn the_owner_of_a_dead_letter_topic_cannot_test_the_keys_of_its_source() {
        let lone = LoneBroker::secured(&["a", "dlq.b"]).await;
        lone.replay(ClusterLevel { level: 6 }.into()).await;
        for (id, topic) in [(1, "a"), (2, "dlq.b")] {
            let request = Erasure {
                id,
                topic: topic.to_owned(),
                digests: vec![7; 16].into(),
                ..Erasure::default()
            };
            lone.replay(request.into()).await;
        }
        for (operation, topic, named, is_hidden) in [
            (Operation::Describe, "a", 0, true),
            (Operation::Describe, "dlq.b", 1, false),
            (Operation::Delete, "dlq.b", 0, false),
            (Operation::Delete, "a", 1, false),
        ] {
            lone.allow(operation, Resource::topic(topic)).await;
            let found = ask(&lone, &Call::Describe(true), &[]).await.description.unwrap();
            let found = (found.letter_topics.len(), found.has_hidden_letters);
            assert_eq!(found, (named, is_hidden), "{operation:?} on {topic}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_request_waits_for_the_journal() {
        let lone = LoneBroker::secured(&["a"]).await;
        lone.allow(Operation::Describe, Resource::topic("a")).await;
        for id in 1..=2 {
            store(&lone, id).await;
            assert_eq!(states(&lone, "journal").await, [ErasureState::Pending]);
            sleep(Duration::from_secs(60)).await;
            assert_eq!(states(&lone, "journal").await, [ErasureState::Erased]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_status_names_a_rescued_topic_that_a_request_has_missed() {
        let lone = LoneBroker::secured(&["a", "b"]).await;
        lone.allow(Operation::Describe, Resource::topic("a")).await;
        store(&lone, 1).await;
        for (is_missed, expected) in [(true, &[ErasureState::Unchecked][..]), (false, &[])] {
            let scope = ErasureScope {
                erasure_id: 1,
                topic_id: uuid_bytes(topic_id_of("b").0),
                is_missed,
                ..ErasureScope::default()
            };
            lone.replay(scope.into()).await;
            assert_eq!(states(&lone, "rescued topics").await, expected);
        }
    }
}
