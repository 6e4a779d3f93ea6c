//! `klamm mirror list` and `describe`.

use admin::advice::completed;
use admin::mirrors::{MirrorClient, MirrorStatus, State, Totals, bytes_text, counted, seconds_text};
use admin::printable::printable;
use admin::words::{or_dash, thousands};
use anyhow::Result;
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

use super::report::{findings_text, paragraphs};

const NO_MIRRORS: &str = "This cluster has no mirror.\nnext: `klamm mirror create NAME --from HOST:PORT`";
/// The last columns of each table.
const PROGRESS: [&str; 5] = ["state", "size", "left", "lag", "behind"];

/// `klamm mirror list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mirrors = MirrorClient::new(&self.connection, "", "").describe().await?;
        let rows = mirrors.iter().map(|mirror| {
            (
                [
                    mirror.name.clone(),
                    mirror.source.clone(),
                    mirror.topics.len().to_string(),
                ],
                mirror.state,
                mirror.totals,
            )
        });
        self.output.write(&mirrors, |mirrors| match mirrors.len() {
            0 => completed(NO_MIRRORS),
            _ => progress_table(["mirror", "source", "topics"], rows),
        })
    }
}

/// `klamm mirror describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// The mirror's name [default: all mirrors]
    name: Option<String>,
    /// Only these topics: names or regular expressions for whole names, separated by commas [default: all]
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// Show a row for each partition
    #[arg(long)]
    partitions: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl DescribeArgs {
    pub(super) async fn run(self) -> Result<()> {
        let [name, topics] = [&self.name, &self.topics].map(|text| text.as_deref().unwrap_or_default());
        let mirrors = MirrorClient::new(&self.connection, name, topics).describe().await?;
        self.output.write(&mirrors, |mirrors| match mirrors.len() {
            0 => completed(NO_MIRRORS),
            _ => paragraphs(mirrors.iter().map(|mirror| self.render(mirror))),
        })
    }

    fn render(&self, mirror: &MirrorStatus) -> String {
        let mut lines = vec![
            format!("Mirror:    {} ({})", mirror.name, mirror.state.name()),
            format!("Source:    {} (cluster {})", mirror.source, mirror.source_cluster_id),
        ];
        let settings = mirror.settings.iter().filter(|(key, _)| *key != "bootstrap.servers");
        for (index, (key, value)) in settings.enumerate() {
            lines.push(format!(
                "{:<11}{key}={value}",
                if index == 0 { "Settings:" } else { "" }
            ));
        }
        lines.push(format!("Progress:  {}", progress_text(mirror)));
        let rows = match mirror.state {
            State::Empty if self.topics.is_some() => "No topic of the mirror matches --topics.".to_owned(),
            State::Empty => completed(&format!("next: `klamm mirror start {}`", mirror.name)),
            _ if self.partitions => partition_table(mirror),
            _ => topic_table(mirror),
        };
        let head = Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n");
        paragraphs([head, rows, findings_text(&mirror.findings)])
    }
}

/// Bytes and time left during a copy, and otherwise the lag.
pub(super) fn progress_text(mirror: &MirrorStatus) -> String {
    let totals = &mirror.totals;
    let (copied, rate) = (bytes_text(totals.bytes_copied), bytes_text(mirror.bytes_per_second));
    match (mirror.state, mirror.seconds_left) {
        (State::Empty, _) => "nothing is copied".to_owned(),
        (State::Stopped, _) => "the topics take writes here".to_owned(),
        (_, Some(seconds)) => {
            let all = bytes_text(totals.bytes_copied.saturating_add(totals.bytes_left));
            format!("{copied} of about {all} at {rate}/s, {} left", seconds_text(seconds))
        }
        (_, None) if totals.is_caught_up => format!("caught up with {copied}, {}", lag_text(totals)),
        (_, None) => format!("{copied} copied, {}", lag_text(totals)),
    }
}

fn lag_text(totals: &Totals) -> String {
    let records = totals.lag_records.map_or_else(
        || "an unknown number of records".to_owned(),
        |lag| counted(lag, "record"),
    );
    format!("{records} and {} behind", seconds_text(totals.lag_seconds))
}

fn topic_table(mirror: &MirrorStatus) -> String {
    let rows = mirror.topics.iter().map(|topic| {
        (
            [topic.name.clone(), topic.partition_count.to_string()],
            topic.state,
            topic.totals,
        )
    });
    progress_table(["topic", "partitions"], rows)
}

fn partition_table(mirror: &MirrorStatus) -> String {
    let rows = mirror.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let cells = [
                topic.name.clone(),
                one.partition.to_string(),
                one.leader.to_string(),
                one.log_start_offset.to_string(),
                one.log_end_offset.to_string(),
                or_dash(one.source_end_offset),
                or_dash(one.stop_offset),
            ];
            (cells, one.state, one.totals)
        })
    });
    progress_table(
        [
            "topic",
            "partition",
            "leader",
            "start",
            "end",
            "source end",
            "stopped at",
        ],
        rows,
    )
}

fn progress_table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = ([String; N], State, Totals)>,
) -> String {
    let rows = rows.map(|(cells, state, totals)| {
        let lag = [
            totals.lag_records.map(|_| bytes_text(totals.bytes_left)),
            totals.lag_records.map(thousands),
            Some(seconds_text(totals.lag_seconds)),
        ];
        let lag = lag.map(|cell| or_dash(cell.filter(|_| state > State::Stopped)));
        cells
            .into_iter()
            .chain([state.name().to_owned(), bytes_text(totals.bytes_copied)])
            .chain(lag)
    });
    table(&[&header[..], &PROGRESS[..]].concat(), rows)
}
