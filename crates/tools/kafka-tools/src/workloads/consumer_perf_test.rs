//! `kafka-consumer-perf-test` (`ConsumerPerformance`).

use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use admin::output::write_line;
use anyhow::{Result, ensure};
use parking_lot::Mutex;
use rdkafka::consumer::Rebalance;
use tokio::runtime::Runtime;

use super::client_config::{CLIENT_CONFIG, JavaProperties};
use super::date_format::DateFormat;
use super::group_member::{POLL, poll, subscribe};
use crate::toolkit::connect::{BOOTSTRAP_SERVER, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, flag, optional, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("include", "regex", "A regular expression of topics."),
    value("group", "group id", "The group. Default: a random one."),
    value("num-records", "count", "The number of records."),
    value("messages", "count", "(DEPRECATED) Same as --num-records."),
    value("fetch-size", "bytes", "The maximum bytes per partition in a fetch."),
    value("socket-buffer-size", "bytes", "The socket's receive buffer."),
    flag("from-latest", "Start at the end if the group has no committed offset."),
    optional("timeout", "ms", "The longest wait for a record. Default: 10000."),
    flag("show-detailed-stats", "Report each interval instead of the total."),
    value("reporting-interval", "ms", "The time between reports. Default: 5000."),
    value("date-format", "pattern", "Default: yyyy-MM-dd HH:mm:ss:SSS, in UTC."),
    flag("hide-header", "Don't print the names of the columns."),
    value("command-property", "key=value", "A property of the consumer."),
    old_command_config("consumer.config", "file"),
    flag("print-metrics", "Not supported."),
];

