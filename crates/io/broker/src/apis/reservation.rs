//! Runs every handler within the node's memory for responses.
//!
//! - RESERVE-1: a request's elements take a hundred times their size once they are decoded and answered. That memory is reserved
//!   before the handler starts. A request for which it can never suffice is refused. Produce and the fetches keep it while they
//!   wait for others, so each has a pool of its own. A request takes its frame, its elements and its response in this order,
//!   and never waits for a pool of which it has a part.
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
use super::own_calls::weight;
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

/// The requests that keep a member in its group. They must not wait behind listings.
const OF_MEMBERS: [ApiKey; 5] = [
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::StreamsGroupHeartbeat,
];

/// The pool for the elements of a request that waits for others (RESERVE-1).
fn own_pool(budgets: &MemoryBudgets, key: ApiKey) -> Option<&Arc<MemoryPool>> {
    match key {
        ApiKey::Produce => Some(&budgets.produce_entries),
        ApiKey::Fetch | ApiKey::ShareFetch => Some(&budgets.fetch_entries),
        _ => None,
    }
}

/// The bytes to reserve for a request's elements (RESERVE-1).
pub(super) fn weigh(budgets: &MemoryBudgets, key: ApiKey, request: &ApiRequest) -> Result<usize, ApiFault> {
    let mut bytes = wire::decoded_bytes(request.header.api_key, request.header.api_version, &request.body);
    if key == ApiKey::DescribeCluster {
        bytes += weight::of_calls(request);
    }
    let most = match own_pool(budgets, key) {
        // Replicas shrink the pool, but a client must still be able to use all of them. It then takes the whole pool.
        Some(pool) if bytes > pool.size_bytes() => budgets.limit.whole().bytes_for(MemoryShare::Entries),
        Some(pool) => pool.size_bytes(),
        None => budgets.responses.listing_bytes_max(),
    };
    if bytes > most {
        return Err(ApiFault::TooLarge { bytes, most });
    }
    Ok(bytes)
}

/// Starts a handler. `weight` is the result of [`weigh`].
pub(super) fn start<Context: Send + Sync + 'static>(
    budgets: &MemoryBudgets,
    key: ApiKey,
    weight: usize,
    handler: Handler<Context>,
    context: Arc<Context>,
    mut request: ApiRequest,
) -> Handling {
    if LISTINGS.contains(&key) {
        let handle = move |request| handler(Arc::clone(&context), request);
        return Box::pin(list(Arc::clone(&budgets.responses), weight, request, handle));
    }
    if weight <= MemoryPool::FREE_BYTES {
        return handler(context, request);
    }
    let own_pool = own_pool(budgets, key);
    let goes_first = own_pool.is_some() || OF_MEMBERS.contains(&key);
    let mut reserved = own_pool.unwrap_or(&budgets.responses).reservation();
    request.holds_entries = true;
    Box::pin(async move {
        // No later request may overtake this one (CONN-7).
        let pending = request.client.pending_append.try_lock();
        if goes_first {
            reserved.grow(weight).await;
        } else {
            reserved.list(weight).await;
        }
        // Nothing may yield between these two lines, as `select!` would when the task has used up its budget.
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
