//! Allocates ids for idempotent producers. The controller hands them to this broker process in blocks.
//!
//! PID-6: a producer receives its id at most [`BLOCK_AGE`] after the controller allocated it. Partitions rely on this
//! limit when an unknown producer writes. If its id is recent, its state can't have expired yet, so its first batch
//! must have sequence 0 (PID-5 in `producer_state`). While no controller answers, older ids serve. Their producers are
//! then treated like those that have run for a while.
//! PID-7: an id is never allocated twice in a cluster. If the controller's reply is lost, the block stays unused.

use std::ops::Range;
use std::time::Duration;

use metadata::proto::AllocateProducerIdsRequest;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use replicas::KafkaError;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use types::{ErrorCode, ProducerId};

use crate::apis::controller_call::error_code;
use crate::context::BrokerContext;

/// Maximum wait for the controller to allocate a new block of ids. After a timeout the client retries, and a new
/// controller may be active by then.
const BLOCK_WAIT: Duration = Duration::from_secs(5);

/// The same wait while the old block has ids left.
const RENEWAL_WAIT: Duration = Duration::from_secs(2);

/// Maximum age of a block. After this time, a new block replaces its remaining ids.
const BLOCK_AGE: Duration = Duration::from_secs(10);

/// The current block of producer ids, and when it was requested. The lock is async, so that other requests can wait
/// while one fetches a new block.
#[derive(Debug, Default)]
pub(crate) struct ProducerIdAllocator {
    block: Mutex<Option<(Range<i64>, Instant)>>,
}

impl ProducerIdAllocator {
    pub(crate) async fn next(&self, broker: &BrokerContext) -> Result<ProducerId, ErrorCode> {
        // A block from before the ids have moved has the ids of other clusters (MIR-6).
        if broker.shared.image.load().next_producer_id().is_random() {
            self.block
                .lock()
                .await
                .take_if(|(ids, _)| !ProducerId(ids.start).is_random());
        }
        self.next_of(|| next_block(broker)).await
    }

    /// As [`Self::next`], but calls `next_block` to get a new block of ids.
    async fn next_of<F>(&self, next_block: impl FnOnce() -> F) -> Result<ProducerId, ErrorCode>
    where
        F: Future<Output = Result<Range<i64>, ErrorCode>>,
    {
        let mut block = self.block.lock().await;
        if let Some((ids, came)) = &mut *block
            && came.elapsed() < BLOCK_AGE
            && let Some(id) = ids.next()
        {
            return Ok(ProducerId(id));
        }
        let asked = Instant::now();
        let ids = match block.clone().filter(|(left, _)| !left.is_empty()) {
            Some((left, _)) => timeout(RENEWAL_WAIT, next_block())
                .await
                .ok()
                .and_then(Result::ok)
                .unwrap_or(left),
            None => next_block().await?,
        };
        let (ids, _) = block.insert((ids, asked));
        ids.next().map(ProducerId).ok_or(ErrorCode::UnknownServerError)
    }
}

async fn next_block(broker: &BrokerContext) -> Result<Range<i64>, ErrorCode> {
    let request = AllocateProducerIdsRequest {
        broker_id: broker.shared.local.0,
        broker_epoch: broker.shared.broker_epoch().0,
    };
    let answer = broker
        .controllers
        .request(Request::AllocateProducerIds(request), BLOCK_WAIT)
        .await;
    let answer = answer.map_err(|error| error.code())?;
    match answer.response {
        Some(Response::AllocateProducerIds(block)) => {
            let first = block.first_producer_id;
            Ok(first..first.saturating_add(i64::from(block.count)))
        }
        _ => {
            tracing::warn!(error = answer.error_message, "failed to allocate producer ids");
            Err(error_code(answer.error_code))
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    /// Allocates an id. If a new block is needed, the fake controller returns 1,000 ids that start at `first`. Its
    /// reply takes the time `controller`.
    async fn next(ids: &ProducerIdAllocator, first: i64, controller: Duration) -> i64 {
        let block = || async move {
            sleep(controller).await;
            Ok(first..first + 1_000)
        };
        ids.next_of(block).await.unwrap().0
    }

    #[tokio::test(start_paused = true)]
    async fn an_id_is_no_older_than_its_producer_by_more_than_a_blocks_age() {
        let ids = ProducerIdAllocator::default();
        assert_eq!(next(&ids, 0, Duration::ZERO).await, 0);
        advance(BLOCK_AGE / 2).await;
        assert_eq!(next(&ids, 1_000, Duration::ZERO).await, 1);
        advance(BLOCK_AGE / 2).await;
        assert_eq!(next(&ids, 2_000, RENEWAL_WAIT / 2).await, 2_000);
        // A block's age is measured from the request, not from the reply. The controller may have allocated the block
        // long before its reply arrived.
        advance(BLOCK_AGE - RENEWAL_WAIT / 2).await;
        assert_eq!(next(&ids, 3_000, Duration::ZERO).await, 3_000);
    }

    #[tokio::test(start_paused = true)]
    async fn old_ids_serve_while_no_controller_answers() {
        let ids = ProducerIdAllocator::default();
        assert_eq!(next(&ids, 0, Duration::ZERO).await, 0);
        advance(BLOCK_AGE).await;
        assert_eq!(next(&ids, 1_000, BLOCK_WAIT).await, 1);
        advance(BLOCK_AGE).await;
        let refused = || async { Err(ErrorCode::RequestTimedOut) };
        assert_eq!(ids.next_of(refused).await, Ok(ProducerId(2)));
        advance(BLOCK_AGE).await;
        assert_eq!(next(&ids, 2_000, Duration::ZERO).await, 2_000);
    }
}
