//! Turns off the log of librdkafka's consumers, and lists the errors from which librdkafka recovers by itself.

use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

use super::unreachable_note::UnreachableNote;

/// A placeholder `group.id`, because librdkafka requires one even without a group. A consumer with this id never joins
/// the group or commits offsets.
pub const NO_GROUP: &str = "klamm-consume-without-group";

/// The value for `fetch.queue.backoff.ms`. By default, librdkafka stops fetching for a second whenever 100,000 records
/// wait in its queue. A consumer prints them in a fraction of that time, and would be idle for the rest.
pub const FULL_QUEUE_PAUSE_MS: &str = "10";

/// Whether ACLs deny access to the consumer's group. A consumer with [`NO_GROUP`] can get this error too, because
/// librdkafka looks up the placeholder group's coordinator. Such a consumer can still fetch records despite the error.
pub fn is_group_refused(error: &KafkaError) -> bool {
    error.rdkafka_error_code() == Some(RDKafkaErrorCode::GroupAuthorizationFailed)
}

/// A client context that disables librdkafka's log. librdkafka also returns the important errors to the caller.
#[derive(Debug, Default)]
pub struct Quiet {
    unreachable: UnreachableNote,
}

impl ClientContext for Quiet {
    fn log(&self, _level: RDKafkaLogLevel, _facility: &str, _message: &str) {}

    fn error(&self, error: KafkaError, reason: &str) {
        self.unreachable.on_error(&error, reason);
    }
}

impl ConsumerContext for Quiet {}

/// Whether librdkafka recovers from this error by itself.
pub fn is_passing(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(
            RDKafkaErrorCode::BrokerTransportFailure
                | RDKafkaErrorCode::AllBrokersDown
                | RDKafkaErrorCode::OperationTimedOut
                | RDKafkaErrorCode::Resolve
                | RDKafkaErrorCode::NotCoordinator
                | RDKafkaErrorCode::CoordinatorNotAvailable
                | RDKafkaErrorCode::CoordinatorLoadInProgress
                | RDKafkaErrorCode::LeaderNotAvailable
                | RDKafkaErrorCode::NotLeaderForPartition
        )
    )
}
