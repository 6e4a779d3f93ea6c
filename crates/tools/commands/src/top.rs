//! `klamm top`: shows which clients and topics load the brokers, and the command that sets a quota.

use std::io::{IsTerminal as _, stdout};
use std::time::Duration;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::explain::explain;
use admin::mirrors::bytes_text;
use admin::printable::printable;
use admin::usage::{By, LOAD_RULE, NO_USAGE, Order, UsageReport};
use admin::words::join_ids;
use anyhow::{Context as _, Result};
use clap::Args;
use metadata::proto::Usage;
use serde::Serialize;
use terminal::choices::Choice as _;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table, write_bytes, write_line};

const REFRESH: Duration = Duration::from_secs(2);
/// So many rows fit on a terminal of 24 lines.
const TABLE_ROWS: usize = 14;
/// Moves the cursor home and erases below it. The last table stays after Ctrl-C, so that its command can be copied.
const CLEAR: &str = "\x1b[H\x1b[J";

/// `klamm top`.
#[derive(Debug, Args)]
pub struct TopArgs {
    /// What a row stands for
    #[arg(long, value_parser = By::parser(), default_value = "client")]
    by: By,
    /// The column to sort by
    #[arg(long, value_parser = Order::parser(), default_value = "load")]
    sort: Order,
    /// Ask only this broker
    #[arg(long, value_name = "ID")]
    node: Option<i32>,
    /// The most rows to show [default: 14, and all in JSON]
    #[arg(short = 'n', long, value_name = "ROWS")]
    limit: Option<usize>,
    /// Print one table and exit, also on a terminal
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Shown {
    #[serde(flatten)]
    report: UsageReport,
    quota_effect: Option<String>,
    quota_command: Option<String>,
}

impl TopArgs {
    /// Runs the command. A single table that lacks a broker ends with an error.
    pub async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let first = self.ask(&mut brokers).await?;
        if self.once || self.output.is_json() || !stdout().is_terminal() {
            self.output.write(&first, |shown| self.render(shown))?;
            return Ok(first.report.check.into_result()?);
        }
        let mut latest = Ok(first);
        loop {
            write_bytes(CLEAR)?;
            write_line(
                &latest
                    .as_ref()
                    .map_or_else(|error| completed(&explain(error)), |shown| self.render(shown)),
            )?;
            tokio::time::sleep(REFRESH).await;
            if !latest.is_ok_and(|shown| shown.report.check.is_yes()) {
                // A broker may have come or moved. If this fails, the next table names the cause.
                let _ = brokers.refresh(Some(&[])).await;
            }
            latest = self.ask(&mut brokers).await;
        }
    }

    async fn ask(&self, brokers: &mut Brokers) -> Result<Shown> {
        let mut report = UsageReport::ask(brokers, self.by, self.node).await?.context(NO_USAGE)?;
        report
            .rows
            .sort_by(|a, b| b.rank(self.sort).total_cmp(&a.rank(self.sort)));
        let limit = self
            .limit
            .unwrap_or(if self.output.is_json() { usize::MAX } else { TABLE_ROWS });
        for row in report.rows.split_off(limit.min(report.rows.len())) {
            report.others_per_second += row.per_second;
        }
        let advice = report.rows.first().and_then(|first| report.advice(first, self.sort));
        let quota_command = advice.as_ref().map(|advice| {
            let line = CommandLine::new(&self.connection, ["quota", "set"]).name(&advice.quota);
            let options = advice.options.iter();
            options
                .fold(line, |line, (option, name)| line.option(option, name))
                .to_string()
        });
        Ok(Shown {
            report,
            quota_effect: advice.map(|advice| advice.effect),
            quota_command,
        })
    }

    fn render(&self, shown: &Shown) -> String {
        let (report, names) = (&shown.report, self.by.headings());
        let mut rows = Vec::from_iter(report.rows.iter().map(|row| cells(row.names.cells(), &row.per_second)));
        if !report.others_per_second.is_none() {
            let mut others = vec!["(others)".to_owned()];
            others.resize(names.len(), "-".to_owned());
            rows.push(cells(others, &report.others_per_second));
        }
        let header = [names, &["in", "out", "requests", "connects", "throttle"]].concat();
        let noun = if report.brokers.len() == 1 { "broker" } else { "brokers" };
        let mut lines = vec![format!("Per second, on {noun} {}", join_ids(&report.brokers))];
        if self.sort == Order::Load {
            lines.push(format!("Sorted by load: {LOAD_RULE}"));
        }
        for part in report.check.unchecked() {
            lines.push(printable(&part.to_string().replace('\n', "; ")).into_owned());
        }
        lines.extend([String::new(), table(&header, rows)]);
        if let (Some(effect), Some(command)) = (&shown.quota_effect, &shown.quota_command) {
            lines.push(format!("\n{effect}:\n  {command}"));
        } else if matches!(self.by, By::Topic | By::Policy) {
            lines.push("\nQuotas apply to clients. --by client-topic shows those of each topic.".to_owned());
        }
        lines.join("\n")
    }
}

fn cells(mut names: Vec<String>, usage: &Usage) -> Vec<String> {
    names.extend([usage.bytes_in, usage.bytes_out].map(|bytes| bytes_text(bytes as u64)));
    names.extend([usage.requests, usage.connections].map(|count| format!("{count:.1}")));
    names.push(format!("{:.0} ms", usage.throttle_ms));
    names
}
