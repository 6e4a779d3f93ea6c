//! Makes the settings of a share consumer from the properties of Kafka's Java client.

use std::str::FromStr;
use std::time::Duration;

use admin::command_config;
use admin::connection::Connection;
use admin::share_consumer::{AckOutcome, AcquireMode, ShareOptions};
use anyhow::{Result, anyhow, bail};
use terminal::output::note;

use super::client_properties;
use super::options::Options;

/// The default `default.api.timeout.ms` of Kafka's consumer.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The properties that Kafka's share consumer refuses, because they are settings of the group or have no meaning in it.
const REFUSED: [&str; 10] = [
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "isolation.level",
    "partition.assignment.strategy",
    "interceptor.classes",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "group.protocol",
    "group.remote.assignor",
];

/// The connection, and the settings of a member that reads `--topic`. The properties may replace `client_id`.
pub(crate) fn settings(
    options: &Options,
    properties: &[(String, String)],
    group: &str,
    client_id: &str,
) -> Result<(Connection, ShareOptions)> {
    let topics = options.value("topic")?.into_iter().map(str::to_owned).collect();
    let (mut member, mut timeout) = (ShareOptions::new(group, topics), TIMEOUT);
    client_id.clone_into(&mut member.client_id);
    member.creates_topics = true;
    for (key, value) in properties {
        match key.as_str() {
            "allow.auto.create.topics" => {
                let allowed = value.trim().to_lowercase().parse();
                member.creates_topics = allowed.map_err(|_| anyhow!("{key}={value} is neither true nor false"))?;
            }
            "client.id" => member.client_id.clone_from(value),
            "client.rack" => member.rack = Some(value.clone()).filter(|rack| !rack.is_empty()),
            "max.poll.records" => member.max_records = at_least(1, key, value)?,
            "fetch.max.bytes" => member.max_bytes = at_least(0, key, value)?,
            "fetch.max.wait.ms" => member.max_wait = Duration::from_millis(at_least(0_u32, key, value)?.into()),
            "request.timeout.ms" => timeout = Duration::from_millis(at_least(1, key, value)?),
            "share.acquire.mode" => {
                member.mode = match value.to_lowercase().as_str() {
                    "batch_optimized" => AcquireMode::BatchOptimized,
                    "record_limit" => AcquireMode::RecordLimit,
                    _ => bail!("{key}={value} is neither batch_optimized nor record_limit"),
                }
            }
            "group.id" | "share.acknowledgement.mode" => {}
            key if REFUSED.contains(&key) => bail!("[{key}] cannot be set when using a share group."),
            key if command_config::reads(key) => {}
            key => note(&format!(
                "warning: {} has no effect in this tool and is ignored",
                config::shown_key(key)
            )),
        }
    }
    let bootstrap = options.value("bootstrap-server")?.unwrap_or_default();
    Ok((client_properties::connection(bootstrap, timeout, properties)?, member))
}

fn at_least<T: FromStr + PartialOrd + std::fmt::Display>(least: T, key: &str, value: &str) -> Result<T> {
    let number = value.trim().parse().ok().filter(|number| *number >= least);
    number.ok_or_else(|| anyhow!("{key}={value} isn't a number of at least {least}"))
}

/// Prints a warning for each failed acknowledgement. Its records may be delivered again.
pub(crate) fn note_failures(outcomes: &[AckOutcome]) {
    for error in outcomes.iter().filter_map(AckOutcome::error) {
        note(&format!("warning: {error}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(key: &str, value: &str) -> Result<ShareOptions> {
        let options = Options::parse(&[], Vec::new())?;
        Ok(settings(&options, &[(key.to_owned(), value.to_owned())], "g", "c")?.1)
    }

    #[test]
    fn properties_are_checked_and_those_of_the_group_refused() {
        assert_eq!(
            member("share.acquire.mode", "RECORD_LIMIT").unwrap().mode,
            AcquireMode::RecordLimit
        );
        assert_eq!(member("max.poll.records", "7").unwrap().max_records, 7);
        assert!(member("client.id", "c").unwrap().creates_topics);
        assert!(!member("allow.auto.create.topics", "False").unwrap().creates_topics);
        member("max.poll.records", "0").unwrap_err();
        member("share.acquire.mode", "fast").unwrap_err();
        member("auto.offset.reset", "earliest").unwrap_err();
    }
}
