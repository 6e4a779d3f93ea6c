//! A group consumer that calls a callback on each rebalance.

use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Context as _, Result};
use rdkafka::client::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext, Rebalance};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::BorrowedMessage;
use terminal::clients::{UnreachableNote, is_group_refused, is_passing};
use terminal::relay::CreateClient as _;

use crate::console::consumer::is_missing;

/// The timeout of one poll for records. Deadlines and signals are checked between polls.
pub(super) const POLL: Duration = Duration::from_millis(100);

/// Called before a rebalance changes the assignment.
type OnRebalance = dyn Fn(&BaseConsumer<Listener>, &Rebalance<'_>) + Send + Sync;

pub(super) struct Listener {
    on_rebalance: Box<OnRebalance>,
    unreachable: UnreachableNote,
}

impl ClientContext for Listener {
    fn error(&self, error: KafkaError, reason: &str) {
        self.unreachable.on_error(&error, reason);
    }
}

impl ConsumerContext for Listener {
    fn pre_rebalance(&self, consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        (self.on_rebalance)(consumer, rebalance);
    }
}

/// Subscribes to a topic, or to a pattern that starts with `^`. The consumer leaves its group when it is dropped.
pub(super) fn subscribe(
    connection: &Connection,
    config: &ClientConfig,
    topic: &str,
    on_rebalance: impl Fn(&BaseConsumer<Listener>, &Rebalance<'_>) + Send + Sync + 'static,
) -> Result<BaseConsumer<Listener>> {
    let listener = Listener {
        on_rebalance: Box::new(on_rebalance),
        unreachable: UnreachableNote::default(),
    };
    let consumer: BaseConsumer<Listener> = connection.create(config, listener)?;
    consumer
        .subscribe(&[topic])
        .with_context(|| format!("subscribing to {topic} failed"))?;
    Ok(consumer)
}

/// Polls for the next record. Returns `None` after the timeout, a rebalance or a temporary error.
pub(super) fn poll<C: ConsumerContext>(
    consumer: &BaseConsumer<C>,
    timeout: Duration,
) -> Result<Option<BorrowedMessage<'_>>> {
    match consumer.poll(timeout).transpose() {
        Err(error) if is_passing(&error) || is_missing(&error) => Ok(None),
        Err(error) if is_group_refused(&error) && consumer.subscription()?.count() == 0 => Ok(None),
        Err(KafkaError::PartitionEOF(_)) => Ok(None),
        // After `max.poll.interval.ms` is exceeded, the member rejoins the group by itself.
        Err(KafkaError::MessageConsumption(RDKafkaErrorCode::PollExceeded)) => Ok(None),
        polled => polled.context("reading records failed"),
    }
}
