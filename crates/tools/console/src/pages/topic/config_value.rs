//! The values of topic configurations in units that people read. A value is never rounded.

use crate::ui::format;

const TIMES: [(i64, &str); 4] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
const SIZES: [(i64, &str); 7] = [
    (1 << 40, "TiB"),
    (1 << 30, "GiB"),
    (1_000_000_000, "GB"),
    (1 << 20, "MiB"),
    (1_000_000, "MB"),
    (1 << 10, "KiB"),
    (1_000, "kB"),
];

/// The value with its unit, as in `7 d`. `None` if the value is clear as it is.
pub(super) fn readable(key: &str, value: &str) -> Option<String> {
    let number: i64 = value.trim().parse().ok()?;
    let (units, smallest): (&[(i64, &str)], &str) = match (key, number) {
        (_, i64::MAX) | ("retention.ms", -1) | ("retention.bytes", ..0) => return Some("no limit".to_owned()),
        ("local.retention.ms" | "local.retention.bytes", -2) => {
            return Some(format!("as {}", key.trim_start_matches("local.")));
        }
        (_, 0..) if key.ends_with(".ms") => (&TIMES, "ms"),
        (_, 0..) if key.ends_with(".bytes") => (&SIZES, "B"),
        _ => return None,
    };
    let whole = units.iter().find(|(size, _)| number > 0 && number % size == 0);
    let (size, unit) = whole.copied().unwrap_or((1, smallest));
    Some(format!("{} {unit}", format::exact(number / size)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_gets_the_largest_unit_that_keeps_it_exact() {
        for (key, value, expected) in [
            ("retention.ms", "604800000", Some("7 d")),
            ("retention.ms", "180000000", Some("50 h")),
            ("retention.ms", "1500", Some("1,500 ms")),
            ("retention.ms", "-1", Some("no limit")),
            ("flush.messages", "9223372036854775807", Some("no limit")),
            ("segment.jitter.ms", "0", Some("0 ms")),
            ("segment.bytes", "1073741824", Some("1 GiB")),
            ("retention.bytes", "50000000", Some("50 MB")),
            ("max.message.bytes", "1048588", Some("1,048,588 B")),
            ("local.retention.ms", "-2", Some("as retention.ms")),
            ("remote.copy.lag.ms", "-1", None),
            ("min.insync.replicas", "2", None),
            ("cleanup.policy", "delete", None),
        ] {
            assert_eq!(readable(key, value).as_deref(), expected, "{key}={value}");
        }
    }
}