const COLUMNS: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
fetch.MB.sec, fetch.nMsg.sec";

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["bootstrap-server"])?;
    options.one_of(&["topic", "include"])?;
    options.forbid("consumer.config", &["command-config"])?;
    options.refuse(&["print-metrics"])?;
    let count: u64 = options
        .number(options.one_of(&["messages", "num-records"])?)?
        .unwrap_or_default();
    let timeout = Duration::from_millis(options.number("timeout")?.unwrap_or(10_000));
    let interval = Duration::from_millis(options.number("reporting-interval")?.unwrap_or(5000));
    ensure!(!interval.is_zero(), "Reporting interval must be greater than 0.");
    let dates = DateFormat::parse(options.value("date-format")?.unwrap_or("yyyy-MM-dd HH:mm:ss:SSS"))?;
    let is_detailed = options.has("show-detailed-stats");
    write_head(options, is_detailed)?;
    let (connection, config) = properties(options)?.reach(runtime)?;
    let pattern = format!("^({})$", options.value("include")?.unwrap_or_default());

    let (start, began) = (SystemTime::now(), Instant::now());
    let joins = Arc::new(Mutex::new(Joins {
        partitions: 0,
        since: began,
        total: Duration::ZERO,
    }));
    let reported = Arc::clone(&joins);
    let topic = options.value("topic")?.unwrap_or(&pattern);
    let consumer = subscribe(&connection, &config, topic, move |_, rebalance| {
        reported.lock().on_rebalance(rebalance)
    })?;
    let (mut now, mut last_report) = (Progress::default(), Progress::default());
    let mut last_record = Duration::ZERO;
    while now.records < count && now.elapsed - last_record <= timeout {
        let record = poll(&consumer, POLL)?;
        now.elapsed = began.elapsed();
        now.joining = joins.lock().total;
        let Some(record) = record else { continue };
        last_record = now.elapsed;
        now.records += 1;
        now.bytes += (record.key_len() + record.payload_len()) as u64;
        if is_detailed && now.elapsed - last_report.elapsed >= interval {
            write_line(&format!(
                "{}, 0, {}",
                dates.format(start + now.elapsed),
                now.columns(&last_report)
            ))?;
            last_report = now;
        }
    }
    if now.records < count {
        write_line(&format!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. \
             You can use the --timeout option to increase the timeout.",
            timeout.as_millis()
        ))?;
    }
    if !is_detailed {
        let (start, end) = (dates.format(start), dates.format(start + now.elapsed));
        write_line(&format!("{start}, {end}, {}", now.columns(&Progress::default())))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn write_head(options: &Options, is_detailed: bool) -> Result<()> {
    for (old, new) in [("messages", "num-records"), ("consumer.config", "command-config")] {
        if options.has(old) {
            write_line(&format!("Warning: --{old} is deprecated. Use --{new} instead."))?;
        }
    }
    match (options.has("hide-header"), is_detailed) {
        (true, _) => Ok(()),
        (false, true) => write_line(&format!("time, threadId, {COLUMNS}")),
        (false, false) => write_line(&format!("start.time, end.time, {COLUMNS}")),
    }
}

fn properties(options: &Options) -> Result<JavaProperties> {
    let group = format!("perf-consumer-{}", rand::random_range(0..100_000));
    let reset = if options.has("from-latest") {
        "latest"
    } else {
        "earliest"
    };
    Ok(JavaProperties::consumer()
        .with("client.id", "perf-consumer-client")
        .with_given(options)?
        .with("group.id", options.value("group")?.unwrap_or(&group))
        .with(
            "receive.buffer.bytes",
            options.value("socket-buffer-size")?.unwrap_or("2097152"),
        )
        .with(
            "max.partition.fetch.bytes",
            options.value("fetch-size")?.unwrap_or("1048576"),
        )
        .with("auto.offset.reset", reset))
}

/// Measures the total time that the consumer spends waiting for a partition assignment.
struct Joins {
    partitions: usize,
    since: Instant,
    total: Duration,
}

impl Joins {
    fn on_rebalance(&mut self, rebalance: &Rebalance<'_>) {
        if self.partitions == 0 {
            self.total += self.since.elapsed();
        }
        self.since = Instant::now();
        self.partitions = match rebalance {
            Rebalance::Assign(assigned) => self.partitions + assigned.count(),
            Rebalance::Revoke(revoked) => self.partitions.saturating_sub(revoked.count()),
            Rebalance::Error(_) => 0,
        };
    }
}

/// The time spent and the data consumed since the start of the test.
#[derive(Debug, Default, Clone, Copy)]
struct Progress {
    elapsed: Duration,
    joining: Duration,
    records: u64,
    bytes: u64,
}

impl Progress {
    /// Formats the columns of a report line: the totals, and the rates and times since the `earlier` report.
    fn columns(&self, earlier: &Self) -> String {
        const MB: f64 = 1024.0 * 1024.0;
        let (elapsed, joining) = (self.elapsed - earlier.elapsed, self.joining - earlier.joining);
        let fetching = elapsed.saturating_sub(joining);
        let megabytes = (self.bytes - earlier.bytes) as f64 / MB;
        let records = (self.records - earlier.records) as f64;
        let rate = |amount: f64, time: Duration| {
            if time.is_zero() {
                0.0
            } else {
                amount / time.as_secs_f64()
            }
        };
        format!(
            "{:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
            self.bytes as f64 / MB,
            rate(megabytes, elapsed),
            self.records,
            rate(records, elapsed),
            joining.as_millis(),
            fetching.as_millis(),
            rate(megabytes, fetching),
            rate(records, fetching),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetch_rates_leave_out_the_time_of_rebalances() {
        let now = Progress {
            elapsed: Duration::from_secs(4),
            joining: Duration::from_secs(3),
            records: 100,
            bytes: 2 << 20,
        };
        assert_eq!(
            now.columns(&Progress::default()),
            "2.0000, 0.5000, 100, 25.0000, 3000, 1000, 2.0000, 100.0000"
        );
        assert_eq!(now.columns(&now), "2.0000, 0.0000, 100, 0.0000, 0, 0, 0.0000, 0.0000");
    }
}
