//! Sends each tombstone to the partitions that have its key, whichever client has put the key there.

use std::cell::Cell;
use std::sync::Once;
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::key_places::{Effort, KeyPlaces, Partitioner, survey};
use anyhow::{Context as _, Result, bail};
use terminal::output::note;
use tokio::runtime::Runtime;

use super::input::Record;

const EFFORT: Effort = Effort {
    time: Duration::from_secs(20),
    keys: 4_000_000,
};

/// A command that reads from a pipe may run for days.
const SURVEY_AGE_MAX: Duration = Duration::from_secs(300);

/// Reads the topic's keys when a tombstone needs them.
pub(super) struct Tombstones<'a> {
    runtime: &'a Runtime,
    connection: &'a Connection,
    topic: &'a str,
    places: Cell<Option<(KeyPlaces, Instant)>>,
    /// Whether this command has written keys of its own, which `places` may lack.
    has_written_keys: Cell<bool>,
}

impl<'a> Tombstones<'a> {
    pub(super) fn new(runtime: &'a Runtime, connection: &'a Connection, topic: &'a str) -> Self {
        Self {
            runtime,
            connection,
            topic,
            places: Cell::new(None),
            has_written_keys: Cell::new(false),
        }
    }

    /// The partitions for a tombstone. Empty for other records, and for a topic that doesn't exist yet.
    pub(super) fn partitions(&self, record: &Record) -> Result<Vec<i32>> {
        let Some(key) = &record.key else { return Ok(Vec::new()) };
        if record.value.is_some() {
            self.has_written_keys.set(true);
            return Ok(Vec::new());
        }
        let (places, read_at) = match self.places.take() {
            Some((places, read_at)) if read_at.elapsed() < SURVEY_AGE_MAX => (places, read_at),
            _ => (self.read_places()?, Instant::now()),
        };
        if let Some(doubt) = places.doubt() {
            // The command's own values show where its tombstones belong.
            if places.is_guess(key) && !self.has_written_keys.get() {
                bail!(
                    "the tombstone wasn't sent, because it could miss its key: {doubt}\n\
                     Give --partition, or the producers' partitioner: -X partitioner=murmur2_random for Java's client and \
                     this command, or consistent_random for librdkafka."
                );
            }
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                note(&format!(
                    "warning: a tombstone may miss its key, because {doubt}\n\
                     Keys that weren't found are placed by {}. To choose yourself, give --partition or -X partitioner=NAME.",
                    places.partitioner()
                ));
            });
        }
        let own = places.chosen_by(Partitioner::Murmur2, key);
        let mut partitions = places.for_tombstone(key);
        if self.has_written_keys.get() {
            partitions.extend(own);
        }
        if partitions.iter().any(|partition| Some(*partition) != own) {
            static NOTE: Once = Once::new();
            NOTE.call_once(|| note("keys of this topic aren't where Java's client puts them, so tombstones follow them; -v shows the partitions"));
        }
        self.places.set(Some((places, read_at)));
        Ok(Vec::from_iter(partitions))
    }

    fn read_places(&self) -> Result<KeyPlaces> {
        let read = async { survey(&mut Brokers::reach(self.connection).await?, self.topic, EFFORT).await };
        self.runtime.block_on(read).context("looking for the tombstone's key")
    }
}
