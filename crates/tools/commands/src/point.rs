//! `klamm bucket point` and `accept-loss`: the commands for the bucket that need a running cluster.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::cluster::{findings_in, inspection_request};
use admin::error_advice::accepted;
use anyhow::{Context as _, Result};
use chrono::{DateTime, SecondsFormat};
use clap::{Args, Subcommand};
use metadata::proto::{CopyLoss, Finding, FindingKind, MakePointRequest, MakePointResponse};
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, note};
use types::Check;
use wire::OwnCall as _;

use crate::question::confirm;

/// The question names this many partitions. JSON has all of them.
const NAMED_MAX: usize = 20;

/// A subcommand of `klamm bucket` that asks the cluster.
#[derive(Debug, Subcommand)]
pub enum PointCommand {
    /// Let the running cluster make a restore point now, and wait until it is complete.
    Point(PointArgs),
    /// Give up records that the cluster has lost and the bucket still has, so that restore points are complete again.
    AcceptLoss {
        /// Don't ask.
        #[arg(long)]
        yes: bool,
        /// The options of the point that follows.
        #[command(flatten)]
        point: PointArgs,
    },
}

/// `klamm bucket point`.
#[derive(Debug, Args)]
pub struct PointArgs {
    /// How long to wait for a complete restore point.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = parse_duration)]
    wait: Duration,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    generation: String,
    /// The time of the point, if one was written.
    time: Option<String>,
    complete: bool,
    lost_partitions: Vec<String>,
    accepted_partitions: Vec<String>,
    problems: Vec<String>,
    #[serde(flatten)]
    check: Check,
}

impl PointCommand {
    /// Runs the command. It fails unless it ends with a complete point.
    pub async fn run(self) -> Result<()> {
        let (Self::Point(point) | Self::AcceptLoss { point, .. }) = &self;
        let (mut made, mut given_up) = (point.make(0).await?, Vec::new());
        if let Self::AcceptLoss { yes, .. } = &self {
            if let Some(loss) = made.loss.take() {
                note(&warning(&loss));
                if !yes {
                    confirm("Give these records up?")?;
                }
                made = point.make(loss.sequence).await?;
                // Only the maker names the generation. Without its answer, the outcome is unknown.
                if made.loss.is_none() && !made.generation.is_empty() {
                    given_up = loss.partitions;
                }
            } else if made.failure.is_empty() {
                note("There is no loss to accept.");
            }
        }
        let check = point.judge(&made).await;
        let report = Report {
            generation: made.generation,
            time: time_text(made.time_ms),
            complete: check.is_yes(),
            lost_partitions: made.loss.unwrap_or_default().partitions,
            accepted_partitions: given_up,
            problems: check.faults().to_vec(),
            check,
        };
        point.output.write(&report, Report::text)?;
        Ok(report.check.into_result()?)
    }
}

impl PointArgs {
    async fn make(&self, accepted_loss: u64) -> Result<MakePointResponse> {
        let call = MakePointRequest {
            timeout_ms: self.wait.as_millis().try_into().unwrap_or(u32::MAX),
            accepted_loss,
        };
        let connection = &self.connection;
        // An address that doesn't answer fails here, within the shorter timeout.
        connection.connect().await?;
        let patient = connection.redirected(connection.bootstrap(), self.wait.saturating_add(connection.timeout()));
        let reply = MakePointRequest::reply_in(&patient.call(&call.request()).await?)?;
        let made = reply.context("this broker makes no restore points on request")?;
        accepted(
            "making a restore point",
            i16::try_from(made.error_code).unwrap_or(-1),
            None,
        )?;
        Ok(made)
    }

    /// A point also needs older pieces, of which any broker may know that they are lost.
    async fn judge(&self, made: &MakePointResponse) -> Check {
        let mut check = Check::default();
        if !made.failure.is_empty() {
            check.fail(&made.failure);
        } else if let Some(mut brokers) = check.look("for lost pieces", Brokers::reach(&self.connection).await) {
            for id in brokers.ids() {
                let found = check.look(
                    format!("broker {id} for lost pieces"),
                    lost_piece(&mut brokers, id).await,
                );
                if let Some(Finding {
                    topic,
                    partition,
                    reason,
                    ..
                }) = found.flatten()
                {
                    check.fail(format!("the point may lack records of {topic}-{partition}: {reason}"));
                }
            }
        }
        check
    }
}

impl Report {
    fn text(&self) -> String {
        let generation = &self.generation;
        let point = match &self.time {
            Some(time) if self.complete => format!("The restore point {time}@{generation} is complete."),
            Some(time) => format!("The restore point {time} is written, but may lack records."),
            None => "There is no new restore point.".to_owned(),
        };
        match self.accepted_partitions.len() {
            0 => point,
            count => format!("Accepted the loss in {count} partition(s). {point}"),
        }
    }
}

async fn lost_piece(brokers: &mut Brokers, id: i32) -> Result<Option<Finding>> {
    let request = inspection_request();
    let response = brokers.call(id, &request).await?;
    accepted("asking for findings", response.error_code, None)?;
    let is_lost = |it: &Finding| it.kind() == FindingKind::BucketObjectLost && it.path.contains("/pieces/");
    Ok(findings_in(&response).into_iter().find(is_lost))
}

fn warning(loss: &CopyLoss) -> String {
    let named: Vec<_> = loss.partitions.iter().take(NAMED_MAX).cloned().collect();
    format!(
        "{} partition(s) have lost records, among them {}. The last complete restore point is {}. Once the loss is \
         accepted, the bucket deletes the points that are older than klamm.bucket.keep.ms.",
        loss.partitions.len(),
        named.join(", "),
        time_text(loss.complete_ms).as_deref().unwrap_or("unknown")
    )
}

fn time_text(ms: i64) -> Option<String> {
    let time = DateTime::from_timestamp_millis(ms).filter(|_| ms != 0)?;
    Some(time.to_rfc3339_opts(SecondsFormat::Millis, true))
}
