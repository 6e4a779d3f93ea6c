//! `kafka-share-consumer-perf-test` (`ShareConsumerPerformance`). Its "threads" are members on one thread.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use admin::connection::Connection;
use admin::share_consumer::{Ack, ShareConsumer, ShareOptions};
use anyhow::{Result, ensure};
use terminal::output::{note, write_line};
use tokio::task::JoinSet;

use super::client_config::CLIENT_CONFIG;
use super::group_member::POLL;
use super::read_test::{self as shared, MB, ReadTest, rate};
use crate::toolkit::client_properties;
use crate::toolkit::connect::BOOTSTRAP_SERVER;
use crate::toolkit::options::{OptionSpec, Options, flag, value};
use crate::toolkit::share_member::{note_failures, settings};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("group", "group id", "The group. Default: perf-share-consumer."),
    value("threads", "count", "The number of members. Default: 1."),
    flag("show-consumer-stats", "Report each member, too."),
    value("fetch-size", "bytes", "The maximum bytes in a fetch."),
    value("socket-buffer-size", "bytes", "No effect: the system sizes the buffer."),
    flag("show-detailed-stats", "Report each interval, too."),
    shared::NUM_RECORDS,
    shared::MESSAGES,
    shared::TIMEOUT,
    shared::REPORTING_INTERVAL,
    shared::DATE_FORMAT,
    shared::HIDE_HEADER,
    shared::COMMAND_PROPERTY,
    shared::CONSUMER_CONFIG,
    shared::PRINT_METRICS,
];

const COLUMNS: &str =
    "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms";

/// What all members of a test share.
struct Run {
    test: ReadTest,
    connection: Connection,
    start: SystemTime,
    began: Instant,
    records: AtomicU64,
}

/// The time spent and the data consumed since the start of the test.
#[derive(Debug, Default, Clone, Copy)]
struct Progress {
    elapsed: Duration,
    records: u64,
    bytes: u64,
}

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    options.require(&["topic", "bootstrap-server"])?;
    let test = ReadTest::of(options)?;
    let threads: usize = options.number("threads")?.unwrap_or(1);
    ensure!(threads > 0, "--threads must be at least 1");
    if options.has("socket-buffer-size") {
        note("warning: --socket-buffer-size has no effect in this tool and is ignored");
    }
    let group = options.value("group")?.unwrap_or("perf-share-consumer");
    let properties = client_properties::read(options)?;
    let (connection, mut member) = settings(options, &properties, group, "perf-share-consumer-client")?;
    member.max_bytes = options.number("fetch-size")?.unwrap_or(1024 * 1024);
    if !options.has("hide-header") {
        write_line(COLUMNS)?;
    }
    let run = Arc::new(Run {
        test,
        connection,
        start: SystemTime::now(),
        began: Instant::now(),
        records: AtomicU64::new(0),
    });
    let mut members = JoinSet::new();
    for number in 1..=threads {
        let (run, mut member) = (Arc::clone(&run), member.clone());
        if threads > 1 {
            member.client_id = format!("{}-{number}", member.client_id);
        }
        members.spawn(async move { anyhow::Ok((number, member.client_id.clone(), run.member(number, member).await?)) });
    }
    let mut ended = members.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
    ended.sort_unstable_by_key(|(number, ..)| *number);
    let mut total = Progress {
        elapsed: ended.iter().map(|(.., done)| done.elapsed).max().unwrap_or_default(),
        ..Progress::default()
    };
    for (number, client, done) in ended {
        (total.records, total.bytes) = (total.records + done.records, total.bytes + done.bytes);
        if options.has("show-consumer-stats") {
            let columns = run.columns(
                &Progress {
                    elapsed: total.elapsed,
                    ..done
                },
                &Progress::default(),
            );
            write_line(&format!(
                "Share consumer {number} having client id {client} consumption metrics- {columns}"
            ))?;
        }
    }
    run.test.warn_if_short(total.records)?;
    write_line(&run.columns(&total, &Progress::default()))?;
    Ok(ExitCode::SUCCESS)
}

impl Run {
    async fn member(&self, number: usize, member: ShareOptions) -> Result<Progress> {
        let mut consumer = ShareConsumer::join(&self.connection, member).await?;
        let done = self.consume(number, &mut consumer).await;
        note_failures(&consumer.close().await);
        done
    }

    /// Accepts records until all members together have enough, or until this one has waited too long.
    async fn consume(&self, number: usize, consumer: &mut ShareConsumer) -> Result<Progress> {
        let (mut now, mut last_report) = (Progress::default(), Progress::default());
        let mut last_record = Duration::ZERO;
        while self.records.load(Ordering::Relaxed) < self.test.count && now.elapsed - last_record <= self.test.timeout {
            let polled = consumer.poll(POLL).await?;
            note_failures(&polled.outcomes);
            now.elapsed = self.began.elapsed();
            if polled.records.is_empty() {
                continue;
            }
            last_record = now.elapsed;
            self.records.fetch_add(polled.records.len() as u64, Ordering::Relaxed);
            for acquired in &polled.records {
                let parts = acquired.record.key.iter().chain(&acquired.record.value);
                now.bytes += parts.map(|part| part.len() as u64).sum::<u64>();
                now.records += 1;
                consumer.acknowledge(acquired, Ack::Accept);
            }
            if self.test.is_detailed && now.elapsed - last_report.elapsed >= self.test.interval {
                write_line(&format!(
                    "{} for share consumer {number}",
                    self.columns(&now, &last_report)
                ))?;
                last_report = now;
            }
        }
        Ok(now)
    }

    /// Formats the columns of a report line: the totals, and the rates and times since the `earlier` report.
    fn columns(&self, now: &Progress, earlier: &Progress) -> String {
        let elapsed = now.elapsed - earlier.elapsed;
        format!(
            "{}, {}, {:.4}, {:.4}, {:.4}, {}, {}",
            self.test.dates.format(self.start + earlier.elapsed),
            self.test.dates.format(self.start + now.elapsed),
            now.bytes as f64 / MB,
            rate((now.bytes - earlier.bytes) as f64 / MB, elapsed),
            rate((now.records - earlier.records) as f64, elapsed),
            now.records,
            elapsed.as_millis(),
        )
    }
}
