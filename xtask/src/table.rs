//! Reads the tables in ARCHITECTURE.md that `cargo xtask layers` checks. Each table has two columns.
//! It stands between the markers `<!-- name -->` and `<!-- /name -->`.

use anyhow::{Context, ensure};

/// A rule from a table: the crate in the first column, and the crates or folders that the second column allows for it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) subject: String,
    pub(crate) allowed: Vec<String>,
}

/// Reads the rows of the table `name`, without its header. Backquotes are removed.
pub(crate) fn table(document: &str, name: &str) -> anyhow::Result<Vec<Row>> {
    let (open, close) = (format!("<!-- {name} -->"), format!("<!-- /{name} -->"));
    let rest = document
        .split_once(&open)
        .with_context(|| format!("ARCHITECTURE.md has no {open}"))?
        .1;
    let body = rest
        .split_once(&close)
        .with_context(|| format!("ARCHITECTURE.md has no {close}"))?
        .0;
    let lines: Vec<&str> = body.lines().filter(|line| line.starts_with('|')).collect();
    ensure!(lines.len() > 2, "the table {name} in ARCHITECTURE.md is empty");
    let rows: anyhow::Result<Vec<_>> = lines[2..].iter().map(|line| rows(line)).collect();
    Ok(rows?.into_iter().flatten().collect())
}

/// Parses a table line. The first cell may list several crates, and each gets its own `Row`.
fn rows(line: &str) -> anyhow::Result<Vec<Row>> {
    let line = line.replace('`', "");
    let cells: Vec<&str> = line.trim().trim_matches('|').split('|').map(str::trim).collect();
    let [subjects, list, ..] = cells[..] else {
        anyhow::bail!("this row doesn't have two cells: {line}");
    };
    let row = |subject| Row {
        subject,
        allowed: words(list).collect(),
    };
    Ok(words(subjects).map(row).collect())
}

fn words(cell: &str) -> impl Iterator<Item = String> {
    cell.split(',')
        .map(str::trim)
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_read_between_their_markers() {
        let text = "x\n<!-- layers -->\n| crate | may |\n| --- | --- |\n| `a` | |\n| `b` | `a`, c |\n<!-- /layers -->\n| z | y |";
        let rows = table(text, "layers").unwrap();
        assert_eq!(rows.len(), 2);
        assert_eq!(
            rows[0],
            Row {
                subject: "a".into(),
                allowed: vec![]
            }
        );
        assert_eq!(rows[1].allowed, ["a", "c"]);
    }

    #[test]
    fn a_line_may_have_several_subjects() {
        let separate: Vec<_> = ["| a | c, d |", "| b | c, d |"]
            .into_iter()
            .flat_map(|line| rows(line).unwrap())
            .collect();
        assert_eq!(rows("| `a`, `b` | c, d |").unwrap(), separate);
    }

    #[test]
    fn a_missing_table_is_an_error() {
        assert!(table("nothing", "layers").is_err());
    }
}
