//! Reads Java client properties from a file and the command line, and passes them to librdkafka. Most properties have
//! the same name in both clients.

use std::path::Path;
use std::time::Duration;

use admin::advice;
use admin::command_config;
use admin::connection::Connection;
use anyhow::{Context as _, Result};
use rdkafka::config::ClientConfig;
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaConfRes;
use terminal::output::note;

use super::options::Options;

/// The alternative names of the option that specifies a file of client properties. `PROPERTY_OPTIONS` has those of the
/// option that sets a single property.
const FILE_OPTIONS: [&str; 4] = [
    "command-config",
    "producer.config",
    "consumer.config",
    "consumer-config",
];
const PROPERTY_OPTIONS: [&str; 4] = [
    "producer-props",
    "producer-property",
    "consumer-property",
    "command-property",
];

/// Reads the properties. Those on the command line override those in the file.
pub(crate) fn read(options: &Options) -> Result<Vec<(String, String)>> {
    let file = options.value(options.given(&FILE_OPTIONS).next().unwrap_or_default())?;
    let file = command_config::read(file.map(Path::new))?;
    let mut properties: Vec<_> = file
        .iter()
        .map(|(key, value)| (key.to_owned(), value.trim().to_owned()))
        .collect();
    for text in PROPERTY_OPTIONS.iter().flat_map(|name| options.values(name)) {
        let (key, value) = text.split_once('=').unwrap_or((text, ""));
        properties.retain(|(held, _)| held != key);
        properties.push((key.to_owned(), value.to_owned()));
    }
    Ok(properties)
}

/// The value of a property. If `key` occurs twice, the later value wins.
pub(crate) fn value_of<'a>(properties: &'a [(String, String)], key: &str) -> Option<&'a str> {
    let (_, value) = properties.iter().rfind(|(name, _)| name == key)?;
    Some(value.as_str())
}

/// Whether `acks` and `retries` allow an idempotent producer.
pub(crate) fn allow_idempotence(properties: &[(String, String)]) -> bool {
    matches!(value_of(properties, "acks"), None | Some("all" | "-1")) && value_of(properties, "retries") != Some("0")
}

/// Creates a `Connection` that uses the TLS and SASL settings in `properties`.
pub(crate) fn connection(bootstrap: &str, timeout: Duration, properties: &[(String, String)]) -> Result<Connection> {
    Connection::to(bootstrap.to_owned(), timeout)
        .with_security(&properties.iter().cloned().collect())
        .inspect(advice::refer_to)
}

/// Sets the properties that librdkafka knows, except the bootstrap, TLS and SASL properties that [`connection`]
/// handles. Prints a warning for each property that is ignored, and fails on an invalid value.
pub(crate) fn apply(config: &mut ClientConfig, properties: &[(String, String)]) -> Result<()> {
    for (key, value) in properties {
        if command_config::reads(key) {
            continue;
        }
        let mut alone = ClientConfig::new();
        alone.set(key, value);
        match alone.create_native_config() {
            Ok(_) => {
                config.set(key, value);
            }
            Err(_) if is_known_to_java(key) => {
                note(&format!("warning: {key} has no effect in this tool and is ignored"));
            }
            Err(_) if config::shown_key(key) != key => {
                note(
                    "warning: a client property is ignored, because its key looks like part of a value. If a value \
                     continues over several lines, end each line but the last with a backslash",
                );
            }
            Err(KafkaError::ClientConfig(RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN, ..)) => {
                note(&format!("warning: the unknown property {key} is ignored"));
            }
            Err(error) => return Err(error).with_context(|| format!("{key}={value} can't be set")),
        }
    }
    Ok(())
}

/// Whether `key` is a Java client property without an equivalent in librdkafka. Any other unknown key may be a typo.
fn is_known_to_java(key: &str) -> bool {
    const KNOWN: [&str; 24] = [
        "key.serializer",
        "value.serializer",
        "key.deserializer",
        "value.deserializer",
        "buffer.memory",
        "max.block.ms",
        "max.request.size",
        "max.poll.records",
        "default.api.timeout.ms",
        "exclude.internal.topics",
        "partitioner.class",
        "partitioner.adaptive.partitioning.enable",
        "partitioner.availability.timeout.ms",
        "partitioner.ignore.keys",
        "interceptor.classes",
        "metric.reporters",
        "metrics.num.samples",
        "metrics.recording.level",
        "metrics.sample.window.ms",
        "metadata.max.idle.ms",
        "receive.buffer.bytes",
        "send.buffer.bytes",
        "request.timeout.ms",
        "auto.include.jmx.reporter",
    ];
    KNOWN.contains(&key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(key: &str, value: &str) -> Result<Option<String>> {
        let mut config = ClientConfig::new();
        apply(&mut config, &[(key.to_owned(), value.to_owned())])?;
        Ok(config.get(key).map(str::to_owned))
    }

    #[test]
    fn unknown_properties_are_left_out_and_invalid_values_refused() {
        assert_eq!(applied("linger.ms", "7").unwrap().as_deref(), Some("7"));
        assert_eq!(applied("default.api.timeout.ms", "7").unwrap(), None);
        applied("linger.ms", "soon").unwrap_err();
        assert_eq!(applied("no.such.thing", "1").unwrap(), None);
        assert_eq!(applied("sasl.jaas.config", "x").unwrap(), None);
    }
}
