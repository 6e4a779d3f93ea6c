//! `klamm group reset-offsets`: commits new offsets for a group without members. A share group gets new start
//! offsets, and forgets its records in flight.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::groups::{Reset, ResetPlan, ResetTarget};
use admin::words::{or_dash, utc_text};
use anyhow::Result;
use clap::{ArgGroup, Args};
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, note, table};

use super::undo::UndoHint;
use crate::record_time::RecordTime;

/// `klamm group reset-offsets`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("target").required(true))]
pub struct ResetOffsetsArgs {
    /// The group; it must have no members
    name: String,
    /// A topic or some of its partitions, as in orders or orders:0,3; may be given more than once
    #[arg(
        short,
        long = "topic",
        value_name = "TOPIC[:PARTITIONS]",
        required_unless_present = "all_topics"
    )]
    topics: Vec<String>,
    /// All topics for which the group has committed offsets
    #[arg(long, conflicts_with = "topics")]
    all_topics: bool,
    /// Reset to the oldest record
    #[arg(long, group = "target")]
    to_earliest: bool,
    /// Reset to the end, after the last record
    #[arg(long, group = "target")]
    to_latest: bool,
    /// Reset to this offset, or the nearest existing one
    #[arg(long, group = "target", value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Move the offsets forward by this many records, or back if negative
    #[arg(long, group = "target", value_name = "RECORDS", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to the first record at or after this time: an age as in 10m, 2026-01-31T12:00 (UTC, or add a zone), or
    /// milliseconds since 1970
    #[arg(long, group = "target", value_name = "TIME", value_parser = RecordTime::parse_start)]
    to_timestamp: Option<RecordTime>,
    /// Reset to the first record that is younger than this, as in 90s, 10m, 2h
    #[arg(long, group = "target", value_name = "TIME", value_parser = parse_duration)]
    by_duration: Option<Duration>,
    /// If the group doesn't exist, create it as a share group [default: as a consumer group]
    #[arg(long)]
    share: bool,
    /// Commit the new offsets [default: only show them]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ResetOffsetsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let reset = Reset {
            target: self.target(),
            group: self.name,
            topics: self.topics,
            share: self.share,
        };
        let mut result = reset.plan(&mut brokers).await?;
        if let Some(time) = &self.to_timestamp {
            let places = Vec::from_iter(result.partitions.iter().map(|one| (one.topic.clone(), one.partition)));
            time.check("--to-timestamp", &self.connection, &places).await?;
            note(&format!("to the first record at or after {}", utc_text(time.ms)));
        }
        result.warnings.iter().for_each(|warning| note(warning));
        if self.execute {
            let hint = UndoHint::prepare(&mut brokers, &reset.group).await;
            result.execute(&mut brokers).await?;
            hint.show(&mut brokers).await;
        }
        self.output.write(&result, plan_text)
    }

    /// clap allows exactly one of these options.
    fn target(&self) -> ResetTarget {
        let given = [
            self.to_earliest.then_some(ResetTarget::Earliest),
            self.to_offset.map(ResetTarget::Offset),
            self.shift_by.map(ResetTarget::Shift),
            self.to_timestamp.as_ref().map(|time| ResetTarget::Timestamp(time.ms)),
            self.by_duration.map(ResetTarget::Duration),
        ];
        given.into_iter().flatten().next().unwrap_or(ResetTarget::Latest)
    }
}

/// The table of the offsets before and after.
pub(super) fn plan_text(result: &ResetPlan) -> String {
    let rows = result.partitions.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            or_dash(one.before),
            or_dash((one.after >= 0).then_some(one.after)),
        ]
    });
    let table = table(&["topic", "partition", "before", "after"], rows);
    if result.executed {
        table
    } else {
        format!("{table}\nnothing was changed; add --execute to commit these offsets")
    }
}
