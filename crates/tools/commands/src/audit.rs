//! `klamm audit`: shows who has logged in, was denied, or has read, written or changed something.

use admin::audit::{AuditQuery, AuditTrail, KINDS, NO_TRAIL, amounts, author, to_second};
use admin::brokers::Brokers;
use admin::words::or_dash;
use anyhow::{Context as _, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};
use terminal::point_in_time::parse_start;

/// `klamm audit`.
#[derive(Debug, Args)]
pub struct AuditArgs {
    /// Only records from this time on, such as 7d or '2026-01-31 22:00 Europe/Berlin'. UTC unless it names a zone
    #[arg(long, value_name = "TIME", value_parser = parse_start, default_value = "1d")]
    since: i64,
    /// Only what this user did
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only what concerns this topic, its schemas or its ACLs
    #[arg(short = 't', long, value_name = "NAME")]
    topic: Option<String>,
    /// Only what concerns this group
    #[arg(short = 'g', long, value_name = "NAME")]
    group: Option<String>,
    /// Only these kinds, separated by commas. Gaps are always shown
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(KINDS.map(|(name, _)| name)))]
    kind: Vec<String>,
    /// Only so many of the newest records
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    last: u32,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl AuditArgs {
    /// Runs the command.
    pub async fn run(self) -> Result<()> {
        let query = AuditQuery {
            since_ms: self.since,
            user: self.user,
            topic: self.topic,
            group: self.group,
            kinds: self.kind,
            limit: self.last as usize,
        };
        let trail = query.search(&mut Brokers::reach(&self.connection).await?).await?;
        let trail = trail.with_context(|| format!("this cluster has no audit trail. {NO_TRAIL}"))?;
        self.output.write(&trail, |trail| text(trail, query.since_ms))
    }
}

fn text(trail: &AuditTrail, since_ms: i64) -> String {
    let rows = trail.records.iter().map(|record| {
        let what = match amounts(record) {
            amounts if amounts.is_empty() => record.message.clone(),
            amounts => format!("{} ({amounts})", record.message),
        };
        let kind = record.metadata.event_code.clone();
        [to_second(record.time), kind, or_dash(author(record)), what]
    });
    let list = match trail.records.is_empty() {
        true => format!("No records match since {}.", to_second(since_ms)),
        false => table(&["time", "kind", "by", "what"], rows),
    };
    let mut lines = vec![list, String::new()];
    if let Some(start_ms) = trail.kept_since_ms {
        lines.push(format!(
            "The oldest record of the trail is from {}.",
            to_second(start_ms)
        ));
    }
    if trail.omitted > 0 {
        lines.push(format!(
            "Older matches left out: {}. Use -n to see them.",
            trail.omitted
        ));
    }
    if trail.gaps > 0 {
        lines.push(format!("Gaps in the searched time: {}.", trail.gaps));
    }
    lines.extend_from_slice(&trail.cautions);
    lines.join("\n")
}
