//! Closes a consumer, and checks that the cluster answers its last commit and its request to leave the group (LIVE-1).
//!
//! * `close`: replaces the `Drop` of the `rdkafka` crate, which can hang forever.
//! * `close_log`: finds the unanswered requests in librdkafka's log. Its API doesn't report them.

mod close;
mod close_log;
#[cfg(test)]
pub(crate) mod tests;

pub(super) use close::{CloseWatch, close, close_and_check, watched};
