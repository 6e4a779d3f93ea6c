//! `share.auto.offset.reset`: where a share group starts in a topic that it hasn't read before (KIP-932, KIP-1106).

use std::time::Duration;

/// The longest duration. It is far longer than any log is old, and its milliseconds fit into a timestamp.
const DURATION_MAX: Duration = Duration::from_secs(1 << 50);

/// The first offset of a share group in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareOffsetReset {
    /// The end of the log.
    Latest,
    /// The start of the log.
    Earliest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

impl ShareOffsetReset {
    /// Parses `earliest`, `latest`, or `by_duration:` with an ISO 8601 duration.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "latest" => Some(Self::Latest),
            "earliest" => Some(Self::Earliest),
            other => duration(other.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// Parses an ISO 8601 duration as Java's `Duration` does, unless it is negative. The form is `PnDTnHnMn.nS`, with at
/// least one part.
fn duration(text: &str) -> Option<Duration> {
    let upper = text.to_ascii_uppercase().replace(',', ".");
    let (sign, rest) = upper.split_once('P')?;
    if rest.is_empty() || !["", "+", "-"].contains(&sign) {
        return None;
    }
    let (days, time) = match rest.split_once('T') {
        Some((_, "")) => return None,
        Some(both) => both,
        None => (rest, ""),
    };
    let total = seconds(days, &[('D', 86_400.0)])? + seconds(time, &[('H', 3600.0), ('M', 60.0), ('S', 1.0)])?;
    let total = Some(if sign == "-" { -total } else { total }).filter(|total| *total >= 0.0)?;
    Some(Duration::try_from_secs_f64(total.abs()).map_or(DURATION_MAX, |duration| duration.min(DURATION_MAX)))
}

/// Adds up a series of numbers with units, as in `1H30M`. Each of `units` occurs at most once, in order.
fn seconds(mut text: &str, units: &[(char, f64)]) -> Option<f64> {
    let mut total = 0.0;
    for &(unit, length) in units {
        let Some((number, rest)) = text.split_once(unit) else {
            continue;
        };
        let is_allowed =
            |letter: char| letter.is_ascii_digit() || "+-".contains(letter) || (letter == '.' && unit == 'S');
        total += number.parse::<f64>().ok().filter(|_| number.chars().all(is_allowed))? * length;
        text = rest;
    }
    text.is_empty().then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_iso_8601() {
        let parse = |duration| ShareOffsetReset::parse(&format!("by_duration:{duration}"));
        for (text, expected) in [
            ("PT1H", Duration::from_secs(3600)),
            ("p1dT2H3M4.5S", Duration::from_millis(93_784_500)),
            ("+PT+1H-30M0,5S", Duration::from_millis(1_800_500)),
            ("P2D", Duration::from_secs(172_800)),
            ("P99999999999999999999999D", DURATION_MAX),
        ] {
            assert_eq!(parse(text), Some(ShareOffsetReset::ByDuration(expected)), "{text}");
        }
        for text in [
            "", "P", "PT", "1H", "PT1S2H", "PT1.5H", "PT-1S", "-PT1S", "PTS", "P1H", "PT1H1H",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
        assert_eq!(ShareOffsetReset::parse(" latest"), Some(ShareOffsetReset::Latest));
        assert_eq!(ShareOffsetReset::parse("none"), None);
    }
}
