//! Fetch (1): reads records for consumers, and waits for `fetch.min.bytes`. Followers don't send Fetch, because Klamm
//! replicates over its own protocol.
//!
//! FETCH-API-1: a waiting fetch doesn't poll. It wakes when one of its partitions changes or its deadline passes. It
//! registers for changes before it reads, so that it can't miss an append.
//! FETCH-API-2: the first partition with records returns at least one batch, even above the limits. Otherwise a
//! consumer could never pass a large batch.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use access::{Operation, Resource};
use metadata::MetadataImage;
use partition::IsolationLevel;
use replicas::{KafkaError, LogReadError, Partition, ReadRequest, ReadResult, ReadWaiter, awaits_download};
use tokio::time::{Instant, timeout_at};
use types::{ErrorCode, Offset, PartitionIndex, TopicId, TopicName};
use wire::messages::FetchRequest;
use wire::{FetchPartition, FetchResponse};

use super::fetch_session_cache::{FetchTarget, NO_SESSION, PartitionRequest, SessionRequest};
use super::list_offsets::known_epoch;
use super::{departure_notice, fetch_response};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, timeout, topic_name};
use crate::clients::{Charge, ClientConnection, Notice, QuotaKind};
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
    let context = match broker
        .apis
        .fetch_sessions
        .begin(session_request(body, version, &request.client.principal.name), arrived)
    {
        Ok(context) => context,
        Err(error) => return without_records(error, NO_SESSION, 0),
    };
    let reader = Reader {
        broker: &broker,
        client: &request.client,
        access,
        limits,
        claims_replica,
        isolation,
        from_follower: version >= FOLLOWERS_SINCE,
        rack: (broker.config.replication.rack_aware_reads && version >= FOLLOWERS_SINCE && !rack.is_empty())
            .then_some((rack.as_str(), request.client.listener.as_str())),
    };
    let mut answers = reader.read_or_wait(&context.partitions, arrived).await;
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
    count_by_topic(&broker, &image, &answers);
    let notice = departure_notice::in_fetch(&broker, &request.client, &mut answers);
    let mut new_id = || session_id(&broker);
    let session_id = broker
        .apis
        .fetch_sessions
        .finish(context, &mut answers, &mut new_id, Instant::now());
    let bytes: usize = answers.iter().map(|(_, answer)| answer.records_bytes()).sum();
    broker.metrics.fetched_bytes.inc_by(bytes as u64);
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
fn count_by_topic(broker: &BrokerContext, image: &MetadataImage, answers: &Answers) {
    for of_topic in answers.chunk_by(|(left, _), (right, _)| left.id == right.id && left.name == right.name) {
        if let Ok(topic) = fetch_response::find_topic(image, &of_topic[0].0)
            && let Some(traffic) = broker.shared.metrics.topics.get(topic.id)
        {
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

/// A Fetch response's minimum size, maximum size and maximum wait.
#[derive(Debug, Clone, Copy)]
struct Limits {
    min_bytes: usize,
    max_bytes: usize,
    max_wait: Duration,
}

impl Limits {
    fn new(body: &FetchRequest, fetch_max_bytes: usize) -> Self {
        let max_bytes = usize::try_from(body.max_bytes).unwrap_or(0).min(fetch_max_bytes);
        let min_bytes = usize::try_from(body.min_bytes).unwrap_or(0).min(max_bytes);
        Self {
            min_bytes,
            max_bytes,
            max_wait: timeout(body.max_wait_ms).min(WAIT_MAX),
        }
    }
}

fn session_request(body: FetchRequest, version: i16, user: &str) -> SessionRequest<'_> {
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
        user,
        id,
        epoch,
        by_ids,
        named,
        forgotten,
    }
}

type Answers = Vec<(FetchTarget, FetchPartition)>;

/// One look at all partitions of a fetch.
#[derive(Default)]
struct Round {
    answers: Answers,
    bytes: usize,
    /// Whether records come from the bucket. As in Kafka, they don't wait for `min_bytes`.
    has_remote_records: bool,
    /// Whether records are on their way from the bucket.
    is_downloading: bool,
    /// The partitions for which the bucket has failed. They end no wait, or clients would spin during an outage.
    bucket_failures: usize,
}

impl Round {
    fn awaits_bucket(&self) -> bool {
        self.is_downloading && self.bytes == 0
    }
}

/// Reads the records of the partitions in one Fetch request.
struct Reader<'a> {
    broker: &'a BrokerContext,
    client: &'a ClientConnection,
    access: RequestAccess<'a>,
    limits: Limits,
    /// Whether the client sent a replica id but lacks the CLUSTER_ACTION permission. If so, every partition is refused,
    /// as in Kafka.
    claims_replica: bool,
    isolation: IsolationLevel,
    from_follower: bool,
    /// The client's rack and listener. Set only if the response may return a preferred read replica (KIP-392).
    rack: Option<(&'a str, &'a str)>,
}

