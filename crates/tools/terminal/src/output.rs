//! Results on standard output: tables for people, JSON for programs.

use std::io::{self, Write as _};

use admin::advice::completed;
use admin::explain::explain;
use admin::printable::{printable, printable_lines};
use anyhow::Result;
use clap::{Args, ValueEnum};
use comfy_table::{ContentArrangement, Table, presets};
use serde::Serialize;

/// The format in which a command prints its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// A table, for people to read.
    Table,
    /// JSON, for programs to parse.
    Json,
}

/// The `--output` option, which selects the format of a result.
#[derive(Debug, Args)]
pub struct Output {
    /// The output format
    #[arg(short = 'o', long, value_enum, default_value = "table")]
    output: OutputFormat,
}

impl Output {
    /// Whether the format is JSON.
    pub fn is_json(&self) -> bool {
        self.output == OutputFormat::Json
    }

    /// Writes the result in the chosen format.
    pub fn write<T: Serialize>(&self, result: &T, table: impl FnOnce(&T) -> String) -> Result<()> {
        let text = match self.output {
            OutputFormat::Json => serde_json::to_string_pretty(result)?,
            OutputFormat::Table => table(result),
        };
        write_line(text.trim_end_matches('\n'))
    }
}

/// Writes text and a line feed to standard output. Control characters other than line feeds and tabs are escaped.
pub fn write_line(text: &str) -> Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{}", printable_lines(text))?;
    out.flush()?;
    Ok(())
}

/// Writes exactly these bytes to standard output.
pub fn write_bytes(bytes: impl AsRef<[u8]>) -> Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(bytes.as_ref())?;
    Ok(out.flush()?)
}

/// Writes an error to standard error.
pub fn report_error(error: &anyhow::Error) {
    note(&format!("error: {}", explain(error)));
}

/// Writes a message to standard error, with the cluster in its commands.
/// Control characters other than line feeds and tabs are escaped.
pub fn note(text: &str) {
    // A write error is ignored, because there is no other place to report it.
    let _ = writeln!(io::stderr(), "{}", printable_lines(&completed(text)));
}

/// Writes each warning to standard error.
pub fn warn(warnings: impl IntoIterator<Item = String>) {
    for warning in warnings {
        note(&format!("warning: {warning}"));
    }
}

/// A table with a header and no borders, so that `cut` and `grep` can process it. Each row is one line.
pub fn table<R, C>(header: &[&str], rows: R) -> String
where
    R: IntoIterator<Item = C>,
    C: IntoIterator<Item = String>,
{
    table_of(
        header,
        &mut rows.into_iter().map(|row| row.into_iter().collect::<Vec<_>>()),
    )
}

/// The work of [`table`]. It isn't generic, so it is compiled once for all commands.
fn table_of(header: &[&str], rows: &mut dyn Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header.iter().map(|name| name.to_uppercase()).collect::<Vec<_>>());
    for row in rows {
        let cells = row.into_iter().map(|cell| printable(&cell).into_owned());
        table.add_row(cells.collect::<Vec<_>>());
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.trim_fmt()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_columns_without_borders() {
        let text = table(&["topic", "partitions"], [vec!["orders".to_owned(), "3".to_owned()]]);
        assert_eq!(text, "TOPIC   PARTITIONS\norders  3");
    }

    #[test]
    fn a_cell_cannot_add_a_row() {
        let text = table(&["group", "n"], [["a\nb\u{7}".to_owned(), "1".to_owned()]]);
        assert_eq!(text, "GROUP       N\na\\nb\\u0007  1");
    }
}
