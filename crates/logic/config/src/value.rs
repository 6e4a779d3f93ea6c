//! Parses typed values as Kafka's `ConfigDef` does. Blanks around a value are ignored.
//!
//! On an error, each function returns a description of the expected format. The caller adds the key and the value.

use std::collections::HashSet;

use crate::key::ConfigType;

/// The placeholder that messages show instead of a secret value.
pub(crate) const HIDDEN: &str = "[hidden]";

/// Parses `true` or `false`, ignoring case.
pub(crate) fn boolean(text: &str) -> Result<bool, String> {
    let text = text.trim();
    if text.eq_ignore_ascii_case("true") {
        Ok(true)
    } else if text.eq_ignore_ascii_case("false") {
        Ok(false)
    } else {
        Err("expected true or false".to_owned())
    }
}

/// Parses a signed 32-bit integer.
pub(crate) fn int(text: &str) -> Result<i32, String> {
    text.trim().parse().map_err(|_| no_whole_number(text, i32::MAX.into()))
}

/// Parses a signed 16-bit integer.
pub(crate) fn short(text: &str) -> Result<i16, String> {
    text.trim().parse().map_err(|_| no_whole_number(text, i16::MAX.into()))
}

/// Parses a signed 64-bit integer.
pub(crate) fn long(text: &str) -> Result<i64, String> {
    text.trim().parse().map_err(|_| no_whole_number(text, i64::MAX))
}

fn no_whole_number(text: &str, most: i64) -> String {
    let text = text.trim();
    if text.parse::<i128>().is_ok() {
        return format!("expected a whole number up to {most}");
    }
    let digits = text.trim_end_matches(|letter: char| letter.is_alphabetic() || letter == ' ');
    if digits.len() < text.len() && digits.parse::<f64>().is_ok() {
        "expected a whole number without a unit".to_owned()
    } else {
        "expected a whole number".to_owned()
    }
}

/// Whether a value is in quotes. In a `.properties` file, quotes are ordinary characters and become part of the value.
pub(crate) fn is_quoted(text: &str) -> bool {
    let text = text.trim();
    let between = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
    between('"') || between('\'')
}

/// Parses a floating point number as Java does: it may end in `f` or `d`, and be hexadecimal, as in `0x1.8p-1`.
pub(crate) fn double(text: &str) -> Result<f64, String> {
    let text = text.trim().to_ascii_lowercase();
    let number = text.strip_suffix(['f', 'd']).unwrap_or(&text);
    let parsed = number.parse().ok().or_else(|| hexadecimal(number));
    parsed.ok_or_else(|| "expected a decimal number".to_owned())
}

fn hexadecimal(text: &str) -> Option<f64> {
    let (sign, rest) = text.split_once("0x")?;
    let (digits, exponent) = rest.split_once('p')?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mut digits = whole.chars().chain(fraction.chars()).peekable();
    digits.peek().filter(|_| ["", "+", "-"].contains(&sign))?;
    let number = digits.try_fold(0.0, |sum, digit| Some(sum * 16.0 + f64::from(digit.to_digit(16)?)))?;
    let shift = f64::from(exponent.parse::<i32>().ok()?) - 4.0 * f64::from(u16::try_from(fraction.len()).ok()?);
    Some(number * shift.exp2() * if sign == "-" { -1.0 } else { 1.0 })
}

/// The entries of a list without duplicates. An empty text is an empty list.
pub(crate) fn list(text: &str) -> Vec<&str> {
    if text.trim().is_empty() {
        return Vec::new();
    }
    let mut seen = HashSet::new();
    text.split(',')
        .map(str::trim)
        .filter(|entry| seen.insert(*entry))
        .collect()
}

/// Checks the type of a value, but not its range.
pub(crate) fn check_type(kind: ConfigType, text: &str) -> Result<(), String> {
    match kind {
        ConfigType::Boolean => boolean(text).map(drop),
        ConfigType::Int => int(text).map(drop),
        ConfigType::Short => short(text).map(drop),
        ConfigType::Long => long(text).map(drop),
        ConfigType::Double => double(text).map(drop),
        ConfigType::String | ConfigType::List | ConfigType::Class | ConfigType::Password => Ok(()),
    }
}
