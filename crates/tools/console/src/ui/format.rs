//! Numbers, times and names as pages show them. A number has three digits and a unit, and its exact value in a tooltip.

use std::borrow::Cow;
use std::fmt::Display;

use admin::printable::{printable, printable_lines};
use chrono::DateTime;
use maud::{Markup, Render, html};

use crate::command_line::current_target;

/// A name from the cluster, with its control characters escaped.
pub(crate) fn name(name: &str) -> Cow<'_, str> {
    printable(name)
}

/// A message of the commands. Text between backticks becomes code, and commands name the viewer's cluster.
pub(crate) fn prose(text: &str) -> Markup {
    let text = current_target().map_or_else(|| text.to_owned(), |target| target.complete(text));
    html! {
        @for (index, piece) in printable_lines(&text).split('`').enumerate() {
            @if index % 2 == 1 { code { (piece) } } @else { (piece) }
        }
    }
}

/// The value, or a dash.
pub(crate) fn or_dash(value: Option<impl Render>) -> Markup {
    html! { @if let Some(value) = value { (value) } @else { span.muted { "–" } } }
}

/// A whole number with all its digits: `1,234,567`.
pub(crate) fn exact(number: impl Display) -> String {
    let digits = number.to_string();
    let mut grouped = String::new();
    for (index, digit) in digits.char_indices() {
        if (digits.len() - index).is_multiple_of(3) && grouped.ends_with(|last: char| last.is_ascii_digit()) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// `1 topic`, `1,200 topics`.
pub(crate) fn plural(number: impl Display, noun: &str) -> String {
    let number = exact(number);
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// A number of things: `842`, `1.23 M`.
pub(crate) fn count(number: i64) -> Markup {
    html! { span title=(exact(number)) { (short(number as f64)) } }
}

/// A size: `12.3 MB`.
pub(crate) fn bytes(size: u64) -> Markup {
    html! { span title=(plural(size, "byte")) { (short_bytes(size as f64)) } }
}

/// Records a second, without the unit: `0.4`, `12.5 k`.
pub(crate) fn rate(per_second: f64) -> Markup {
    html! { span title={ (format!("{per_second:.2}")) " records a second" } { (short(per_second)) } }
}

/// The text of [`count`] and [`rate`].
pub(crate) fn short(number: f64) -> String {
    scaled(number, &["", " k", " M", " G", " T", " P", " E"])
}

/// The text of [`bytes()`].
pub(crate) fn short_bytes(size: f64) -> String {
    scaled(size.round(), &[" B", " kB", " MB", " GB", " TB", " PB", " EB"])
}

fn scaled(mut number: f64, units: &[&str]) -> String {
    let mut unit = 0;
    while number.abs() >= 999.5 && unit + 1 < units.len() {
        number /= 1000.0;
        unit += 1;
    }
    let decimals = match number.abs() {
        size if size >= 99.95 || number.fract() == 0.0 => 0,
        size if size >= 9.995 || (unit == 0 && size >= 0.05) => 1,
        _ => 2,
    };
    format!("{number:.decimals$}{}", units[unit])
}

/// A length of time: `250 ms`, `12 s`, `4 min`, `2 h 5 min`, `7 d`.
pub(crate) fn duration(ms: i64) -> String {
    let seconds = ms / 1000;
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86_400);
    match seconds {
        _ if ms <= 0 => "0 s".to_owned(),
        0 => format!("{ms} ms"),
        1..120 => format!("{seconds} s"),
        120..3600 => format!("{minutes} min"),
        3600..36_000 if minutes % 60 > 0 => format!("{hours} h {} min", minutes % 60),
        3600..172_800 => format!("{hours} h"),
        _ => format!("{} d", exact(days)),
    }
}

/// A time to the second. The script shows it in the chosen time zone, and leaves out today's date.
pub(crate) fn time(ms: i64) -> Markup {
    instant(ms, "%Y-%m-%d %H:%M:%S UTC", "seconds")
}

/// Like [`time`], with milliseconds.
pub(crate) fn exact_time(ms: i64) -> Markup {
    instant(ms, "%Y-%m-%d %H:%M:%S%.3f UTC", "ms")
}

fn instant(ms: i64, pattern: &str, precision: &str) -> Markup {
    let Some(time) = DateTime::from_timestamp_millis(ms) else {
        return html! { (ms) };
    };
    let utc = time.format("%Y-%m-%dT%H:%M:%S%.3fZ").to_string();
    html! { time datetime=(utc) title=(utc) data-local=(precision) { (time.format(pattern)) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_three_digits_and_a_unit() {
        let shown = [0.0, 0.02, 0.44, 842.0, 999.6, 1_234.0, 12_345.0, 2e6, 9.3e18].map(short);
        assert_eq!(
            shown,
            ["0", "0.02", "0.4", "842", "1.00 k", "1.23 k", "12.3 k", "2 M", "9.30 E"]
        );
        assert_eq!([999.0, 1_500_000.0].map(short_bytes), ["999 B", "1.50 MB"]);
        assert_eq!(
            [-123, 1_000, i64::MAX].map(exact),
            ["-123", "1,000", "9,223,372,036,854,775,807"]
        );
    }

    #[test]
    fn durations_use_the_unit_that_people_would() {
        let shown = [-5, 250, 119_000, 240_000, 3_600_000, 7_500_000, 604_800_000].map(duration);
        assert_eq!(shown, ["0 s", "250 ms", "119 s", "4 min", "1 h", "2 h 5 min", "7 d"]);
    }

    #[test]
    fn a_message_stays_text() {
        assert_eq!(prose("run `a <b>`\u{202e}").0, "run <code>a &lt;b&gt;</code>\\u202e");
    }
}
