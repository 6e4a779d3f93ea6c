//! Fetch (1): reads records for consumers, and waits for `fetch.min.bytes`. Followers don't send Fetch, because Klamm
//! replicates over its own protocol.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use access::{Operation, Resource};
use auditing::Use;
use metadata::MetadataImage;
use partition::IsolationLevel;
use tokio::time::Instant;
use types::{ErrorCode, Offset, PartitionIndex, TopicId, TopicName};
use wire::FetchResponse;
use wire::messages::FetchRequest;

use super::fetch_reader::{Answers, Limits, Reader, Round};
use super::fetch_session::Outlook;
use super::fetch_session_cache::{FetchTarget, NO_SESSION, PartitionRequest, SessionRequest};
use super::list_offsets::known_epoch;
use super::{departure_notice, fetch_response};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, topic_name};
use crate::clients::{Charge, ClientConnection, QuotaKind};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, requests identify topics by id (KIP-516).
const TOPIC_IDS_SINCE: i16 = 13;
/// From this version on, there are fetch sessions (KIP-227).
const SESSIONS_SINCE: i16 = 7;
/// From this version on, the replica's id is a tagged field.
const REPLICA_STATE_SINCE: i16 = 15;
/// From this version on, consumers may read from followers (KIP-392).
const FOLLOWERS_SINCE: i16 = 11;

/// Upper limit for `max_wait_ms` of Fetch and ShareFetch.
pub(in crate::apis) const WAIT_MAX: Duration = Duration::from_secs(10 * 60);

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: FetchRequest = decode(&header, request.body)?;
    let without_records = |error, session_id, throttle_time_ms| {
        let response = FetchResponse {
            throttle_time_ms,
            error,
            session_id,
            topics: Vec::new(),
            node_endpoints: Vec::new(),
        };
        Ok(Some(response.encode(version, header.correlation_id)?))
    };
    let claims_replica = is_replica(&body, version);
    if claims_replica && access.check(Operation::ClusterAction, Resource::CLUSTER).is_ok() {
        return without_records(ErrorCode::InvalidRequest, NO_SESSION, 0);
    }
    let arrived = Instant::now();
    let client = request.client.quota_client(header.client_id.as_deref());
    let allowed = broker
        .quotas
        .most_at_once(&broker.shared.image.load(), QuotaKind::Fetch, client);
    // Limits the response to the bytes that the client's quota allows in one request. A larger response would exceed
    // the quota on every retry.
    let most = allowed.unwrap_or(usize::MAX);
    let limits = Limits::new(&body, most.min(broker.config.network.fetch_max_bytes as usize));
    let isolation = IsolationLevel::from_wire(body.isolation_level);
    let rack = body.rack_id.clone();
    let outlook = Outlook {
        connection: request.client.id,
        metadata: broker.shared.image.load().offset(),
        isolation,
    };
    let asked = session_request(body, version, &request.client, outlook);
    let mut context = match broker.apis.fetch_sessions.begin(asked, arrived) {
        Ok(context) => context,
        Err(error) => return without_records(error, NO_SESSION, 0),
    };
    let reader = Reader {
        broker: &broker,
        client: &request.client,
        access,
        limits,
        holds_entries: request.holds_entries,
        claims_replica,
        isolation,
        from_follower: version >= FOLLOWERS_SINCE,
        rack: (broker.config.replication.rack_aware_reads && version >= FOLLOWERS_SINCE && !rack.is_empty())
            .then_some((rack.as_str(), request.client.listener.as_str())),
    };
    let Round {
        mut answers,
        room,
        left_out,
        mut deferred,
        ..
    } = reader.read_or_wait(&mut context, arrived).await;
    let read: usize = answers.iter().map(|(_, answer)| answer.records_bytes()).sum();
    let image = broker.shared.image.load();
    let now = broker.shared.steady.now();
    let charge = broker.quotas.charge(&image, QuotaKind::Fetch, client, read, now);
    let throttle_time_ms = charge.as_ref().map_or(0, Charge::throttle_time_ms);
    note_throttle(&broker, &request.client, client.client_id, &answers, throttle_time_ms);
    if let Some(charge) = charge.filter(|charge| !charge.wait().is_zero()) {
        request.client.mute(charge.wait());
        if !charge.is_alone() {
            // The throttled client gets an empty response, so the bytes aren't charged. It fetches again after the
            // throttle time.
            broker.quotas.take_back(&charge);
            return without_records(ErrorCode::None, context.session_id(), throttle_time_ms);
        }
    }
    *request.client.response_room.lock() = Some(room);
    *request.client.left_out.lock() = left_out;
    count_by_topic(&broker, &request.client, &image, &answers);
    let notice = departure_notice::in_fetch(&broker, &request.client, &mut answers);
    let mut new_id = || session_id(&broker);
    let session_id = broker
        .apis
        .fetch_sessions
        .finish(context, &mut answers, &mut new_id, Instant::now());
    let bytes: usize = answers.iter().map(|(_, answer)| answer.records_bytes()).sum();
    broker.metrics.fetched_bytes.inc_by(bytes as u64);
    let places = answers.iter().filter_map(|(_, answer)| answer.deferred);
    let deferred = places.filter_map(|place| deferred.get_mut(place.number as usize)?.take());
    *request.client.deferred.lock() = deferred.collect();
    let mut response = fetch_response::response(
        &image,
        &request.client.listener,
        version,
        session_id,
        answers,
        notice.as_ref(),
    );
    response.throttle_time_ms = throttle_time_ms;
    Ok(Some(response.encode(version, header.correlation_id)?))
}

