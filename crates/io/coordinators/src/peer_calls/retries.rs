//! Repeats a call while its coordinator or leader moves.

use std::time::Duration;

use tokio::time::timeout;
use types::{Backoff, ErrorCode};

use super::{LeaderCalls, PeerCall};

/// The first and the longest pause between two attempts. New metadata ends a pause early. The pauses are short because
/// nothing signals that a new coordinator has loaded its log.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(50));

/// Repeats `attempt` until it returns `Some`.
///
/// # Errors
/// The attempt's error, or COORDINATOR_NOT_AVAILABLE after `limit`.
pub async fn retry<T, Attempt>(
    calls: &LeaderCalls<impl PeerCall>,
    limit: Duration,
    attempt: impl Fn() -> Attempt,
) -> Result<T, ErrorCode>
where
    Attempt: Future<Output = Option<Result<T, ErrorCode>>>,
{
    let attempts = async {
        let (mut backoff, mut images) = (BACKOFF, calls.image_changes());
        loop {
            if let Some(result) = attempt().await {
                return result;
            }
            let _ = timeout(backoff.next_pause(), images.changed()).await;
        }
    };
    let result = timeout(limit, attempts).await;
    result.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
}
