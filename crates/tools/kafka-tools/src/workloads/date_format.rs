//! The patterns of Java's `SimpleDateFormat`, for times in UTC.

use std::time::SystemTime;

use anyhow::{Result, bail, ensure};
use chrono::{DateTime, Utc};

/// A `SimpleDateFormat` pattern, translated to the format syntax of the `chrono` crate.
#[derive(Debug)]
pub(super) struct DateFormat(String);

impl DateFormat {
    pub(super) fn parse(pattern: &str) -> Result<Self> {
        let letters: Vec<char> = pattern.chars().collect();
        let mut format = String::new();
        let mut is_quoted = false;
        for run in letters.chunk_by(char::eq) {
            match run[0] {
                '\'' => {
                    format += &"'".repeat(run.len() / 2);
                    is_quoted ^= run.len() % 2 == 1;
                }
                letter if letter.is_ascii_alphabetic() && !is_quoted => format += field(&String::from_iter(run))?,
                _ => format += &String::from_iter(run).replace('%', "%%"),
            }
        }
        ensure!(!is_quoted, "--date-format has an unterminated quote");
        Ok(Self(format))
    }

    pub(super) fn format(&self, time: SystemTime) -> String {
        DateTime::<Utc>::from(time).format(&self.0).to_string()
    }
}

fn field(letters: &str) -> Result<&'static str> {
    Ok(match letters {
        "y" | "yyyy" => "%Y",
        "yy" => "%y",
        "M" => "%-m",
        "MM" => "%m",
        "MMM" => "%b",
        "MMMM" => "%B",
        "d" => "%-d",
        "dd" => "%d",
        "E" | "EEE" => "%a",
        "EEEE" => "%A",
        "H" => "%-H",
        "HH" => "%H",
        "h" => "%-I",
        "hh" => "%I",
        "a" => "%p",
        "m" => "%-M",
        "mm" => "%M",
        "s" => "%-S",
        "ss" => "%S",
        "SSS" => "%3f",
        "z" | "zzz" => "%Z",
        "Z" => "%z",
        "X" | "XX" | "XXX" => "Z",
        _ => bail!("{letters} in --date-format is not supported by klamm"),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn fields_are_replaced_and_quoted_text_is_kept() {
        let time = SystemTime::UNIX_EPOCH + Duration::from_millis(3_723_004);
        let format = DateFormat::parse("yyyy-MM-dd'T'HH:mm:ss:SSSX %''").unwrap();
        assert_eq!(format.format(time), "1970-01-01T01:02:03:004Z %'");
        DateFormat::parse("q").unwrap_err();
        DateFormat::parse("'a").unwrap_err();
    }
}
