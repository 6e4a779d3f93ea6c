//! Repeats requests with the backoffs of Kafka's Java client. Faster retries would inflate the brokers' CPU time.
//!
//! Retries go to the same broker. If a leader moves, the benchmark fails, because its results would be meaningless.

use std::time::{Duration, Instant};

use admin::error_advice::refusal;
use anyhow::Result;
use client::Client;
use types::ErrorCode;
use wire::messages::ApiKey;
use wire::protocol::Request;

/// The time limit for a connection, a response, or the retries of one request.
pub(super) const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
/// The default of `retry.backoff.ms`.
const BACKOFF: Duration = Duration::from_millis(100);
/// The backoff before AddPartitionsToTxn is retried while the coordinator is still writing the previous transaction's
/// markers.
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

/// Sends `request` until `error_code` finds no error in the response. `what` names the operation in errors.
pub(super) async fn call<R: Request + Sync>(
    client: &mut Client,
    what: &str,
    request: &R,
    version_max: i16,
    error_code: impl Fn(&R::Response) -> i16,
) -> Result<R::Response> {
    let began = Instant::now();
    loop {
        let response = client.call_up_to(request, version_max, GIVE_UP_AFTER).await?;
        let code = error_code(&response);
        let Some(error) = refusal(what, code, None) else {
            return Ok(response);
        };
        match backoff(R::KEY, ErrorCode::from_code(code)) {
            Some(backoff) if began.elapsed() < GIVE_UP_AFTER => tokio::time::sleep(backoff).await,
            _ => return Err(error),
        }
    }
}

/// The first of `codes` that is an error, or 0.
pub(super) fn first_error(mut codes: impl Iterator<Item = i16>) -> i16 {
    codes.find(|code| *code != 0).unwrap_or(0)
}

fn backoff(api_key: i16, error: ErrorCode) -> Option<Duration> {
    if api_key == ApiKey::AddPartitionsToTxn as i16 && error == ErrorCode::ConcurrentTransactions {
        return Some(ADD_PARTITIONS_BACKOFF);
    }
    matches!(
        error,
        ErrorCode::ConcurrentTransactions
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::OperationNotAttempted
            | ErrorCode::UnknownTopicOrPartition
    )
    .then_some(BACKOFF)
}
