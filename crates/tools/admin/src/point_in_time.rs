//! The time at which reading starts, as users enter it.

use std::time::{Duration, UNIX_EPOCH};

use chrono::{DateTime, NaiveDateTime};

use crate::duration::parse_duration;

/// Parses an age, a date or a number to milliseconds since 1970.
pub fn parse_time(text: &str) -> Result<i64, String> {
    time_at(text.trim(), UNIX_EPOCH.elapsed().map_err(|error| error.to_string())?)
}

fn time_at(text: &str, now: Duration) -> Result<i64, String> {
    let expected = "expected an age as in 10m, a time as in 2026-01-31T12:00:00+01:00, or milliseconds since 1970";
    if let Ok(number) = text.parse::<i64>() {
        return match number {
            ..0 => Err(expected.to_owned()),
            // As milliseconds, these numbers would be in 1970, and all records would be printed.
            1_000_000_000..10_000_000_000 => Err(format!("this looks like seconds: give milliseconds, {number}000")),
            _ => Ok(number),
        };
    }
    if text.ends_with(char::is_alphabetic)
        && let Ok(age) = parse_duration(text.trim_start_matches('-'))
    {
        return i64::try_from(now.saturating_sub(age).as_millis()).map_err(|error| error.to_string());
    }
    let text = text.to_uppercase().replacen(' ', "T", 1);
    let text = if text.contains('T') {
        text
    } else {
        format!("{text}T00:00")
    };
    let time = ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%dT%H:%M"].iter().find_map(|form| {
        let zoned = DateTime::parse_from_str(&text, &format!("{form}%#z")).map(|time| time.timestamp_millis());
        let plain = NaiveDateTime::parse_from_str(&text, form).map(|time| time.and_utc().timestamp_millis());
        zoned.or(plain).ok()
    });
    // Negative times have special meanings in ListOffsets.
    time.map(|time| time.max(0)).ok_or_else(|| expected.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_an_age_a_date_or_milliseconds() {
        const NOON: i64 = 1_709_208_000_000;
        let time = |text| time_at(text, Duration::from_millis(NOON as u64 + 600_000));
        for text in [
            "10m",
            "-600s",
            "1709208000000",
            "2024-02-29T12:00:00Z",
            "2024-02-29 12:00",
            "2024-02-29T13:00:00.000+01:00",
            "2024-02-29 07:00-05",
        ] {
            assert_eq!(time(text), Ok(NOON), "{text}");
        }
        assert_eq!(time("2024-02-29"), Ok(NOON - 12 * 3_600_000));
        assert_eq!(time("1969-12-31"), Ok(0));
        assert!(time("1709208000").unwrap_err().contains("1709208000000"));
        for text in ["", "-1", "1.5", "yesterday", "2023-02-29", "01/02/2024"] {
            time(text).unwrap_err();
        }
    }
}
