//! Reads and writes CSV text that may pass through a spreadsheet.
//!
//! Clients choose names such as group ids. A spreadsheet would compute the name `=1+1`, and a terminal would obey an
//! escape sequence. Such a name is *guarded*: it gets an apostrophe in front, and its control characters are written as
//! `\uXXXX`. Other names are written as by Kafka's tool.

use admin::printable::is_hidden;
use anyhow::{Result, ensure};
use csv::{ReaderBuilder, StringRecord};

/// The CSV library of Kafka's tool quotes any cell longer than this, even if the cell doesn't need quotes.
const UNQUOTED_MAX: usize = 24;
/// A spreadsheet computes a cell that starts with one of these. Some also accept the full-width forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// A row of CSV text.
#[derive(Debug)]
pub(crate) struct Row<'a> {
    /// The number of the row's first line, from 1.
    pub(crate) line: usize,
    pub(crate) text: &'a str,
    /// The cells without their quotes. Only the first keeps its spaces, and empty cells at the end are left out.
    pub(crate) cells: Vec<String>,
}

/// Formats a name as a cell.
pub(crate) fn cell(name: &str) -> String {
    let text = guarded(name);
    // Many spreadsheets split rows at semicolons, so a formula could start after one.
    let needs_quotes = text.len() > UNQUOTED_MAX
        || text.chars().any(|letter| letter <= ',')
        || text.trim() != text
        || text.split(';').any(is_formula);
    if needs_quotes {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text
    }
}

/// Whether a spreadsheet would compute this text.
pub(crate) fn is_formula(text: &str) -> bool {
    text.trim_start().starts_with(FORMULA_STARTS)
}

/// The name for which [`cell`] writes this text. `None` if the text isn't a guarded name.
pub(crate) fn unguarded(text: &str) -> Option<String> {
    let mut parts = text.strip_prefix('\'')?.split("\\u");
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (digits, rest) = part.split_at_checked(4)?;
        name.push(char::from_u32(u32::from_str_radix(digits, 16).ok()?)?);
        name.push_str(rest);
    }
    (guarded(&name) == text).then_some(name)
}

/// Splits the text into rows. The separator is a comma, a semicolon or a tab: the one that splits the most rows.
pub(crate) fn rows(text: &str) -> Result<Vec<Row<'_>>> {
    let reader = |separator| {
        ReaderBuilder::new()
            .has_headers(false)
            .flexible(true)
            .delimiter(separator)
            .from_reader(text.as_bytes())
    };
    let split_rows = |separator: &u8| {
        reader(*separator)
            .records()
            .flatten()
            .filter(|row| row.len() > 1)
            .count()
    };
    let mut reader = reader(b"\t;,".iter().copied().max_by_key(split_rows).unwrap_or(b','));
    let (mut rows, mut record, mut start, mut lines_before) = (Vec::new(), StringRecord::new(), 0, 0);
    while reader.read_record(&mut record)? {
        // The reader counts the empty lines before a record as a part of it.
        let end = usize::try_from(reader.position().byte())?;
        let read = &text[start..end];
        let own = read.trim_start_matches(['\r', '\n']);
        lines_before += read.matches('\n').count();
        let line = 1 + lines_before - own.matches('\n').count();
        ensure!(
            own.matches('"').count().is_multiple_of(2),
            "line {line} has a quote that is never closed"
        );
        let others = record.iter().skip(1).map(|cell| cell.trim().trim_matches('"'));
        let mut cells = Vec::from_iter(record.get(0).into_iter().chain(others).map(str::to_owned));
        while cells.pop_if(|cell| cell.trim().is_empty()).is_some() {}
        rows.push(Row { line, text: own, cells });
        start = end;
    }
    Ok(rows)
}

fn guarded(name: &str) -> String {
    // A name that looks like a guarded one is guarded, too. So each text stands for only one name.
    let looks_guarded = name.starts_with('\'') && name.contains("\\u");
    if !(is_formula(name.trim_start_matches('\'')) || name.contains(is_hidden) || looks_guarded) {
        return name.to_owned();
    }
    let mut text = "'".to_owned();
    for letter in name.replace("\\u", "\\u005cu").chars() {
        if is_hidden(letter) {
            text.push_str(&format!("\\u{:04x}", u32::from(letter)));
        } else {
            text.push(letter);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_a_spreadsheet_or_a_terminal_would_obey_are_guarded() {
        for (name, text) in [
            ("a-b=c", "a-b=c"),
            ("a;b", "a;b"),
            ("'a", "\"'a\""),
            ("=1+1", "\"'=1+1\""),
            ("-A1", "\"'-A1\""),
            ("\t@A1", "\"'\t@A1\""),
            ("'=1", "\"''=1\""),
            ("a;=A1", "\"a;=A1\""),
            ("a\u{1b}", "\"'a\\u001b\""),
        ] {
            assert_eq!(cell(name), text);
        }
    }

    #[test]
    fn every_short_name_is_read_as_it_was_written() {
        let parts = [
            "", "a", "'", "\"", "=", ",", ";", " ", "\n", "\r", "\u{1b}", "\\", "u001b", "\u{a0}",
        ];
        let longer = |names: Vec<String>| -> Vec<String> {
            let names = names.iter().flat_map(|name| parts.map(|part| format!("{name}{part}")));
            names.collect()
        };
        let names = longer(longer(longer(longer(vec![String::new()]))));
        let text = String::from_iter(names.iter().map(|name| format!("{},1\n", cell(name))));
        let rows = rows(&text).unwrap();
        assert_eq!(rows.len(), names.len());
        for (name, row) in names.into_iter().zip(rows) {
            let text = row.text;
            let read = unguarded(&row.cells[0]).unwrap_or_else(|| row.cells[0].clone());
            assert_eq!((read, row.cells.len()), (name, 2));
            assert!(!is_formula(&row.cells[0]) && !text.contains(is_hidden), "{text:?}");
        }
    }
}
