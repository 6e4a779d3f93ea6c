//! Builds librdkafka's configuration from the properties of a Java client, and applies the Java client's defaults.

use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Context as _, Result, ensure};
use rdkafka::config::ClientConfig;
use tokio::runtime::Runtime;

use crate::toolkit::client_properties;
use crate::toolkit::options::{OptionSpec, Options, value};
use crate::toolkit::report::write_line;

/// The default `max.block.ms` of Kafka's producer.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

pub(super) const CLIENT_CONFIG: OptionSpec = value("command-config", "config file", "A file of client properties.");

/// Refuses a command line with both the old and the new name of an option. Prints Kafka's deprecation warning if the
/// old name is used.
pub(super) fn deprecated(options: &Options, old: &str, new: &str) -> Result<()> {
    options.forbid(old, &[new])?;
    if options.has(old) {
        write_line(&format!(
            "Option --{old} has been deprecated and will be removed in a future version. Use --{new} instead."
        ))?;
    }
    Ok(())
}

/// Client properties with the names that the Java client uses. If a key occurs twice, the later value wins.
#[derive(Debug, Default)]
pub(super) struct JavaProperties(Vec<(String, String)>);

impl JavaProperties {
    pub(super) fn producer() -> Self {
        Self::default()
            .with("partitioner", "murmur2_random")
            .with("batch.size", "16384")
            .with("buffer.memory", "33554432")
            .with("max.request.size", "1048576")
            .with("delivery.timeout.ms", "120000")
    }

    pub(super) fn consumer() -> Self {
        Self::default()
            .with("isolation.level", "read_uncommitted")
            .with("allow.auto.create.topics", "true")
            // By default, librdkafka stops fetching for a second whenever its local queue of fetched records is full.
            .with("fetch.queue.backoff.ms", "10")
    }

    /// Sets a property, unless the value is `None`.
    pub(super) fn with<'a>(mut self, key: &str, value: impl Into<Option<&'a str>>) -> Self {
        self.0
            .extend(value.into().map(|value| (key.to_owned(), value.to_owned())));
        self
    }

    /// Adds the user's properties. The command line overrides the properties file, and `--bootstrap-server` overrides
    /// both.
    pub(super) fn with_given(mut self, options: &Options) -> Result<Self> {
        self.0.extend(client_properties::read(options)?);
        Ok(self.with("bootstrap.servers", options.value("bootstrap-server")?))
    }

    fn get(&self, key: &str) -> Option<&str> {
        client_properties::value_of(&self.0, key)
    }

    /// Removes a property, and returns its value.
    pub(super) fn take(&mut self, key: &str) -> Option<String> {
        let value = self.get(key).map(str::to_owned);
        self.0.retain(|(name, _)| name != key);
        value
    }

    /// Like Java, enables idempotence unless another property conflicts with it.
    pub(super) fn with_default_idempotence(self) -> Self {
        if self.get("enable.idempotence").is_some() {
            return self;
        }
        let is_possible = client_properties::allow_idempotence(&self.0);
        self.with("enable.idempotence", is_possible.then_some("true"))
    }

    /// Returns the connection and librdkafka's configuration, after checking that a broker is reachable. librdkafka
    /// itself would retry an unreachable cluster forever.
    pub(super) fn reach(&self, runtime: &Runtime) -> Result<(Connection, ClientConfig)> {
        let bootstrap = self
            .get("bootstrap.servers")
            .filter(|servers| !servers.trim().is_empty());
        let bootstrap = bootstrap.context("give --bootstrap-server or the property bootstrap.servers")?;
        let connection = client_properties::connection(bootstrap, PATIENCE, &self.0)?;
        let mut config = self.config()?;
        drop(runtime.block_on(connection.connect())?);
        config.set("bootstrap.servers", connection.bootstrap());
        Ok((connection, config))
    }

    fn config(&self) -> Result<ClientConfig> {
        ensure!(
            self.get("transactional.id").is_none(),
            "transactional.id is only supported by kafka-producer-perf-test"
        );
        let properties: Result<Vec<_>> = self.0.iter().map(|(key, value)| translate(key, value)).collect();
        let mut config = ClientConfig::new();
        config.set("socket.nagle.disable", "true");
        client_properties::apply(&mut config, &properties?)?;
        Ok(config)
    }
}

fn translate(key: &str, value: &str) -> Result<(String, String)> {
    let number = || {
        value
            .parse::<i64>()
            .with_context(|| format!("{key}={value} isn't a number"))
    };
    let (key, value) = match key {
        "buffer.memory" => ("queue.buffering.max.kbytes", (number()? / 1024).to_string()),
        "max.request.size" => ("message.max.bytes", value.to_owned()),
        "fetch.max.wait.ms" => ("fetch.wait.max.ms", value.to_owned()),
        // The value that selects the operating system's default is -1 in Java, and 0 in librdkafka.
        "send.buffer.bytes" => ("socket.send.buffer.bytes", number()?.max(0).to_string()),
        "receive.buffer.bytes" => ("socket.receive.buffer.bytes", number()?.max(0).to_string()),
        "batch.size" if value == "0" => (key, "1".to_owned()),
        "auto.offset.reset" if value == "none" => (key, "error".to_owned()),
        "partition.assignment.strategy" => (key, value.split(',').map(assignor).collect::<Vec<_>>().join(",")),
        _ => (key, value.to_owned()),
    };
    Ok((key.to_owned(), value))
}

fn assignor(class: &str) -> &str {
    match class.trim().strip_prefix("org.apache.kafka.clients.consumer.") {
        Some("RangeAssignor") => "range",
        Some("RoundRobinAssignor") => "roundrobin",
        Some("CooperativeStickyAssignor") => "cooperative-sticky",
        _ => class,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_producers_properties_have_javas_meaning() {
        let config = |key, value: &str| {
            JavaProperties::producer()
                .with(key, value)
                .with_default_idempotence()
                .config()
        };
        let small = config("buffer.memory", "2048").unwrap();
        assert_eq!(small.get("queue.buffering.max.kbytes"), Some("2"));
        assert_eq!(small.get("enable.idempotence"), Some("true"));
        assert_eq!(config("acks", "1").unwrap().get("enable.idempotence"), None);
        assert_eq!(config("retries", "0").unwrap().get("enable.idempotence"), None);
        config("buffer.memory", "much").unwrap_err();
        config("transactional.id", "a").unwrap_err();
    }
}
