//! `klamm mirror copy-back`. The exit code is 0 if clients can return to the source.

use admin::advice::completed;
use admin::mirrors::{CopiedBack, Further, ReturningGroups, copy_back, counted};
use admin::words::thousands;
use anyhow::{Result, ensure};
use clap::Args;
use terminal::choices::Choice as _;
use terminal::output::table;
use terminal::progress::Progress;
use types::Answer;

use super::arguments::{Selected, SourceAccess};
use super::report::{findings_text, listed, paragraphs};

/// `klamm mirror copy-back`.
#[derive(Debug, Args)]
pub struct CopyBackArgs {
    #[command(flatten)]
    source: SourceAccess,
    /// Only read both clusters, and show what would be written
    #[arg(long)]
    dry_run: bool,
    /// What to do with groups that are further on the source than they are here [default: refuse]
    #[arg(long, value_parser = Further::parser(), value_name = "ACTION")]
    further: Option<Further>,
    /// Copy records even if the source's ACLs let more users read them
    #[arg(long)]
    accept_new_readers: bool,
    #[command(flatten)]
    selected: Selected,
}

impl CopyBackArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (mirror, named) = (self.selected.client().status().await?, &self.selected.mirror);
        ensure!(
            !mirror.topics.is_empty(),
            "no topic is selected: `klamm mirror describe {}` shows the mirror's topics",
            named.name
        );
        let mut sides = self.source.connect(&named.connection, &mirror).await?;
        let groups = ReturningGroups::of(&mut self.selected.client(), &mut sides, &mirror, self.further).await?;
        let result = copy_back(
            &mut sides,
            &mirror,
            self.selected.pattern(),
            &groups,
            self.accept_new_readers,
            !self.dry_run,
            &mut Progress::begin(),
        )
        .await?;
        let written = named.output.write(&result, |result| {
            paragraphs([
                topic_table(result),
                findings_text(&result.findings),
                completed(&self.verdict(result)),
            ])
        });
        ensure!(!result.is_refused, "nothing was written to the source");
        ensure!(
            result.check.answer() != Answer::Unchecked,
            "not everything could be checked"
        );
        ensure!(
            result.is_done,
            "the source may still lack something: another run copies only the rest"
        );
        written
    }

    fn verdict(&self, result: &CopiedBack) -> String {
        let records = counted(result.topics.values().map(|topic| topic.records).sum::<u64>(), "record");
        let records = match result.topics.values().map(|topic| topic.deleted_keys).sum::<u64>() {
            0 => records,
            keys => format!("{records} and the deletion of {}", counted(keys, "key")),
        };
        let what = format!(
            "{records} to the source, and set the offsets of {}",
            listed(&result.groups, "group")
        );
        if result.is_refused {
            String::new()
        } else if self.dry_run {
            format!("Would copy {what}. Nothing was changed.")
        } else if result.is_done {
            let has_copies = result
                .topics
                .values()
                .any(|topic| topic.records + topic.earlier_records + topic.deleted_keys > 0);
            let alert = if has_copies {
                " Until `klamm mirror delete`, the copies count as offsets beyond the stop."
            } else {
                ""
            };
            let first = if result.topics.values().any(|topic| topic.is_shifted) {
                "delete the state directories of Streams jobs, and "
            } else {
                ""
            };
            format!("Copied {what}.{alert}\nnext: {first}restart the clients with the source's address")
        } else {
            format!("Copied {what}.")
        }
    }
}

fn topic_table(result: &CopiedBack) -> String {
    if result.topics.is_empty() {
        return String::new();
    }
    let rows = result.topics.iter().map(|(name, topic)| {
        let offsets = if topic.is_shifted { "shifted" } else { "the same" };
        [
            name.clone(),
            thousands(topic.records),
            thousands(topic.earlier_records),
            offsets.to_owned(),
        ]
    });
    table(&["topic", "records", "copied earlier", "offsets on the source"], rows)
}
