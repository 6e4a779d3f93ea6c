//! `klamm cluster events`: shows what has happened in the cluster.

use admin::cluster::events::{KINDS, NO_LIST, NOT_LISTED, RecentEvents, events_call, events_in};
use admin::words::{or_dash, utc_text};
use anyhow::{Context as _, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};
use terminal::point_in_time::parse_start;
use wire::OwnCall as _;

/// The number of events in a table without `--since`.
const DEFAULT_LIMIT: u32 = 100;

/// `klamm cluster events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Only events from this time on, such as 12h or '2026-01-31 22:00 Europe/Berlin'. UTC unless it names a zone
    #[arg(long, value_name = "TIME", value_parser = parse_start)]
    since: Option<i64>,
    /// Only these kinds, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(KINDS.map(|(name, _)| name)))]
    kind: Vec<String>,
    /// Only so many of the newest events [default: 100 in a table without --since, else all]
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    last: Option<u32>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl EventsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let wants_all = self.since.is_some() || self.output.is_json();
        let limit = self.last.unwrap_or(if wants_all { 0 } else { DEFAULT_LIMIT });
        let kinds: Vec<&str> = self.kind.iter().map(String::as_str).collect();
        let request = events_call(self.since.unwrap_or(0), &kinds, limit).request();
        let recent = events_in(&self.connection.call(&request).await?)?
            .with_context(|| format!("this cluster has no list of events: {NO_LIST}"))?;
        self.output.write(&recent, |recent| text(recent, self.since))
    }
}

fn text(recent: &RecentEvents, since_ms: Option<i64>) -> String {
    let second = |ms: i64| utc_text(ms - ms.rem_euclid(1_000));
    let rows = recent.events.iter().map(|event| {
        let text = match event.partitions.as_slice() {
            [] => event.text.clone(),
            names => format!("{} (e.g. {})", event.text, names.join(", ")),
        };
        [
            second(event.time_ms),
            event.kind.to_owned(),
            or_dash(event.author()),
            text,
        ]
    });
    let list = match (recent.events.is_empty(), since_ms) {
        (true, Some(since_ms)) => format!("No events to show since {}.", second(since_ms)),
        (true, None) => "No events to show.".to_owned(),
        (false, _) => table(&["time", "kind", "by", "event"], rows),
    };
    let mut lines = vec![format!(
        "{list}\n\nThe cluster has kept events since {}.",
        second(recent.kept_since_ms)
    )];
    for (kind, after_ms) in &recent.complete_after_ms {
        lines.push(format!(
            "The kind {kind} has reached its limit, and is complete only after {}.",
            utc_text(*after_ms)
        ));
    }
    if recent.omitted > 0 {
        lines.push(format!(
            "Older events left out: {}. Use --since or -n to see them.",
            recent.omitted
        ));
    }
    lines.extend(recent.cautions().into_iter().chain([NOT_LISTED]).map(str::to_owned));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_list_says_what_it_may_lack() {
        let recent = RecentEvents {
            complete_after_ms: [("config", 60_000)].into(),
            filtered: true,
            stale: true,
            ..RecentEvents::default()
        };
        let shown = text(&recent, None);
        for part in [
            "config has reached its limit",
            "Your ACLs",
            "no active controller",
            NOT_LISTED,
        ] {
            assert!(shown.contains(part), "{shown}");
        }
    }
}
