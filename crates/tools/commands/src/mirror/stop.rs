//! `klamm mirror stop`: the planned cutover, and the forced one after the source is lost.

use std::time::Duration;

use admin::mirrors::{MirrorStatus, State, StopOutcome, StopTimes, counted, force_stop, planned_stop, seconds_text};
use anyhow::{Result, ensure};
use clap::Args;
use terminal::duration::parse_duration;
use terminal::output::note;
use terminal::stop_signal::StopSignal;

use super::arguments::Selected;
use super::report::{findings_text, listed, paragraphs};
use super::waiting::Waiting;
use crate::question::confirm;

/// `klamm mirror stop`.
#[derive(Debug, Args)]
pub struct StopArgs {
    /// For how long the source must have had no write and no commit on the topics
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration, conflicts_with = "force")]
    quiet_for: Duration,
    /// Give up after this time, and mirror the topics again. Ctrl-C does that at once
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration, conflicts_with = "force")]
    within: Duration,
    /// Stop at once, without the source. Records that aren't copied yet stay behind
    #[arg(long)]
    force: bool,
    /// Don't ask before a forced stop
    #[arg(short, long, requires = "force")]
    yes: bool,
    #[command(flatten)]
    selected: Selected,
}

impl StopArgs {
    pub(super) async fn run(self) -> Result<()> {
        let outcome = if self.force {
            self.forced().await?
        } else {
            self.planned().await?
        };
        let written = self.selected.mirror.output.write(&outcome, |outcome| {
            paragraphs([findings_text(&outcome.findings), self.verdict(outcome)])
        });
        ensure!(
            outcome.is_done,
            "the stop has given up: run it again when the source's clients have stopped, or with --force if the source is lost"
        );
        written
    }

    async fn planned(&self) -> Result<StopOutcome> {
        ensure!(
            self.quiet_for < self.within,
            "--within must be longer than --quiet-for, which is {:?}",
            self.quiet_for
        );
        let (signal, mut waiting, mut is_first) = (StopSignal::listen()?, Waiting::begin(), true);
        let times = StopTimes {
            quiet_for: self.quiet_for,
            within: self.within,
        };
        let cancelled = async {
            signal.received().await;
            note("Giving up, and resuming the topics.");
        };
        planned_stop(&mut self.selected.client(), times, cancelled, |findings| {
            if std::mem::take(&mut is_first) {
                let time = seconds_text(self.within.as_secs_f64());
                note(&format!(
                    "Stopping. It gives up after {time}, or with Ctrl-C. Producers that come here must retry until it ends.\n\
                     Those with few retries, as KafkaJS has by default, would drop records: start them after the stop.\n"
                ));
            }
            waiting.show(findings);
        })
        .await
    }

    async fn forced(&self) -> Result<StopOutcome> {
        let mut client = self.selected.client();
        let mirror = client.status().await?;
        if mirror.state > State::Stopped {
            note(&losses(&mirror));
            if !self.yes {
                confirm("Stop without the source?")?;
            }
        }
        force_stop(&mut client).await
    }

    fn verdict(&self, outcome: &StopOutcome) -> String {
        let stopped = listed(&outcome.stopped, "topic");
        if !outcome.is_done {
            let others = (!outcome.stopped.is_empty()).then(|| format!("\nSTOPPED, and open for writes: {stopped}."));
            format!(
                "MIRRORING again, and closed to producers: {}.{}",
                listed(&outcome.resumed, "topic"),
                others.unwrap_or_default()
            )
        } else if outcome.stopped.is_empty() {
            "The mirror has no topics, and takes no new ones.".to_owned()
        } else {
            format!(
                "Stopped {stopped}. Producers can write here now.\nnext: move the remaining clients. {} reports records that only the source has",
                self.selected.command("describe")
            )
        }
    }
}

/// What a forced stop gives up, as far as this cluster knows.
fn losses(mirror: &MirrorStatus) -> String {
    let topics = mirror.topics.iter().filter(|topic| topic.state != State::Stopped);
    let names: Vec<String> = topics.clone().map(|topic| topic.name.clone()).collect();
    let partitions = topics.flat_map(|topic| &topic.partitions);
    let open = partitions.filter(|partition| partition.open_transactions > 0).count();
    let missing = match mirror.totals.lag_records {
        Some(lag) => format!(
            "{} known to be missing, and all that the source got in the last {}",
            counted(lag, "record"),
            seconds_text(mirror.totals.lag_seconds)
        ),
        None => format!(
            "an unknown number of records, from the last {} or longer",
            seconds_text(mirror.totals.lag_seconds)
        ),
    };
    let mut lines = vec![
        format!(
            "A forced stop of {} doesn't wait for the source.",
            listed(&names, "topic")
        ),
        format!("- At risk: {missing}."),
        "- Groups repeat the records that they have read since their offsets were last copied.".to_owned(),
    ];
    if open > 0 {
        lines.push(format!(
            "- Open transactions in {} are aborted, although other partitions may have them as committed.",
            counted(open, "partition")
        ));
    }
    lines.join("\n") + "\n"
}
