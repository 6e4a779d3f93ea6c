//! Lines of CSV whose cells stay text in a spreadsheet. Any producer can write a formula into a record.

use admin::printable::printable;

/// The digits that a spreadsheet keeps of a number.
const DIGITS_MAX: usize = 15;

/// A line as in RFC 4180. Control characters are escaped, so no cell can start a line.
pub(super) fn line(cells: impl IntoIterator<Item = String>) -> String {
    let cells = Vec::from_iter(cells.into_iter().map(|text| quoted(&printable(&text))));
    cells.join(",") + "\r\n"
}

/// An apostrophe keeps text from being computed. Many locales split lines at semicolons, and then ignore the quotes.
fn quoted(text: &str) -> String {
    let mut cell = String::from("\"");
    for (index, piece) in text.split_inclusive(';').enumerate() {
        let start = piece.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '"');
        if start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) || (index == 0 && would_be_rewritten(text))
        {
            cell.push('\'');
        }
        cell.push_str(&piece.replace('"', "\"\""));
    }
    cell + "\""
}

/// Whether a spreadsheet would lose something by reading a number or a date, as in `007`, `1e5`, `1-2` and long ids.
fn would_be_rewritten(text: &str) -> bool {
    let is_numeric = text.contains(|it: char| it.is_ascii_digit())
        && text
            .chars()
            .all(|it| it.is_ascii_digit() || ".,:/+-eE%() ".contains(it));
    is_numeric && (text.len() > DIGITS_MAX || !text.parse::<f64>().is_ok_and(|number| number.to_string() == text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_becomes_a_formula_or_loses_digits() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            (" @A1", "' @A1"),
            ("-2+3", "'-2+3"),
            ("\t=1\r\n=2", r"\t=1\r\n=2"),
            ("a;=1", "a;'=1"),
            (r#"a",=1"#, r#"a"",=1"#),
            ("007", "'007"),
            ("1e5", "'1e5"),
            ("9007199254740992", "'9007199254740992"),
            ("12.5", "12.5"),
            ("", ""),
        ] {
            assert_eq!(line([text.to_owned()]), format!("\"{cell}\"\r\n"));
        }
    }
}
