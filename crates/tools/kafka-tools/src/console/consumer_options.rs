//! The options that the console consumer and the console share consumer have in common.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use terminal::output::{note, write_line};

use super::record_lines::check_deserializer;
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};

const DESERIALIZERS: &str = "StringDeserializer or ByteArrayDeserializer.";

pub(super) const MAX_MESSAGES: OptionSpec = value("max-messages", "num_messages", "Stop after this many records.");
pub(super) const TIMEOUT_MS: OptionSpec = value(
    "timeout-ms",
    "timeout_ms",
    "Stop when no record arrives within this time.",
);
pub(super) const FORMATTER: OptionSpec = value(
    "formatter",
    "class",
    "Kafka's Default-, TransactionLog-, ShareGroup- or ShareGroupStateMessageFormatter.",
);
pub(super) const FORMATTER_PROPERTY: OptionSpec = value(
    "formatter-property",
    "prop",
    "print.key, print.offset, key.separator and others: key=value.",
);
pub(super) const PROPERTY: OptionSpec = value("property", "prop", "(DEPRECATED) Same as --formatter-property.");
pub(super) const FORMATTER_CONFIG: OptionSpec = value("formatter-config", "config file", "A file of such properties.");
pub(super) const KEY_DESERIALIZER: OptionSpec = value("key-deserializer", "class", DESERIALIZERS);
pub(super) const VALUE_DESERIALIZER: OptionSpec = value("value-deserializer", "class", DESERIALIZERS);
pub(super) const COMMAND_PROPERTY: OptionSpec = value(
    "command-property",
    "consumer_prop",
    "A property of the consumer: key=value.",
);
pub(super) const CONSUMER_PROPERTY: OptionSpec = value(
    "consumer-property",
    "consumer_prop",
    "(DEPRECATED) Same as --command-property.",
);
pub(super) const SYSTEST_EVENTS: OptionSpec = flag("enable-systest-events", "Not supported.");

/// Checks the deprecated names of options, and the names of classes. `old_config` is the tool's deprecated name of
/// `--command-config`.
pub(super) fn check_names(options: &Options, old_config: &str) -> Result<()> {
    for (new, old) in [
        ("command-property", "consumer-property"),
        ("command-config", old_config),
        ("formatter-property", "property"),
    ] {
        if options.has(new) && options.has(old) {
            return Err(UsageError::of(format!(
                "Options --{old} and --{new} cannot be specified together."
            )));
        }
        if options.has(old) {
            write_line(&format!(
                "Option --{old} is deprecated and will be removed in a future version. Use --{new} instead."
            ))?;
        }
    }
    options.refuse(&["enable-systest-events"])?;
    check_deserializer(options.value("key-deserializer")?)?;
    check_deserializer(options.value("value-deserializer")?)
}

/// The group from `--group` or the properties, which must agree.
pub(super) fn named_group<'a>(
    options: &'a Options,
    properties: &'a [(String, String)],
    old_config: &str,
) -> Result<Option<&'a str>> {
    let of_properties = properties
        .iter()
        .filter(|(key, _)| key == "group.id")
        .map(|(_, value)| value.as_str());
    let named: BTreeSet<&str> = options.value("group")?.into_iter().chain(of_properties).collect();
    if named.len() > 1 {
        let names: Vec<String> = named.iter().map(|name| format!("'{name}'")).collect();
        return Err(UsageError::of(format!(
            "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
             '--{old_config}') do not match. Detected group ids: {}",
            names.join(", ")
        )));
    }
    Ok(named.first().copied())
}

/// How long to wait for the next record.
pub(super) fn patience(options: &Options) -> Result<Duration> {
    let millis = options.limit::<i64>("timeout-ms")?;
    Ok(millis.map_or(Duration::MAX, Duration::from_millis))
}

pub(super) fn note_timeout() {
    note("Error processing message, terminating consumer process: org.apache.kafka.common.errors.TimeoutException");
}
