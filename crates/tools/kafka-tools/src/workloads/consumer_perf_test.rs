//! `kafka-consumer-perf-test` (`ConsumerPerformance`).

use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use parking_lot::Mutex;
use rdkafka::consumer::Rebalance;
use terminal::output::write_line;
use tokio::runtime::Runtime;

use super::client_config::{CLIENT_CONFIG, JavaProperties};
use super::group_member::{POLL, poll, subscribe};
use super::read_test::{self as shared, MB, ReadTest, rate};
use crate::toolkit::connect::BOOTSTRAP_SERVER;
use crate::toolkit::options::{OptionSpec, Options, flag, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("include", "regex", "A regular expression of topics."),
    value("group", "group id", "The group. Default: a random one."),
    shared::NUM_RECORDS,
    shared::MESSAGES,
    value("fetch-size", "bytes", "The maximum bytes per partition in a fetch."),
    value("socket-buffer-size", "bytes", "The socket's receive buffer."),
    flag("from-latest", "Start at the end if the group has no committed offset."),
    shared::TIMEOUT,
    flag("show-detailed-stats", "Report each interval instead of the total."),
    shared::REPORTING_INTERVAL,
    shared::DATE_FORMAT,
    shared::HIDE_HEADER,
    shared::COMMAND_PROPERTY,
    shared::CONSUMER_CONFIG,
    shared::PRINT_METRICS,
];

const COLUMNS: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
fetch.MB.sec, fetch.nMsg.sec";

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["bootstrap-server"])?;
    options.one_of(&["topic", "include"])?;
    let test = ReadTest::of(options)?;
    if !options.has("hide-header") {
        let first = if test.is_detailed {
            "time, threadId"
        } else {
            "start.time, end.time"
        };
        write_line(&format!("{first}, {COLUMNS}"))?;
    }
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
    while now.records < test.count && now.elapsed - last_record <= test.timeout {
        let record = poll(&consumer, POLL)?;
        now.elapsed = began.elapsed();
        now.joining = joins.lock().total;
        let Some(record) = record else { continue };
        last_record = now.elapsed;
        now.records += 1;
        now.bytes += (record.key_len() + record.payload_len()) as u64;
        if test.is_detailed && now.elapsed - last_report.elapsed >= test.interval {
            write_line(&format!(
                "{}, 0, {}",
                test.dates.format(start + now.elapsed),
                now.columns(&last_report)
            ))?;
            last_report = now;
        }
    }
    test.warn_if_short(now.records)?;
    if !test.is_detailed {
        let (start, end) = (test.dates.format(start), test.dates.format(start + now.elapsed));
        write_line(&format!("{start}, {end}, {}", now.columns(&Progress::default())))?;
    }
    Ok(ExitCode::SUCCESS)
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
        let (elapsed, joining) = (self.elapsed - earlier.elapsed, self.joining - earlier.joining);
        let fetching = elapsed.saturating_sub(joining);
        let megabytes = (self.bytes - earlier.bytes) as f64 / MB;
        let records = (self.records - earlier.records) as f64;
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
