//! Parses sizes and times with units, such as `50MB` and `7d`, into the plain numbers that Kafka's protocol uses.

use crate::duration::parse_duration;

/// The endings of the keys whose values are bytes, or bytes a second.
const SIZE_ENDINGS: [&str; 4] = ["bytes", "_byte_rate", ".throttled.rate", ".bytes.per.second"];

/// Reads bytes: `512`, `64KB`, `50MB`, `1GB`, `2TB`. Units are multiples of 1024, as in Kafka's own defaults.
pub fn parse_bytes(text: &str) -> Result<u64, String> {
    let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let unit = text.get(digits.len()..).unwrap_or_default().to_ascii_lowercase();
    let number: f64 = digits
        .trim()
        .parse()
        .map_err(|_| "expected a size, as in 50MB".to_owned())?;
    let power = match unit.as_str() {
        "" | "b" => 0,
        "k" | "kb" | "kib" => 1,
        "m" | "mb" | "mib" => 2,
        "g" | "gb" | "gib" => 3,
        "t" | "tb" | "tib" => 4,
        unit => return Err(format!("unknown unit {unit}: use B, KB, MB, GB or TB")),
    };
    let bytes = number * 1024_f64.powi(power);
    // Above about 9e15, an `f64` can't represent every whole number, so the size would be inexact.
    if !(0.0..=9e15).contains(&bytes) {
        return Err("expected a size from 0 to 8000TB".to_owned());
    }
    Ok(bytes.round() as u64)
}

/// Parses a record size, which must be from `LEAST` to `MOST` bytes.
pub fn parse_record_size<const LEAST: u32, const MOST: u32>(text: &str) -> Result<u32, String> {
    let bytes = parse_bytes(text)?;
    let bytes = u32::try_from(bytes).ok().filter(|bytes| (LEAST..=MOST).contains(bytes));
    bytes.ok_or_else(|| format!("expected {LEAST} to {MOST} bytes"))
}

/// Reads milliseconds: a number, or a time with a unit.
pub fn parse_milliseconds(text: &str) -> Result<u32, String> {
    let milliseconds = match text.parse() {
        Ok(number) => number,
        Err(_) => parse_duration(text)?.as_millis(),
    };
    u32::try_from(milliseconds).map_err(|_| "expected at most 49 days".to_owned())
}

/// Converts a config value with a unit to the plain number that Kafka expects. For example, `retention.ms=7d` becomes
/// 604800000, and `segment.bytes=50MB` becomes 52428800. Values without a unit stay as they are, and the broker
/// validates them.
pub fn plain_value(key: &str, value: &str) -> Result<String, String> {
    let has_unit = value.starts_with(|first: char| first.is_ascii_digit()) && value.ends_with(char::is_alphabetic);
    if !has_unit {
        return Ok(value.to_owned());
    }
    let plain = if key.ends_with(".ms") {
        parse_duration(value).map(|time| time.as_millis().to_string())
    } else if SIZE_ENDINGS.iter().any(|ending| key.ends_with(ending)) {
        parse_bytes(value).map(|bytes| bytes.to_string())
    } else {
        return Ok(value.to_owned());
    };
    plain.map_err(|expected| format!("{key}={value}: {expected}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_with_their_units() {
        for (text, bytes) in [
            ("512", 512),
            ("1kb", 1024),
            ("50MB", 52_428_800),
            ("1.5 GiB", 1_610_612_736),
            ("0", 0),
        ] {
            assert_eq!(parse_bytes(text), Ok(bytes), "{text}");
        }
        for text in ["", "MB", "-1KB", "5 apples", "1e30", "NaN"] {
            parse_bytes(text).unwrap_err();
        }
        assert_eq!(parse_record_size::<8, 2048>("1KB"), Ok(1024));
        parse_record_size::<8, 2048>("1MB").unwrap_err();
    }

    #[test]
    fn a_number_without_a_unit_is_milliseconds() {
        assert_eq!(parse_milliseconds("500"), Ok(500));
        assert_eq!(parse_milliseconds("5s"), Ok(5000));
        parse_milliseconds("50d").unwrap_err();
        parse_milliseconds("-1").unwrap_err();
    }

    #[test]
    fn values_are_converted_to_the_unit_of_their_key() {
        for (key, value, plain) in [
            ("retention.ms", "7d", "604800000"),
            ("segment.bytes", "50MB", "52428800"),
            ("log.retention.bytes", "1GB", "1073741824"),
            ("leader.replication.throttled.rate", "10MB", "10485760"),
            ("retention.ms", "-1", "-1"),
            ("cleanup.policy", "compact", "compact"),
            ("compression.type", "7d", "7d"),
        ] {
            assert_eq!(plain_value(key, value).as_deref(), Ok(plain));
        }
        assert!(
            plain_value("retention.ms", "7MB")
                .unwrap_err()
                .starts_with("retention.ms=7MB: ")
        );
    }
}
