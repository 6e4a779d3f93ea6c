//! Tells the user, once, that librdkafka can't reach any broker.

use std::sync::atomic::{AtomicBool, Ordering};

use rdkafka::error::{KafkaError, RDKafkaErrorCode};

use crate::output::note;

/// Prints "no broker is reachable" once, however often librdkafka retries.
#[derive(Debug, Default)]
pub struct UnreachableNote {
    is_given: AtomicBool,
}

impl UnreachableNote {
    /// Prints a note the first time that librdkafka reports all brokers as down. Other errors are ignored.
    pub fn on_error(&self, error: &KafkaError, reason: &str) {
        let is_down = error.rdkafka_error_code() == Some(RDKafkaErrorCode::AllBrokersDown);
        if is_down && !self.is_given.swap(true, Ordering::Relaxed) {
            note(&format!("no broker is reachable, still trying: {reason}"));
        }
    }
}
