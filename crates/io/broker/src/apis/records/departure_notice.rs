//! Makes clients leave a departed broker (DEPART-1). Kafka's protocol has no message for that.
//!
//! DEPART-4: a notice never refuses a Produce request or closes a connection. Either would duplicate or reorder records
//! on healthy partitions, and an error stops all partitions of a Java producer until its request times out.

use types::{BrokerId, ErrorCode};
use wire::FetchPartition;

use super::fetch_session_cache::FetchTarget;
use super::produce_outcome::ProducedPartition;
use crate::clients::{ClientConnection, Notice};
use crate::context::BrokerContext;

/// If a notice is due, replaces one partition's result by NOT_LEADER_OR_FOLLOWER, so that the consumer requests Metadata.
/// Returns that partition. The response must not name its leader, or the consumer would skip the request.
pub(super) fn in_fetch(
    broker: &BrokerContext,
    client: &ClientConnection,
    answers: &mut [(FetchTarget, FetchPartition)],
) -> Option<FetchTarget> {
    if answers.is_empty() || broker.departures.take_due(client, Notice::Fetch).is_empty() {
        return None;
    }
    let readable = answers.iter_mut().filter(|(_, answer)| answer.error == ErrorCode::None);
    let (target, answer) = readable.min_by_key(|(_, answer)| answer.records_bytes())?;
    *answer = FetchPartition::of_error(target.partition, ErrorCode::NotLeaderOrFollower);
    Some(target.clone())
}

/// The departed brokers for which a Produce response gives this broker's address (`klamm.dead.broker.redirect`).
/// librdkafka then closes its connection to the old address, requests Metadata and sends its batches again.
///
/// The response must have no error, because other clients would then use the address too.
pub(super) fn in_produce<'a>(
    broker: &BrokerContext,
    client: &ClientConnection,
    mut parts: impl Iterator<Item = &'a ProducedPartition>,
) -> Vec<BrokerId> {
    if broker.config.network.redirects_dead_brokers && parts.all(|part| part.outcome.is_ok()) {
        broker.departures.take_due(client, Notice::Produce)
    } else {
        Vec::new()
    }
}

#[cfg(test)]
#[path = "departure_notice_tests.rs"]
mod tests;
