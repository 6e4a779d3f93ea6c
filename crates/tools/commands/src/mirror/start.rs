//! `klamm mirror start`: shows the plan, starts the topics, and may wait until they have caught up.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::advice::completed;
use admin::mirrors::{Call, Meaning, MirrorClient, Severity, StartMirror, State, TopicStatus, counted};
use anyhow::{Result, bail, ensure};
use clap::Args;
use terminal::output::{note, table, write_line};

use super::arguments::Selected;
use super::describe::progress_text;
use super::report::{Cut, Report, findings_text, listed, paragraphs};
use super::waiting::Waiting;
use crate::question::confirm;

/// The pause between two looks at the progress.
const POLL: Duration = Duration::from_millis(200);
/// Problems count after this time. Until then, leaders may be creating their logs or ending a truncation.
const SETTLING: Duration = Duration::from_secs(5);
/// A partition counts for this long after it was caught up. Under steady writes, all of them rarely are at one moment.
const RECENT: Duration = Duration::from_secs(5);
/// The rows of the table of cuts. JSON has them all.
const CUTS_SHOWN: usize = 20;

/// `klamm mirror start`.
#[derive(Debug, Args)]
pub struct StartArgs {
    /// Only show the plan, and exit with code 0 if the start would work
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Start the topics that can start, even if the plan shows problems
    #[arg(long)]
    force: bool,
    /// Also follow in topics that both clusters have from each other, and drop the records that the source lacks
    #[arg(long)]
    truncate: bool,
    /// Don't ask before --truncate drops records, or closes topics to producers
    #[arg(short, long, requires = "truncate")]
    yes: bool,
    /// Show the progress until the topics have caught up. Ctrl-C ends only the display
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    selected: Selected,
}

impl StartArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (mut client, output) = (self.selected.client(), &self.selected.mirror.output);
        let mut call = StartMirror {
            validate_only: true,
            truncate: self.truncate,
            cuts: Vec::new(),
            force: self.force,
        };
        let reply = client.call(Call::Start(call.clone())).await?;
        (call.validate_only, call.cuts) = (false, reply.cuts.clone());
        let plan = Report::from(reply);
        if self.dry_run || !plan.is_done {
            let verdict = if plan.is_done {
                "The mirror can start. Nothing was changed."
            } else {
                ""
            };
            output.write(&plan, |plan| {
                paragraphs([
                    plan.outlook(),
                    closed_text(plan),
                    cuts_text(&plan.cuts),
                    verdict.to_owned(),
                ])
            })?;
            let force = if self.truncate {
                ""
            } else {
                ". --force starts the topics that can start"
            };
            ensure!(
                plan.is_done,
                "nothing was started: see to the findings, or choose other topics with --topics{force}"
            );
            return Ok(());
        }
        self.announce(&plan)?;
        let mut report = Report::from(client.call(Call::Start(call)).await?);
        let mut news = report.findings.clone();
        news.retain(|finding| !plan.findings.contains(finding));
        let verdict = if report.is_done {
            self.verdict(&report)
        } else {
            String::new()
        };
        // A broker that hasn't truncated a partition reports it as a new finding.
        let is_uncut = self.truncate && news.iter().any(|finding| finding.severity > Severity::Note);
        report.is_done &= !is_uncut && (self.force || !report.has(Severity::Blocking));
        output.write(&report, |_| paragraphs([findings_text(&news), verdict]))?;
        ensure!(report.is_done, "a part of the plan wasn't carried out");
        if self.wait {
            self.catch_up(&mut client).await
        } else {
            Ok(())
        }
    }

    fn announce(&self, plan: &Report) -> Result<()> {
        self.say(&format!("{}\n", plan.outlook()))?;
        let warning = paragraphs([closed_text(plan), cuts_text(&plan.cuts)]);
        if !warning.is_empty() {
            note(&format!("{warning}\n"));
        }
        let mut meanings = plan.findings.iter().map(|it| Meaning::parse(&it.text, &it.hint));
        let is_passed = meanings.any(|meaning| meaning == Meaning::PassedBySource);
        if self.yes || (warning.is_empty() && !is_passed) {
            Ok(())
        } else if plan.cuts.is_empty() && !is_passed {
            confirm("Close these topics to producers?")
        } else {
            confirm("Drop these records?")
        }
    }

    fn verdict(&self, report: &Report) -> String {
        let started = match report.topics.as_slice() {
            [] => "The mirror runs".to_owned(),
            topics => format!("Started {}", listed(topics, "topic")),
        };
        let next = (!self.wait).then(|| format!("\nnext: {} shows the progress", self.selected.command("describe")));
        format!(
            "{started}. New topics of the source that match start by themselves.{}",
            next.unwrap_or_default()
        )
    }

    async fn catch_up(&self, client: &mut MirrorClient) -> Result<()> {
        let (mut waiting, began) = (Waiting::begin(), Instant::now());
        let mut seen = CaughtUp::default();
        loop {
            let mirror = client.status().await?;
            let behind: Vec<_> = mirror
                .topics
                .iter()
                .filter(|topic| !seen.note(topic, began.elapsed()))
                .collect();
            if behind.is_empty() {
                waiting.progress.clear();
                if !mirror.findings.is_empty() {
                    note(&format!("{}\n", findings_text(&mirror.findings)));
                }
                return self.say(&format!(
                    "Progress: {}\nnext: {}",
                    progress_text(&mirror),
                    self.selected.command("check")
                ));
            }
            if began.elapsed() > SETTLING {
                waiting.show(&mirror.findings);
                if behind
                    .iter()
                    .all(|topic| matches!(topic.state, State::Failed | State::Paused))
                {
                    let names = Vec::from_iter(behind.iter().map(|topic| topic.name.clone()));
                    bail!(
                        "{} can't catch up while FAILED or PAUSED: see {}",
                        listed(&names, "topic"),
                        self.selected.command("describe")
                    );
                }
            }
            waiting
                .progress
                .show(mirror.totals.fraction(), 0, |_| progress_text(&mirror));
            tokio::time::sleep(POLL).await;
        }
    }

    /// Writes a text for people, unless the output is JSON.
    fn say(&self, text: &str) -> Result<()> {
        if self.selected.mirror.output.is_json() {
            Ok(())
        } else {
            write_line(text)
        }
    }
}

