//! Ids, numbers and times, as messages and tables show them.

use chrono::{DateTime, SecondsFormat};
use indicatif::HumanCount;

/// A table cell with the value, or `-` if there is none.
pub fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Joins ids with commas, as in `1,2,3`. Returns `-` for an empty list.
pub fn join_ids(ids: &[i32]) -> String {
    if ids.is_empty() {
        "-".to_owned()
    } else {
        ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }
}

/// A number with a comma after every three digits.
pub fn thousands(number: u64) -> String {
    HumanCount(number).to_string()
}

/// A time as in `2026-01-31T12:00:00Z`, which commands read back.
pub fn utc_text(ms: i64) -> String {
    let time = DateTime::from_timestamp_millis(ms);
    time.map_or_else(
        || ms.to_string(),
        |time| time.to_rfc3339_opts(SecondsFormat::AutoSi, true),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_numbers_have_commas() {
        assert_eq!(join_ids(&[]), "-");
        assert_eq!(join_ids(&[3, 1]), "3,1");
        assert_eq!(thousands(0), "0");
        assert_eq!(thousands(999), "999");
        assert_eq!(thousands(1_234_567), "1,234,567");
    }
}
