//! ShareFetch (78): applies a member's acknowledgements, and then acquires records for it.
//!
//! - SHARE-FETCH-1: records are acquired after the acknowledgements are stored. So their locks don't run while the
//!   response waits for a write, and members that have waited longer get their turn first.
//! - SHARE-FETCH-2: acquired records are always sent. A client that is over its quota is throttled before it acquires
//!   any. It is never throttled with the records, because it couldn't acknowledge them meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use auditing::Use;
use queues::{FetchLimits, OPENING_EPOCH, PartitionRecords, SessionTurn};
use share::{AckBatch, AcquireMode};
use tokio::time::{Instant, sleep_until};
use types::{ErrorCode, Offset, TopicIdPartition};
use wire::messages::share_fetch_response::{AcquiredRecords, NodeEndpoint, PartitionData, ShareFetchableTopicResponse};
use wire::messages::{ShareFetchRequest, ShareFetchResponse};
use wire::{ShareRecords, encode_share_fetch_response};

use super::member_request::{AckAnswer, Acknowledgements, MemberRequest, by_topic, partition_id};
use crate::apis::exchange::{Handled, decode, text, timeout};
use crate::apis::records::current_leader::NamedLeaders;
use crate::apis::records::fetch::WAIT_MAX;
use crate::clients::QuotaKind;
use crate::context::{ApiRequest, BrokerContext};

/// The longest wait of a request that keeps memory for its elements. The next one of its session is small, and waits in full.
const LARGE_WAIT_MAX: Duration = Duration::from_millis(500);

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let body: ShareFetchRequest = decode(header, request.body.clone())?;
    let mut records = ShareRecords::new();
    let response = answer(&broker, &request, &body, &mut records).await;
    let response = response.unwrap_or_else(|error| ShareFetchResponse::default().with_error_code(error.code()));
    let frame = encode_share_fetch_response(header.api_version, header.correlation_id, &response, &records)?;
    Ok(Some(frame))
}

/// Returns the response without its record batches, which are put into `records`.
async fn answer(
    broker: &BrokerContext,
    request: &ApiRequest,
    body: &ShareFetchRequest,
    records: &mut ShareRecords,
) -> Result<ShareFetchResponse, ErrorCode> {
    let ids = (body.group_id.as_ref(), body.member_id.as_ref());
    let member = MemberRequest::admit(broker, request, ids, body.share_session_epoch)?;
    let mut limits = limits(body, broker.config.network.fetch_max_bytes as usize)?;
    if request.holds_entries {
        limits.deadline = limits.deadline.min(Instant::now() + LARGE_WAIT_MAX);
    }
    let mut acknowledgements = acknowledgements(body);
    if body.share_session_epoch == OPENING_EPOCH && acknowledgements.has_any() {
        return Err(ErrorCode::InvalidRequest);
    }
    let forgotten = body.forgotten_topics_data.iter().flat_map(|topic| {
        let indexes = topic.partitions.iter();
        indexes.map(|index| partition_id(topic.topic_id, *index))
    });
    let turn = member.begin(acknowledgements.partitions(), forgotten.collect());
    if matches!(turn, Err(ErrorCode::ShareSessionLimitReached)) {
        // Clients try again at once.
        sleep_until(limits.deadline).await;
    }
    let turn = turn?;
    if !acknowledgements.has_any() {
        acknowledgements = Acknowledgements::default();
    }
    let acknowledged = member.acknowledge(&turn, &acknowledgements, body.is_renew_ack).await;
    let (fetched, throttle_time) = if limits.max_records > 0 && limits.max_bytes > 0 {
        fetch_within_quota(broker, request, &member, &turn, limits).await
    } else {
        (Vec::new(), Duration::ZERO)
    };
    Ok(response(&member, &turn.added, acknowledged, fetched, records)
        .with_throttle_time_ms(i32::try_from(throttle_time.as_millis()).unwrap_or(i32::MAX))
        .with_acquisition_lock_timeout_ms(broker.share_partitions.lock_timeout_ms(member.group)))
}