/// When each partition was last seen caught up, since the wait began.
#[derive(Debug, Default)]
struct CaughtUp(BTreeMap<String, BTreeMap<i32, Duration>>);

impl CaughtUp {
    /// Whether each partition of the topic was caught up recently, and has had no problem since.
    fn note(&mut self, topic: &TopicStatus, now: Duration) -> bool {
        let times = self.0.entry(topic.name.clone()).or_default();
        let before = std::mem::take(times);
        for one in topic
            .partitions
            .iter()
            .filter(|one| one.problem.is_none() && one.state != State::Paused)
        {
            let recent = before.get(&one.partition).copied().filter(|at| now <= *at + RECENT);
            times.extend(
                one.totals
                    .is_caught_up
                    .then_some(now)
                    .or(recent)
                    .map(|at| (one.partition, at)),
            );
        }
        topic.totals.is_caught_up || times.len() == topic.partition_count as usize
    }
}

fn closed_text(report: &Report) -> String {
    match &report.plan {
        Some(plan) if !plan.closed_topics.is_empty() => format!(
            "--truncate closes {} to the producers here. To leave topics that have moved, name the others with --topics.",
            listed(&plan.closed_topics, "topic")
        ),
        Some(_) | None => String::new(),
    }
}

fn cuts_text(cuts: &[Cut]) -> String {
    if cuts.is_empty() {
        return String::new();
    }
    let count = |cut: &Cut| cut.log_end_offset - cut.offset;
    let rows = cuts.iter().take(CUTS_SHOWN).map(|cut| {
        [
            cut.topic.clone(),
            cut.partition.to_string(),
            format!("{} to {}", cut.offset, cut.log_end_offset - 1),
            count(cut).to_string(),
        ]
    });
    let more = if cuts.len() > CUTS_SHOWN {
        "\n… --dry-run --output json lists all partitions"
    } else {
        ""
    };
    format!(
        "--truncate drops up to {} in {}. The source lacks them, so this may be their only copy.\n\
         Save them first with {} if you need them.\n{}{more}",
        counted(cuts.iter().map(count).sum::<i64>(), "record"),
        counted(cuts.len(), "partition"),
        completed("`klamm consume`"),
        table(&["topic", "partition", "offsets", "count"], rows)
    )
}

#[cfg(test)]
mod tests {
    use admin::mirrors::MirrorStatus;
    use metadata::proto::{MirrorDescription, MirrorPartition, MirrorTopicDescription};

    use super::*;

    #[test]
    fn busy_partitions_need_not_catch_up_at_the_same_moment() {
        let mut seen = CaughtUp::default();
        let mut look = |caught_up: i32, second| {
            let partitions = (0..2).map(|partition| MirrorPartition {
                partition,
                is_following: true,
                lag_records: Some(i64::from(partition != caught_up)),
                ..MirrorPartition::default()
            });
            let topic = MirrorTopicDescription {
                partition_count: 2,
                partitions: partitions.collect(),
                ..MirrorTopicDescription::default()
            };
            let mirror = MirrorStatus::from(MirrorDescription {
                topics: vec![topic],
                ..MirrorDescription::default()
            });
            seen.note(&mirror.topics[0], Duration::from_secs(second))
        };
        assert_eq!([look(0, 0), look(1, 9), look(0, 10)], [false, false, true]);
    }
}
