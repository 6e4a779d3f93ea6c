//! Durations in command-line arguments.

use std::time::{Duration, Instant};

/// Parses a duration such as `500ms`, `90s`, `30 min`, `2 h 5 min`, `7 days` or `2w`. A number alone means seconds.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let (mut rest, mut total) = (text.trim(), 0.0);
    loop {
        let (digits, tail) = rest.split_at(rest.find(char::is_alphabetic).unwrap_or(rest.len()));
        let (unit, tail) = tail.split_at(tail.find(|it: char| !it.is_alphabetic()).unwrap_or(tail.len()));
        let number = digits.trim().parse().ok().filter(|number: &f64| *number >= 0.0);
        // After another part, as in `2h30`, a number alone would hardly mean seconds.
        let number = number.filter(|_| !unit.is_empty() || rest == text.trim());
        let number = number.ok_or("expected a time, as in 90s")?;
        total += match unit {
            "ms" => number / 1e3,
            "" | "s" | "sec" | "second" | "seconds" => number,
            "m" | "min" | "minute" | "minutes" => number * 60.0,
            "h" | "hour" | "hours" => number * 3600.0,
            "d" | "day" | "days" => number * 86_400.0,
            "w" | "week" | "weeks" => number * 604_800.0,
            unit => return Err(format!("unknown unit {unit}: use ms, s, m, h, d or w")),
        };
        if tail.is_empty() {
            return Duration::try_from_secs_f64(total).map_err(|error| error.to_string());
        }
        rest = tail;
    }
}

/// The time that is `within` from now. Returns `None` if that overflows the clock.
pub fn deadline_in(within: Duration) -> Option<Instant> {
    Instant::now().checked_add(within)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_units() {
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(parse_duration("90"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_duration("1.5m"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_duration("2h"), Ok(Duration::from_secs(7200)));
        assert_eq!(parse_duration("7 d"), Ok(Duration::from_secs(604_800)));
        assert_eq!(parse_duration("1w"), parse_duration("7d"));
        for (printed, short) in [
            ("30 min", "30m"),
            ("7 days", "7d"),
            ("2 h 5 min", "125m"),
            ("1 hour", "1h"),
        ] {
            assert_eq!(parse_duration(printed), parse_duration(short));
        }
        for wrong in ["", "soon", "5 months", "-1s", "1h -5m", "2h30", "1,5h"] {
            parse_duration(wrong).unwrap_err();
        }
    }

    #[test]
    fn a_duration_beyond_the_clock_has_no_deadline() {
        assert!(deadline_in(Duration::from_secs(90)).is_some_and(|deadline| deadline > Instant::now()));
        assert_eq!(deadline_in(Duration::MAX), None);
    }
}
