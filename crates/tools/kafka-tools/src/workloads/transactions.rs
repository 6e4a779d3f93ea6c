//! The transactions of `kafka-producer-perf-test`. Each is committed after a fixed time.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rdkafka::config::ClientConfig;

use super::client_config::JavaProperties;
use super::sender::Sender;
use crate::toolkit::options::Options;

/// The defaults of `--transaction-duration-ms` and of `transaction.timeout.ms`.
const DURATION_MS: u64 = 3_000;
const TIMEOUT_MS: u64 = 60_000;

pub(super) struct Transactions {
    id: String,
    duration: Duration,
    open_since: Option<Instant>,
}

impl Transactions {
    /// Returns `None` unless `--transactional-id`, `--transaction-duration-ms` or the property `transactional.id` is
    /// given. That property is removed from `properties`.
    pub(super) fn of(options: &Options, properties: &mut JavaProperties) -> Result<Option<Self>> {
        let duration = options.number("transaction-duration-ms")?;
        ensure!(
            duration != Some(0),
            "--transaction-duration-ms should be greater than zero."
        );
        let property = properties.take("transactional.id");
        let id = options.value("transactional-id")?.map(str::to_owned).or(property);
        Ok((id.is_some() || duration.is_some()).then(|| Self {
            id: id.unwrap_or_else(|| format!("performance-producer-{:x}", rand::random::<u64>())),
            duration: Duration::from_millis(duration.unwrap_or(DURATION_MS)),
            open_since: None,
        }))
    }

    pub(super) fn configure(&self, config: &mut ClientConfig) -> Result<()> {
        let time = |key| {
            config
                .get(key)
                .map_or(Ok(TIMEOUT_MS), str::parse)
                .with_context(|| format!("{key} isn't a number"))
        };
        // Cap `delivery.timeout.ms` at `transaction.timeout.ms`, because librdkafka, unlike the Java client, rejects a
        // larger value.
        let delivery = time("delivery.timeout.ms")?.min(time("transaction.timeout.ms")?);
        config.set("delivery.timeout.ms", delivery.to_string());
        config.set("transactional.id", &self.id);
        Ok(())
    }

    /// Makes sure that a transaction is open for the next record. First commits the current one if its duration has
    /// passed.
    pub(super) fn before_record<T: Send + Sync>(&mut self, sender: &Sender<T>) -> Result<()> {
        match self.open_since {
            Some(since) if since.elapsed() < self.duration => return Ok(()),
            Some(_) => sender.commit_transaction()?,
            None => {}
        }
        self.open_since = Some(Instant::now());
        sender.begin_transaction()
    }
}
