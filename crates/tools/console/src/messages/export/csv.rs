//! Lines of CSV in which numbers stay numbers, and text stays text. Any producer can write a formula into a record.
//!
//! An apostrophe keeps a spreadsheet from computing a text. Every other reader sees it as data, so it is added only
//! where it is needed.

use admin::printable::printable;

/// The digits that a spreadsheet keeps of a number.
const DIGITS_MAX: usize = 15;
/// The letters that start a formula, beside the equals signs.
const SIGNS: [char; 6] = ['+', '-', '@', '＋', '－', '＠'];
const EQUALS: [char; 2] = ['=', '＝'];
/// A formula needs one of these to call a function or a program, or to read another file.
const CALLS: [char; 6] = ['(', '|', '!', '（', '｜', '！'];

/// A line as in RFC 4180. Control characters are escaped, so no cell can start a line.
pub(super) fn line(cells: impl IntoIterator<Item = String>) -> String {
    let cells = Vec::from_iter(cells.into_iter().map(|text| cell(&printable(&text))));
    let mut line = String::new();
    // Many locales split lines at semicolons, and then ignore the quotes.
    for piece in cells.join(",").split_inclusive(';') {
        if !line.is_empty() && would_run(piece) {
            line.push('\'');
        }
        line.push_str(piece);
    }
    line + "\r\n"
}

fn cell(text: &str) -> String {
    if is_number(text) {
        return text.to_owned();
    }
    let start = trimmed(text);
    let needs_guard = start.starts_with(EQUALS) || start.starts_with(SIGNS) || would_be_rewritten(text);
    format!(
        "\"{}{}\"",
        if needs_guard { "'" } else { "" },
        text.replace('"', "\"\"")
    )
}

fn trimmed(text: &str) -> &str {
    text.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '"')
}

/// Whether the text between two semicolons can act as a formula. One that starts with a URL is a syntax error.
fn would_run(piece: &str) -> bool {
    let start = trimmed(piece);
    let is_url = |rest: &str| rest.starts_with("http://") || rest.starts_with("https://");
    start.starts_with(EQUALS) || (start.strip_prefix(SIGNS)).is_some_and(|rest| rest.contains(CALLS) && !is_url(rest))
}

/// A number as JSON writes it. Long whole numbers and `12e3` are rather ids, whose digits must stay.
fn is_number(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_id = !digits.contains(['.', '+', '-']) && (digits.len() > DIGITS_MAX || digits.contains(['e', 'E']));
    !is_id && text.trim() == text && text.parse::<serde_json::Number>().is_ok()
}

/// Whether a spreadsheet would lose something by reading a number or a date, as in `007`, `1e5`, `1-2` and long ids.
fn would_be_rewritten(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_day = text.split_once(['-', '/']);
    let is_day = is_day.is_some_and(|(first, second)| first.len() <= 2 && is_digits(first) && is_digits(second));
    is_day || (text.contains(|it: char| it.is_ascii_digit()) && text.trim().parse::<f64>().is_ok())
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
            ("+4930123", "'+4930123"),
            ("\t=1\r\n=2", r"\t=1\r\n=2"),
            ("a;=1", "a;'=1"),
            ("a; -1+SUM(A1)", "a;' -1+SUM(A1)"),
            ("a;+cmd|x", "a;'+cmd|x"),
            (r#"a",=1"#, r#"a"",=1"#),
            ("007", "'007"),
            ("1e5", "'1e5"),
            ("1-2", "'1-2"),
            ("9007199254740992", "'9007199254740992"),
            ("-9007199254740992", "'-9007199254740992"),
        ] {
            assert_eq!(line([text.to_owned()]), format!("\"{cell}\"\r\n"));
        }
        let spread = line(["a;+1", "+f(x)"].map(str::to_owned));
        assert_eq!(spread, "\"a;'+1\",\"'+f(x)\"\r\n");
    }

    #[test]
    fn ordinary_data_is_unchanged() {
        for number in ["-49.47", "12.50", "0", "-7", "0.30000000000000004", "1.5E-7", "1e-7"] {
            assert_eq!(line([number.to_owned()]), format!("{number}\r\n"));
        }
        for text in [
            "",
            "Mozilla/5.0 (compatible; bot/2.1; +http://bot.example/a.html) Gecko (x)",
            "1;-5;3",
            "done; - later; @ann",
            "2026-01-31",
            "10.0.0.1",
            "12:30",
        ] {
            assert_eq!(line([text.to_owned()]), format!("\"{text}\"\r\n"));
        }
    }
}