/// Updates the topics' counters, with one lookup for all adjacent partitions of a topic.
fn count_by_topic(broker: &BrokerContext, client: &ClientConnection, image: &MetadataImage, answers: &Answers) {
    for of_topic in answers.chunk_by(|(left, _), (right, _)| left.id == right.id && left.name == right.name) {
        let Ok(topic) = fetch_response::find_topic(image, &of_topic[0].0) else {
            continue;
        };
        let bytes = of_topic.iter().map(|(_, answer)| answer.records_bytes()).sum();
        if bytes > 0 {
            client.count_use(&broker.security.audit, Use::Read, topic.name.as_str(), bytes);
        }
        if let Some(traffic) = broker.shared.metrics.topics.get(topic.id) {
            broker.usage.on_fetch(client, topic.id, bytes);
            traffic.on_fetch(
                of_topic
                    .iter()
                    .map(|(_, answer)| (answer.error, answer.records_bytes())),
            );
        }
    }
}

/// Remembers the topics whose records a quota delays, for the diagnosis of lag.
fn note_throttle(broker: &BrokerContext, client: &ClientConnection, client_id: &str, answers: &Answers, delay_ms: i32) {
    let kind = if delay_ms > 0 {
        QuotaKind::Fetch
    } else if client.was_out_of_time.swap(false, Ordering::Relaxed) {
        QuotaKind::Request
    } else {
        return;
    };
    let (image, now) = (broker.shared.image.load(), broker.shared.steady.now());
    for (target, _) in answers.iter().filter(|(_, answer)| answer.records_bytes() > 0) {
        if let Ok(topic) = fetch_response::find_topic(&image, target) {
            let reader = (client_id, client.address, topic.id);
            broker.apis.throttled_readers.note(reader, kind, now, delay_ms);
        }
    }
}

/// Draws a random fetch session id, so that an id from before this broker's restart won't match another client's
/// session.
fn session_id(broker: &BrokerContext) -> i32 {
    let [a, b, c, d, ..] = *broker.new_uuid.new_uuid().as_bytes();
    i32::from_be_bytes([a, b, c, d])
}

fn is_replica(body: &FetchRequest, version: i16) -> bool {
    let replica = if version >= REPLICA_STATE_SINCE {
        body.replica_state.replica_id
    } else {
        body.replica_id
    };
    replica.0 >= 0
}

fn session_request(
    body: FetchRequest,
    version: i16,
    client: &ClientConnection,
    outlook: Outlook,
) -> SessionRequest<'_> {
    let by_ids = version >= TOPIC_IDS_SINCE;
    let target = |name: &TopicName, id: TopicId, partition: i32| FetchTarget {
        name: name.clone(),
        id,
        by_id: by_ids,
        partition: PartitionIndex(partition),
    };
    let blank = TopicName::new("");
    let naming = |name: &wire::messages::TopicName, id: types::Uuid| {
        if by_ids {
            (blank.clone(), TopicId(id))
        } else {
            (topic_name(name), TopicId::ZERO)
        }
    };
    let mut named = Vec::new();
    for topic in &body.topics {
        let (name, id) = naming(&topic.topic, topic.topic_id);
        named.extend(topic.partitions.iter().map(|asked| {
            let wanted = PartitionRequest {
                from: Offset(asked.fetch_offset),
                max_bytes: usize::try_from(asked.partition_max_bytes).unwrap_or(0),
                leader_epoch: known_epoch(asked.current_leader_epoch),
                last_fetched_epoch: known_epoch(asked.last_fetched_epoch),
            };
            (target(&name, id, asked.partition), wanted)
        }));
    }
    let mut forgotten = Vec::new();
    for topic in &body.forgotten_topics_data {
        let (name, id) = naming(&topic.topic, topic.topic_id);
        forgotten.extend(topic.partitions.iter().map(|partition| target(&name, id, *partition)));
    }
    let (id, epoch) = if version >= SESSIONS_SINCE {
        (body.session_id, body.session_epoch)
    } else {
        (NO_SESSION, -1)
    };
    SessionRequest {
        user: &client.principal.name,
        recent: &client.recent_session,
        outlook,
        id,
        epoch,
        by_ids,
        named,
        forgotten,
    }
}

#[cfg(test)]
#[path = "fetch_tests.rs"]
mod tests;
