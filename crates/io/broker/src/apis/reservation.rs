//! Runs every handler within the node's memory for responses.
//!
//! - RESERVE-1: a request's elements take a hundred times their size once they are decoded and answered. That memory is reserved
//!   before the handler starts. A request for which it can never suffice is refused.
//! - RESERVE-2: the response of a listing has a reservation before it waits for its client. If there is no room, the response
//!   is discarded, and the request waits for its size and is handled again. So waiting takes no memory, and a small
//!   response never waits for its turn behind large ones. Handlers count large parts as they build them ([`ResponseRoom`]).
//!
//! Other requests change something, and can't be repeated. The connection counts their responses.

use std::sync::Arc;

use config::MemoryShare;
use replicas::{MemoryBudgets, MemoryPool, ResponseRoom};
use wire::messages::ApiKey;

use super::exchange::{ApiFault, Handled, Handling};
use super::table::{Handler, api_name};
use crate::context::ApiRequest;

/// The requests that can be handled twice, and whose responses may be large.
pub(super) const LISTINGS: [ApiKey; 22] = [
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetFetch,
    ApiKey::DescribeGroups,
    ApiKey::ListGroups,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::DescribeAcls,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeDelegationToken,
    ApiKey::ListPartitionReassignments,
    ApiKey::DescribeClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::DescribeProducers,
    ApiKey::DescribeTransactions,
    ApiKey::ListTransactions,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ListConfigResources,
    ApiKey::DescribeTopicPartitions,
    ApiKey::ShareGroupDescribe,
    ApiKey::StreamsGroupDescribe,
    ApiKey::DescribeShareGroupOffsets,
];

/// The requests whose elements are only limited. They wait for other clients, or must never wait themselves.
const UNRESERVED: [ApiKey; 8] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ShareFetch,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::StreamsGroupHeartbeat,
];

/// The bytes to reserve for a request's elements (RESERVE-1).
pub(super) fn weigh(budgets: &MemoryBudgets, key: ApiKey, request: &ApiRequest) -> Result<usize, ApiFault> {
    let pool = &budgets.responses;
    let (most, length, is_reserved) = (pool.listing_bytes_max(), request.body.len(), !UNRESERVED.contains(&key));
    // The heaviest body has a long name, and an element for every further four bytes. A short one needs no second look.
    if !is_reserved && length.saturating_mul(length) / 8 <= most {
        return Ok(0);
    }
    let bytes = wire::decoded_bytes(request.header.api_key, request.header.api_version, &request.body);
    // Replicas shrink the pool, but a client must still be able to fetch from all of them.
    if bytes > most && (is_reserved || bytes > budgets.limit.whole().bytes_for(MemoryShare::Responses) / 2) {
        return Err(ApiFault::TooLarge { bytes, most });
    }
    Ok(if is_reserved { bytes } else { 0 })
}

/// Starts a handler. `weight` is the result of [`weigh`].
pub(super) fn start<Context: Send + Sync + 'static>(
    pool: &Arc<MemoryPool>,
    key: ApiKey,
    weight: usize,
    handler: Handler<Context>,
    context: Arc<Context>,
    request: ApiRequest,
) -> Handling {
    if LISTINGS.contains(&key) {
        let handle = move |request| handler(Arc::clone(&context), request);
        return Box::pin(list(Arc::clone(pool), weight, request, handle));
    }
    if weight <= MemoryPool::FREE_BYTES {
        return handler(context, request);
    }
    let mut reserved = pool.reservation();
    Box::pin(async move {
        // No later request may overtake this one (CONN-7).
        let pending = request.client.pending_append.try_lock();
        reserved.list(weight).await;
        drop(pending);
        handler(context, request).await
    })
}

/// See RESERVE-2.
async fn list(
    pool: Arc<MemoryPool>,
    weight: usize,
    request: ApiRequest,
    handle: impl Fn(ApiRequest) -> Handling,
) -> Handled {
    let mut wanted = weight;
    loop {
        let mut reserved = pool.reservation();
        reserved.list(wanted).await;
        let room = ResponseRoom::new(reserved, weight);
        let response = handle(ApiRequest {
            room: room.clone(),
            ..request.clone()
        })
        .await?;
        let (bytes, most) = (
            response.as_ref().map_or(0, |frame| frame.len()),
            pool.listing_bytes_max(),
        );
        if bytes > most {
            return Err(ApiFault::TooLarge { bytes, most });
        }
        match room.finish(bytes) {
            Ok(reserved) => *request.client.response_room.lock() = Some(reserved),
            Err(needed) => {
                // The response may have grown by the next attempt.
                wanted = (needed + needed / 16).min(most);
                continue;
            }
        }
        if room.has_refused() {
            tracing::info!(api = api_name(request.header.api_key), client_address = %request.client.address, limit_bytes = most,
                "refusing a part of a request whose response can never fit: raise klamm.memory.limit.bytes");
        }
        return Ok(response);
    }
}