fn limits(body: &ShareFetchRequest, fetch_max_bytes: usize) -> Result<FetchLimits, ErrorCode> {
    let mode = match body.share_acquire_mode {
        0 => AcquireMode::BatchOptimized,
        1 => AcquireMode::RecordLimit,
        _ => return Err(ErrorCode::InvalidRequest),
    };
    // A renewal must not wait, and brings no records (KIP-1222).
    if body.is_renew_ack && [body.max_wait_ms, body.min_bytes, body.max_bytes, body.max_records] != [0; 4] {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(FetchLimits {
        mode,
        max_records: body.max_records.into(),
        batch_size: body.batch_size.into(),
        min_bytes: usize::try_from(body.min_bytes).unwrap_or(0),
        max_bytes: usize::try_from(body.max_bytes).unwrap_or(0).min(fetch_max_bytes),
        deadline: Instant::now() + timeout(body.max_wait_ms).min(WAIT_MAX),
    })
}

/// Returns the acquired records, or the client's throttle time (SHARE-FETCH-2).
async fn fetch_within_quota(
    broker: &BrokerContext,
    request: &ApiRequest,
    member: &MemberRequest<'_>,
    turn: &SessionTurn,
    mut limits: FetchLimits,
) -> (Vec<PartitionRecords>, Duration) {
    let (quotas, shared) = (&broker.quotas, &broker.shared);
    let client = request.client.quota_client(request.header.client_id.as_deref());
    let charge = |bytes| {
        quotas.charge(
            &shared.image.load(),
            QuotaKind::Fetch,
            client,
            bytes,
            shared.steady.now(),
        )
    };
    if let Some(wait) = charge(0).map(|debt| debt.wait()).filter(|wait| !wait.is_zero()) {
        request.client.mute(wait);
        return (Vec::new(), wait);
    }
    if let Some(most) = quotas.most_at_once(&shared.image.load(), QuotaKind::Fetch, client) {
        limits.max_bytes = limits.max_bytes.min(most.max(1));
    }
    limits.min_bytes = limits.min_bytes.min(limits.max_bytes);
    let may_read = |id| member.may_read(id);
    let mut room = shared.budgets.responses.reservation();
    let fetched = broker.share_partitions.fetch(turn, limits, &may_read, &mut room).await;
    *request.client.response_room.lock() = Some(room);
    let bytes: usize = fetched.iter().map(PartitionRecords::size_bytes).sum();
    charge(bytes);
    broker.metrics.fetched_bytes.inc_by(bytes as u64);
    for of_topic in fetched.chunk_by(|left, right| left.id.topic_id == right.id.topic_id) {
        let bytes = of_topic.iter().map(PartitionRecords::size_bytes).sum();
        broker.usage.on_fetch(&request.client, of_topic[0].id.topic_id, bytes);
        let (audit, id) = (&broker.security.audit, of_topic[0].id.topic_id);
        if bytes > 0
            && let Some(topic) = shared.image.load().topic_by_id(id)
        {
            request.client.count_use(audit, Use::Read, topic.name.as_str(), bytes);
        }
    }
    for answer in &fetched {
        if let Some(traffic) = shared.metrics.topics.get(answer.id.topic_id) {
            traffic.on_fetch(std::iter::once((answer.error, answer.size_bytes())));
        }
    }
    (fetched, Duration::ZERO)
}

/// Lists the partitions that are new in the session, or have acknowledgements, records or an error.
fn response(
    member: &MemberRequest<'_>,
    added: &[TopicIdPartition],
    acknowledged: Vec<AckAnswer>,
    fetched: Vec<PartitionRecords>,
    records: &mut ShareRecords,
) -> ShareFetchResponse {
    let mut partitions: BTreeMap<_, _> = added.iter().map(|id| (*id, PartitionData::default())).collect();
    let mut leaders = NamedLeaders::default();
    let mut name_leader = |partition: &mut PartitionData, id, error| {
        if let Some(leader) = member.current_leader(&mut leaders, id, error) {
            partition.current_leader.leader_id = leader.id;
            partition.current_leader.leader_epoch = leader.epoch;
        }
    };
    for AckAnswer { id, error, message } in acknowledged {
        let partition = partitions.entry(id).or_default();
        (partition.acknowledge_error_code, partition.acknowledge_error_message) = (error.code(), message);
        name_leader(partition, id, error);
    }
    for answer in fetched {
        let partition = partitions.entry(answer.id).or_default();
        let acquired = answer.acquired.iter().map(|range| {
            AcquiredRecords::default()
                .with_first_offset(range.offsets.start.0)
                .with_last_offset(range.offsets.end.0 - 1)
                .with_delivery_count(range.delivery_count)
        });
        partition.error_code = answer.error.code();
        partition.acquired_records = acquired.collect();
        records.insert(answer.id, answer.batches);
        name_leader(partition, answer.id, answer.error);
    }
    let partitions = partitions
        .into_iter()
        .map(|(id, partition)| (id, partition.with_partition_index(id.partition.0)));
    let topics = by_topic(partitions).into_iter().map(|(topic_id, partitions)| {
        ShareFetchableTopicResponse::default()
            .with_topic_id(topic_id)
            .with_partitions(partitions)
    });
    ShareFetchResponse::default()
        .with_responses(topics.collect())
        .with_node_endpoints(node_endpoints(leaders))
}

fn acknowledgements(body: &ShareFetchRequest) -> Acknowledgements<'_> {
    let mut acknowledgements = Acknowledgements::default();
    for topic in &body.topics {
        for partition in &topic.partitions {
            let batches = partition.acknowledgement_batches.iter().map(|batch| AckBatch {
                first: Offset(batch.first_offset),
                last: Offset(batch.last_offset),
                types: &batch.acknowledge_types,
            });
            acknowledgements.add(partition_id(topic.topic_id, partition.partition_index), batches);
        }
    }
    acknowledgements
}

fn node_endpoints(leaders: NamedLeaders) -> Vec<NodeEndpoint> {
    let endpoints = leaders.endpoints().map(|endpoint| {
        NodeEndpoint::default()
            .with_node_id(endpoint.node_id.0.into())
            .with_host(text(&endpoint.host))
            .with_port(endpoint.port)
            .with_rack(endpoint.rack.as_deref().map(text))
    });
    endpoints.collect()
}
