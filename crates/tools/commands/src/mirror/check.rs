//! `klamm mirror check`. The exit code is 0 if nothing is missing.

use admin::mirrors::{
    Call, CheckMirror, Compared, Severity, bytes_text, compare_records, counted, shared_producer_ids,
};
use anyhow::{Result, ensure};
use clap::Args;

use super::arguments::{Selected, SourceAccess};
use super::report::{Report, listed, paragraphs};

/// `klamm mirror check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Only check whether this group can move now: it has left the source, and its last offsets are here
    #[arg(long = "group", value_name = "ID")]
    groups: Vec<String>,
    /// Also read both clusters, and compare every batch, or the last value of each key where compaction has run
    #[arg(long)]
    records: bool,
    #[command(flatten)]
    source: SourceAccess,
    #[command(flatten)]
    selected: Selected,
}

impl CheckArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (mut client, connection) = (self.selected.client(), &self.selected.mirror.connection);
        let mut report = Report::from(
            client
                .call(Call::Check(CheckMirror {
                    groups: self.groups.clone(),
                }))
                .await?,
        );
        if self.groups.is_empty() {
            report
                .findings
                .extend(shared_producer_ids(connection, &report.topics).await);
        }
        if self.records {
            let mirror = client.status().await?;
            let mut sides = self.source.connect(connection, &mirror).await?;
            report.compared = Some(compare_records(&mut sides, &mirror, &mut report.findings).await?);
        }
        report.is_done &= !report.has(Severity::Blocking) && !report.has(Severity::Waiting);
        let written = self.selected.mirror.output.write(&report, |report| {
            paragraphs([
                report.outlook(),
                report.compared.as_ref().map(compared_text).unwrap_or_default(),
                self.verdict(report),
            ])
        });
        ensure!(
            !report.has(Severity::Blocking),
            "the check has failed: see to what needs care"
        );
        ensure!(
            report.is_done,
            "something is still missing: run the check again in a moment"
        );
        written
    }

    fn verdict(&self, report: &Report) -> String {
        match self.groups.as_slice() {
            _ if !report.is_done => String::new(),
            [] => format!("Nothing is missing in {}.", listed(&report.topics, "topic")),
            groups => format!("{} can move to this cluster now.", listed(groups, "group")),
        }
    }
}

fn compared_text(compared: &Compared) -> String {
    let same = format!(
        "The records are the same in {}: {} byte for byte",
        counted(compared.partitions, "partition"),
        bytes_text(compared.bytes)
    );
    match compared.by_last_value {
        0 => format!("{same}."),
        count => format!(
            "{same}, and the last value of each key in {}.",
            counted(count, "compacted partition")
        ),
    }
}
