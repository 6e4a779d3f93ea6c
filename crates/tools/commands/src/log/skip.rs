//! `klamm log skip`: gives up damaged records of which no replica has a good copy, or that a restore can't load.

use admin::brokers::Brokers;
use admin::cluster::{findings_in, inspection_request};
use admin::error_advice::accepted;
use admin::groups::TopicPartition;
use admin::partitions::parse_place;
use anyhow::{Context as _, Result, bail};
use clap::Args;
use metadata::proto::{FindingKind, SkipDamageRequest};
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;
use wire::OwnCall as _;

/// `klamm log skip`.
#[derive(Debug, Args)]
pub struct SkipArgs {
    /// The partition with the damaged records, as `klamm cluster describe` names it.
    #[arg(value_name = "TOPIC/PARTITION", value_parser = parse_place, required_unless_present = "restore")]
    partition: Option<TopicPartition>,
    /// Skip in all partitions that a missing or damaged object keeps from being restored.
    #[arg(long, conflicts_with = "partition")]
    restore: bool,
    /// Skip the records even if a replica that may have them doesn't respond.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// Offsets that one broker has given up.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Skipped {
    broker: i32,
    topic: String,
    partition: i32,
    first_offset: i64,
    last_offset: i64,
    /// The directory that keeps the damaged bytes, or the lost object.
    path: String,
    /// Why a restore couldn't load the records.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl SkipArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut skipped = Vec::new();
        let result = self.skip_everywhere(&mut skipped).await;
        // What was skipped before an error stays skipped, so the operator must see it.
        if result.is_ok() || !skipped.is_empty() {
            self.report(&skipped)?;
        }
        result
    }

    async fn skip_everywhere(&self, skipped: &mut Vec<Skipped>) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let (topic, partition) = self.partition.clone().unwrap_or_default();
        let (mut has_damage, mut result) = (false, Ok(()));
        for broker in brokers.ids() {
            let request = inspection_request();
            let response = match brokers.call(broker, &request).await {
                Err(_) if self.force => continue,
                response => response?,
            };
            accepted("looking for damaged records", response.error_code, None)?;
            let mut findings = findings_in(&response);
            findings.retain(|finding| self.restore || finding.topic == topic && finding.partition == partition);
            if findings.iter().any(|finding| finding.stops_restore) {
                has_damage = true;
                // A broker that loads for long must not hold up the others.
                result = result.and(self.skip_on(&mut brokers, broker, true, skipped).await);
            } else if !self.restore
                && findings
                    .iter()
                    .any(|finding| finding.kind() == FindingKind::RecordsDamaged)
            {
                has_damage = true;
                self.skip_on(&mut brokers, broker, false, skipped).await?;
            }
        }
        if !has_damage {
            bail!("no broker knows of damaged records in {}", self.subject());
        }
        result
    }

    fn subject(&self) -> String {
        match &self.partition {
            Some((topic, partition)) => format!("{topic}-{partition}"),
            None => "the restore".to_owned(),
        }
    }

    fn report(&self, skipped: &[Skipped]) -> Result<()> {
        self.output.write(&skipped, |skipped| {
            let lines = skipped.iter().map(|skipped| {
                let rest = match &skipped.reason {
                    Some(reason) => {
                        format!(", because {reason}. Their keys may have older values, and their transactions are torn")
                    }
                    None => format!(
                        ". Broker {} keeps what is left of them in {}",
                        skipped.broker, skipped.path
                    ),
                };
                format!(
                    "Skipped the offsets {} to {} of {}-{}{rest}.",
                    skipped.first_offset, skipped.last_offset, skipped.topic, skipped.partition
                )
            });
            match lines.collect::<Vec<_>>().join("\n") {
                text if text.is_empty() => format!("Repaired {}. No record had to be skipped.", self.subject()),
                text => text,
            }
        })
    }

    async fn skip_on(
        &self,
        brokers: &mut Brokers,
        broker: i32,
        in_restore: bool,
        skipped: &mut Vec<Skipped>,
    ) -> Result<()> {
        let (topic, partition) = self.partition.clone().unwrap_or_default();
        let call = SkipDamageRequest {
            topic,
            partition,
            force: self.force,
            restore_wait_ms: in_restore.then(|| self.connection.timeout_ms().unsigned_abs()),
        };
        let reply = SkipDamageRequest::reply_in(&brokers.call(broker, &call.request()).await?)?;
        let reply = reply.context("the broker can't skip damaged records")?;
        skipped.extend(reply.skipped.into_iter().map(|finding| Skipped {
            broker,
            topic: finding.topic,
            partition: finding.partition,
            first_offset: finding.start_offset,
            last_offset: finding.end_offset - 1,
            path: finding.path,
            reason: in_restore.then_some(finding.reason),
        }));
        let code = i16::try_from(reply.error_code).unwrap_or(-1);
        accepted(
            &format!("skipping records on broker {broker}"),
            code,
            Some(&reply.error_message),
        )?;
        Ok(())
    }
}
