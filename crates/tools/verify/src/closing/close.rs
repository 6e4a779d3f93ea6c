//! Closes a consumer within a time limit.
//!
//! Dropping a `BaseConsumer` can hang forever, because of a race in librdkafka 2.12 (issue 4884). A rebalance event may
//! still be queued when the close begins. The close doesn't always wait for that event, so its `assign` call can arrive
//! just as the group handler terminates. `rd_kafka_cgrp_op_serve` then discards the call without a reply.
//!
//! The event doesn't show whether the close needs the call. So each call gets a thread that nothing waits for.
//! If the call hangs, that thread and the closed client stay until the process exits.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use history::Event;
use rdkafka::ClientConfig;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::KafkaResult;

use super::close_log::CloseLog;
use crate::recorder::Recorder;

/// The time limit for a close. It is well above the socket timeout, so an unanswered request times out before it.
const CLOSE_WITHIN: Duration = Duration::from_secs(30);
/// The poll timeout during a close. A log line doesn't end a poll, so a close can take this much longer.
const POLL: Duration = Duration::from_millis(10);

/// Follows a consumer's close. It is the whole context of a consumer that joins no group, and a part of a member's.
#[derive(Debug, Default)]
pub(crate) struct CloseWatch {
    log: Mutex<CloseLog>,
    is_closing: AtomicBool,
    owes_unassign: AtomicBool,
}

impl CloseWatch {
    /// Takes over a rebalance event if the consumer is closing. The caller must then make no `assign` call.
    pub(crate) fn takes_rebalance(&self) -> bool {
        let is_closing = self.is_closing.load(Ordering::Relaxed);
        self.owes_unassign.store(is_closing, Ordering::Relaxed);
        is_closing
    }

    fn close_log(&self) -> MutexGuard<'_, CloseLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClientContext for CloseWatch {
    fn log(&self, _level: RDKafkaLogLevel, facility: &str, message: &str) {
        self.close_log().on_line(facility, message);
    }
}

impl ConsumerContext for CloseWatch {}

impl AsRef<Self> for CloseWatch {
    fn as_ref(&self) -> &Self {
        self
    }
}

/// Turns on the log lines that [`CloseWatch`] needs, in addition to the user's.
pub(crate) fn watched(mut config: ClientConfig) -> ClientConfig {
    let debug = match config.get("debug") {
        None | Some("") => "cgrp".to_owned(),
        Some(others) => format!("{others},cgrp"),
    };
    config.set("debug", debug).set_log_level(RDKafkaLogLevel::Debug);
    config
}

/// Closes a consumer after all faults are healed. An unanswered request violates LIVE-1. `who` names the consumer.
pub(crate) fn close_and_check<C>(consumer: BaseConsumer<C>, who: &str, recorder: &Recorder)
where
    C: ConsumerContext + AsRef<CloseWatch> + 'static,
{
    match close(consumer) {
        Ok(log) => log.events(who, CLOSE_WITHIN).for_each(|event| recorder.record(event)),
        Err(error) => recorder.record(Event::Stalled {
            what: format!("{who} can't close: {error}"),
        }),
    }
}

/// Closes a consumer that was created from a [`watched`] configuration. Fails if the consumer has had a fatal error.
pub(crate) fn close<C>(consumer: BaseConsumer<C>) -> KafkaResult<CloseLog>
where
    C: ConsumerContext + AsRef<CloseWatch> + 'static,
{
    let consumer = Arc::new(consumer);
    let watch: &CloseWatch = C::as_ref(consumer.context());
    watch.is_closing.store(true, Ordering::Relaxed);
    let begun = consumer.close_queue();
    let deadline = Instant::now() + CLOSE_WITHIN;
    // Wait for the last log line instead of `closed()`, so that all earlier lines have been read.
    while begun.is_ok() && !watch.close_log().has_ended() && Instant::now() < deadline {
        let _ = consumer.poll(POLL);
        if watch.owes_unassign.swap(false, Ordering::Relaxed) {
            // During a close, librdkafka treats every kind of `assign` call as this one.
            let consumer = Arc::clone(&consumer);
            detach(move || drop(consumer.unassign()));
        }
    }
    let log = watch.close_log().clone();
    // Destroying the client joins librdkafka's threads without a time limit, and needs nothing from the cluster.
    detach(move || drop(consumer));
    begun.map(|()| log)
}

fn detach(work: impl FnOnce() + Send + 'static) {
    // If the thread can't be spawned, the closure is dropped on this thread without being called.
    let _ = std::thread::Builder::new().name("closing".to_owned()).spawn(work);
}
