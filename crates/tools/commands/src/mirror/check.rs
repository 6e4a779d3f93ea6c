//! `klamm mirror check`. The exit code is 0 if nothing is missing.

use admin::explain::explain;
use admin::mirrors::{
    Call, CheckMirror, Compared, Finding, MirrorReply, Severity, bytes_text, check_of, compare_records, counted,
    shared_producer_ids,
};
use anyhow::{Result, bail};
use clap::Args;
use terminal::progress::Progress;
use types::Answer;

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
        let (mut report, mirror) = (Report::from(MirrorReply::default()), &self.selected.mirror);
        let looked = self.look(&mut report).await;
        let text = paragraphs([
            report.outlook(),
            report.compared.as_ref().map(compared_text).unwrap_or_default(),
        ]);
        let subject = format!("mirror {}", mirror.name);
        if let Err(error) = &looked {
            report.findings.push(Finding::unchecked(&subject, explain(error), ""));
        }
        let check = check_of(&report.findings);
        let answer = check.answer();
        (report.is_done, report.check) = (check.is_yes(), Some(check));
        let written = mirror
            .output
            .write(&report, |report| paragraphs([text, self.verdict(report)]));
        looked.map_err(|error| error.context(format!("couldn't check {subject}")))?;
        match answer {
            Answer::Yes => written,
            Answer::Unchecked => bail!("couldn't check everything, so something may be missing"),
            Answer::No if report.has(Severity::Blocking) => bail!("the check has failed: fix the listed problems"),
            Answer::No => bail!("something is still missing: run the check again in a moment"),
        }
    }

    /// After an error, the report has what was found until then.
    async fn look(&self, report: &mut Report) -> Result<()> {
        let (mut client, connection) = (self.selected.client(), &self.selected.mirror.connection);
        *report = Report::from(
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
            report.compared =
                Some(compare_records(&mut sides, &mirror, &mut report.findings, &mut Progress::begin()).await?);
        }
        Ok(())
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
