//! What the perf tests of the consumer and of the share consumer have in common.

use std::time::Duration;

use anyhow::{Result, ensure};
use terminal::output::write_line;

use super::date_format::DateFormat;
use crate::toolkit::connect::old_command_config;
use crate::toolkit::options::{OptionSpec, Options, flag, optional, value};

pub(super) const MB: f64 = 1024.0 * 1024.0;

pub(super) const NUM_RECORDS: OptionSpec = value("num-records", "count", "The number of records.");
pub(super) const MESSAGES: OptionSpec = value("messages", "count", "(DEPRECATED) Same as --num-records.");
pub(super) const TIMEOUT: OptionSpec = optional("timeout", "ms", "The longest wait for a record. Default: 10000.");
pub(super) const REPORTING_INTERVAL: OptionSpec =
    value("reporting-interval", "ms", "The time between reports. Default: 5000.");
pub(super) const DATE_FORMAT: OptionSpec = value("date-format", "pattern", "Default: yyyy-MM-dd HH:mm:ss:SSS, in UTC.");
pub(super) const HIDE_HEADER: OptionSpec = flag("hide-header", "Don't print the names of the columns.");
pub(super) const COMMAND_PROPERTY: OptionSpec = value("command-property", "key=value", "A property of the consumer.");
pub(super) const CONSUMER_CONFIG: OptionSpec = old_command_config("consumer.config", "file");
pub(super) const PRINT_METRICS: OptionSpec = flag("print-metrics", "Not supported.");

/// When a test ends, and how it reports.
#[derive(Debug)]
pub(super) struct ReadTest {
    pub(super) count: u64,
    /// The longest wait for a record.
    pub(super) timeout: Duration,
    pub(super) interval: Duration,
    pub(super) dates: DateFormat,
    pub(super) is_detailed: bool,
}

impl ReadTest {
    /// Reads the options, and prints Kafka's warnings about deprecated ones.
    pub(super) fn of(options: &Options) -> Result<Self> {
        options.forbid("consumer.config", &["command-config"])?;
        options.refuse(&["print-metrics"])?;
        let test = Self {
            count: options
                .number(options.one_of(&["messages", "num-records"])?)?
                .unwrap_or_default(),
            timeout: Duration::from_millis(options.number("timeout")?.unwrap_or(10_000)),
            interval: Duration::from_millis(options.number("reporting-interval")?.unwrap_or(5000)),
            dates: DateFormat::parse(options.value("date-format")?.unwrap_or("yyyy-MM-dd HH:mm:ss:SSS"))?,
            is_detailed: options.has("show-detailed-stats"),
        };
        ensure!(!test.interval.is_zero(), "Reporting interval must be greater than 0.");
        for (old, new) in [("messages", "num-records"), ("consumer.config", "command-config")] {
            if options.has(old) {
                write_line(&format!("Warning: --{old} is deprecated. Use --{new} instead."))?;
            }
        }
        Ok(test)
    }

    /// Prints a warning if the test has ended with too few records.
    pub(super) fn warn_if_short(&self, records: u64) -> Result<()> {
        if records >= self.count {
            return Ok(());
        }
        write_line(&format!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. \
             You can use the --timeout option to increase the timeout.",
            self.timeout.as_millis()
        ))
    }
}

/// The amount per second.
pub(super) fn rate(amount: f64, time: Duration) -> f64 {
    if time.is_zero() {
        0.0
    } else {
        amount / time.as_secs_f64()
    }
}
