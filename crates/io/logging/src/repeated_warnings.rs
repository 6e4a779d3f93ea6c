//! Limits how often a node logs the same reason for a failure, such as that of a topic creation.
//!
//! Such work is retried several times a second, for any number of topics. Each reason is logged once per interval,
//! regardless of the number of requests and topics.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A reason that still applies is logged again after this time, so that the warning survives log file rotation.
const REPEATED_AFTER: Duration = Duration::from_secs(600);
/// Maximum number of remembered failure reasons. While the list is full of recent ones, new reasons aren't logged.
const REASONS_MAX: usize = 32;

/// The recently logged reasons, each with the time when it was logged, oldest first. `SECONDS` is the interval.
#[derive(Debug, Default)]
pub struct RepeatedWarnings<const SECONDS: u64 = { REPEATED_AFTER.as_secs() }>(Mutex<VecDeque<(Instant, String)>>);

impl<const SECONDS: u64> RepeatedWarnings<SECONDS> {
    /// Whether to log the reason now. If it returns true, the reason is also recorded as logged.
    pub fn is_due(&self, reason: &str, now: Instant) -> bool {
        let mut logged = self.0.lock();
        logged.retain(|(at, _)| now.duration_since(*at) < Duration::from_secs(SECONDS));
        if logged.len() >= REASONS_MAX || logged.iter().any(|(_, known)| known == reason) {
            return false;
        }
        logged.push_back((now, reason.to_owned()));
        true
    }
}

/// [`RepeatedWarnings`] for a single reason: it is logged the first time, and then once per `SECONDS`.
#[derive(Debug, Default)]
pub struct Reminder<const SECONDS: u64 = 300>(RepeatedWarnings<SECONDS>);

impl<const SECONDS: u64> Reminder<SECONDS> {
    /// Whether to log the failure now.
    pub fn is_due(&self) -> bool {
        self.0.is_due("", Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_logged_once_until_it_is_old() {
        let warnings: RepeatedWarnings = RepeatedWarnings::default();
        let now = Instant::now();
        assert!(warnings.is_due("one broker", now));
        assert!(!warnings.is_due("one broker", now + REPEATED_AFTER / 2));
        assert!(warnings.is_due("two brokers", now + REPEATED_AFTER / 2));
        assert!(warnings.is_due("one broker", now + REPEATED_AFTER));
        assert!(!warnings.is_due("two brokers", now + REPEATED_AFTER));
    }

    #[tokio::test(start_paused = true)]
    async fn a_reminder_is_due_at_first_and_then_after_its_own_interval() {
        let reminder = Reminder::<10>::default();
        let mut due = Vec::new();
        for second in 0..25 {
            due.extend(reminder.is_due().then_some(second));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(due, [0, 10, 20]);
    }

    #[test]
    fn any_number_of_reasons_gives_a_bounded_number_of_lines() {
        let warnings: RepeatedWarnings = RepeatedWarnings::default();
        let now = Instant::now();
        let lines = (0..1_000).filter(|reason| warnings.is_due(&reason.to_string(), now));
        assert_eq!(lines.count(), REASONS_MAX);
        assert!(warnings.is_due("later", now + REPEATED_AFTER));
    }
}