impl Reader<'_> {
    async fn read_or_wait(&self, partitions: &[(FetchTarget, PartitionRequest)], arrived: Instant) -> Answers {
        let round = self.read(partitions).await;
        if self.is_enough(&round) || Instant::now() >= arrived + self.max_wait(&round) {
            return round.answers;
        }
        drop(round);
        let lease = &self.broker.shared.lease;
        loop {
            // Each iteration registers a new waiter with all partitions. A change in any partition wakes the waiter.
            // The partitions remove old waiters later.
            let waiter = ReadWaiter::default();
            let mut follows = false;
            for (target, _) in partitions {
                if let Ok(partition) = self.find(target) {
                    partition.wake_on_change(&waiter);
                    follows |= partition.leader_epoch().is_none();
                }
            }
            let round = self.read(partitions).await;
            if self.is_enough(&round) {
                return round.answers;
            }
            let reads_again = async {
                tokio::select! {
                    () = waiter.woken() => true,
                    // The `SessionLease` expires when the controller may have fenced this broker. The broker then stops
                    // serving follower reads, and the client returns to the leader.
                    () = lease.over(), if follows => true,
                    () = self.broker.departures.due(self.client, Notice::Fetch) => false,
                }
            };
            if timeout_at(arrived + self.max_wait(&round), reads_again).await != Ok(true) {
                return round.answers;
            }
        }
    }

    fn max_wait(&self, round: &Round) -> Duration {
        if round.awaits_bucket() {
            self.broker.reader.fetch_wait().min(WAIT_MAX)
        } else {
            self.limits.max_wait
        }
    }

    /// Whether to respond without waiting further. As in Kafka, returns true if `min_bytes` is reached or no partition
    /// was requested. An error, a diverging epoch or a preferred read replica also ends the wait.
    fn is_enough(&self, round: &Round) -> bool {
        let urgent = |answer: &FetchPartition| {
            answer.error != ErrorCode::None
                || answer.diverging_epoch.is_some()
                || answer.preferred_read_replica.is_some()
        };
        round.answers.is_empty()
            || round.has_remote_records
            || (round.bytes >= self.limits.min_bytes && !round.awaits_bucket())
            || round.answers.iter().filter(|(_, answer)| urgent(answer)).count() > round.bucket_failures
    }

    async fn read(&self, partitions: &[(FetchTarget, PartitionRequest)]) -> Round {
        let mut round = Round::default();
        round.answers.reserve_exact(partitions.len());
        for (target, wanted) in partitions {
            let request = ReadRequest {
                from: wanted.from,
                max_bytes: wanted.max_bytes.min(self.limits.max_bytes.saturating_sub(round.bytes)),
                min_one: round.bytes == 0,
                leader_epoch: wanted.leader_epoch,
                last_fetched_epoch: wanted.last_fetched_epoch,
                from_follower: self.from_follower,
                isolation: self.isolation,
            };
            let answer = match self.find(target) {
                Ok(partition) => self.read_one(&partition, &request, &mut round).await,
                Err(error) => FetchPartition {
                    aborted_transactions: Some(Vec::new()),
                    ..FetchPartition::of_error(target.partition, error)
                },
            };
            round.bytes += answer.records_bytes();
            round.answers.push((target.clone(), answer));
        }
        round
    }

    async fn read_one(&self, partition: &Partition, request: &ReadRequest, round: &mut Round) -> FetchPartition {
        let index = partition.id().partition;
        let nearer = self
            .rack
            .and_then(|(rack, listener)| partition.preferred_replica(rack, listener, request));
        if let Some((replica, read)) = nearer {
            return FetchPartition {
                preferred_read_replica: Some(replica),
                aborted_transactions: None,
                ..self.answer(index, read)
            };
        }
        match self.broker.reader.read(partition, request).await {
            Ok(read) => {
                round.is_downloading |= awaits_download(&read);
                round.has_remote_records |= read.remote.is_some() && !read.records.is_empty();
                self.answer(index, read)
            }
            Err(error) => {
                round.bucket_failures += usize::from(matches!(
                    error,
                    LogReadError::Bucket(_) | LogReadError::Local(replicas::ReadError::Gap(_))
                ));
                FetchPartition::of_error(index, error.code())
            }
        }
    }

    fn answer(&self, index: PartitionIndex, read: ReadResult) -> FetchPartition {
        let mut answer = FetchPartition::of_error(index, ErrorCode::None);
        answer.high_watermark = read.high_watermark;
        answer.last_stable_offset = read.last_stable_offset;
        answer.log_start_offset = read.log_start_offset;
        let aborted = read.aborted.iter().map(|aborted| wire::FetchAbortedTransaction {
            producer_id: aborted.producer_id,
            first_offset: aborted.first_offset,
        });
        answer.aborted_transactions = (self.isolation == IsolationLevel::ReadCommitted).then(|| aborted.collect());
        answer.diverging_epoch = read.diverging;
        answer.records = read.records;
        answer
    }

    fn find(&self, target: &FetchTarget) -> Result<Arc<Partition>, ErrorCode> {
        if self.claims_replica {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        let image = self.broker.shared.image.load();
        let topic = fetch_response::find_topic(&image, target);
        let name = topic.map_or(&target.name, |topic| &topic.name);
        // An unknown topic id has no name to check a permission on.
        if topic.is_ok() || !target.by_id {
            self.access.check(Operation::Read, Resource::topic(name.as_str()))?;
        }
        let id = fetch_response::find_partition(topic?, target)?;
        let replicas = &self.broker.replicas;
        replicas.partition(id).ok_or_else(|| replicas.refusal(id))
    }
}

#[cfg(test)]
#[path = "fetch_tests.rs"]
mod tests;
