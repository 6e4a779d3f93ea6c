//! Repeats requests while a coordinator loads, moves or is unreachable.

use anyhow::{Error, Result};
pub(crate) use client::BACKOFF;
use client::{COORDINATOR_CHANGES, ClientError};
use tokio::time::{Instant, sleep};
use types::ErrorCode;

use crate::brokers::Brokers;
use crate::error_advice::{Refusal, refusal};
use crate::explain::io_kind;

/// The time in which a request is repeated. A task that must be `Send` loops over this instead of calling
/// [`retrying`], because the compiler can't prove that of an async closure that borrows.
#[derive(Debug, Clone, Copy)]
pub struct Retry {
    deadline: Instant,
}

impl Retry {
    /// Starts the command's timeout.
    pub fn new(brokers: &Brokers) -> Self {
        Self {
            deadline: Instant::now() + brokers.timeout(),
        }
    }

    /// Whether the error is retriable, and there is time for another attempt.
    pub fn allows(&self, error: &Error) -> bool {
        is_retriable(error) && Instant::now() + BACKOFF < self.deadline
    }

    /// Waits before the next attempt, and updates the list of brokers.
    pub async fn pause(&self, brokers: &mut Brokers) {
        sleep(BACKOFF).await;
        if let Err(error) = brokers.refresh(Some(&[])).await {
            tracing::debug!(%error, "retrying with the previous list of brokers");
        }
    }
}

/// Repeats `attempt` after retriable errors. When the command's timeout has passed, it returns the last error.
pub async fn retrying<T>(brokers: &mut Brokers, mut attempt: impl AsyncFnMut(&mut Brokers) -> Result<T>) -> Result<T> {
    let retry = Retry::new(brokers);
    loop {
        match attempt(brokers).await {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => return result,
        }
    }
}

/// Returns an error only if `code` is retriable. The caller must handle all other error codes.
pub fn ensure_coordinator_ready(what: &str, code: i16) -> Result<()> {
    refusal(what, code, None).filter(is_retriable).map_or(Ok(()), Err)
}

fn is_retriable(error: &Error) -> bool {
    if let Some(refusal) = error.downcast_ref::<Refusal>() {
        return COORDINATOR_CHANGES.contains(&ErrorCode::from_code(refusal.code()));
    }
    io_kind(error).is_some()
        || matches!(
            error.downcast_ref(),
            Some(ClientError::Closed { .. } | ClientError::Read { .. })
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loading_moved_or_dead_coordinator_is_retried() {
        for (error, expected) in [
            (ErrorCode::CoordinatorLoadInProgress, true),
            (ErrorCode::CoordinatorNotAvailable, true),
            (ErrorCode::NotCoordinator, true),
            (ErrorCode::NonEmptyGroup, false),
            (ErrorCode::GroupIdNotFound, false),
        ] {
            assert_eq!(
                ensure_coordinator_ready("deleting", error.code()).is_err(),
                expected,
                "{error:?}"
            );
        }
        let (address, source) = ("broker:9092".to_owned(), std::io::ErrorKind::ConnectionRefused.into());
        assert!(is_retriable(
            &ClientError::Closed {
                address: address.clone()
            }
            .into()
        ));
        assert!(is_retriable(&ClientError::Connect { address, source }.into()));
    }
}
