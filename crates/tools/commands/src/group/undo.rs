//! `klamm group undo`, and the hint at it after a reset or a deletion.

use admin::brokers::Brokers;
use admin::groups::{ResetPlan, SavedChange, saved_offsets};
use admin::words::utc_text;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::point_in_time::parse_start;
use types::shell;

use super::reset_offsets::plan_text;

/// `klamm group undo`.
#[derive(Debug, Args)]
pub struct UndoArgs {
    /// The group; it may be deleted, and must have no members
    name: String,
    /// Undo all changes from this time on: a time from the list, or an age as in 10m [default: the latest change]
    #[arg(long, value_name = "TIME", value_parser = parse_start)]
    at: Option<i64>,
    /// Commit the saved offsets [default: only show them]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Undone {
    #[serde(flatten)]
    plan: ResetPlan,
    changes: Vec<SavedChange>,
}

impl UndoArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let saved = saved_offsets(&mut brokers, &self.name).await?;
        let mut plan = saved.plan(&mut brokers, self.at).await?;
        for warning in plan
            .reset
            .warnings
            .iter()
            .chain(plan.obstacle.iter().filter(|_| !self.execute))
        {
            note(&format!("warning: {warning}"));
        }
        if self.execute {
            plan.execute(&mut brokers).await?;
        }
        let result = Undone {
            plan: plan.reset,
            changes: saved.changes(),
        };
        self.output.write(&result, |result| {
            let rows = result.changes.iter().enumerate().map(|(position, change)| {
                let is_undone = self.at.map_or(position == 0, |at| change.time_ms >= at);
                [
                    utc_text(change.time_ms),
                    change.cause.to_owned(),
                    Vec::from_iter(change.topics.iter().cloned()).join(","),
                    change.partitions.to_string(),
                    utc_text(change.deadline_ms),
                    (if is_undone { "yes" } else { "no" }).to_owned(),
                ]
            });
            let changes = table(&["time", "change", "topics", "partitions", "until", "undo"], rows);
            format!("{changes}\n\n{}", plan_text(&result.plan))
        })
    }
}

/// Tells how to undo a change, if the coordinator has saved something for it.
#[derive(Debug)]
pub(super) struct UndoHint {
    group: String,
    /// The time of the latest earlier change. `None` if the cluster doesn't tell.
    known_ms: Option<i64>,
}

impl UndoHint {
    /// Call this before the change.
    pub(super) async fn prepare(brokers: &mut Brokers, group: &str) -> Self {
        let saved = saved_offsets(brokers, group).await.ok();
        Self {
            group: group.to_owned(),
            known_ms: saved.map(|saved| saved.changes().first().map_or(i64::MIN, |change| change.time_ms)),
        }
    }

    /// Call this after the change.
    pub(super) async fn show(self, brokers: &mut Brokers) {
        if let Some(known_ms) = self.known_ms
            && let Ok(saved) = saved_offsets(brokers, &self.group).await
            && let Some(change) = saved.changes().iter().rfind(|change| change.time_ms > known_ms)
        {
            let group = shell::name(&self.group);
            let (until, at) = (utc_text(change.deadline_ms), utc_text(change.time_ms));
            let command = admin::advice::completed(&format!("`klamm group undo {group} --at {at} --execute`"));
            note(&format!(
                "to take this back until {until}: {}",
                command.trim_matches('`')
            ));
        }
    }
}
