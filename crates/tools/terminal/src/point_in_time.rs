//! The one parser for the points in time that users enter, in commands and in the console.
//!
//! A text with two possible meanings is refused with both spellings, because a reset to the wrong one skips or repeats
//! records. `chrono` reads the syntax, and `jiff` knows the offsets of the zones.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use admin::words::utc_text;
use chrono::{DateTime, Datelike as _, FixedOffset, NaiveDateTime};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::duration::parse_duration;

/// Smaller numbers are in the first days of 1970. They are more likely an age without its unit, an offset or a date.
pub const SMALL_NUMBERS_END: i64 = 1_000_000_000;
const DAY_MS: i64 = 86_400_000;
/// A time that was copied from a new record may be this far ahead.
const CLOCK_ERROR_MS: i64 = 60_000;
const FORMS: [&str; 2] = ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%dT%H:%M"];
const EXPECTED: &str = "expected an age as in 10m, a time as in 15:00 or 2026-01-31 12:00, or milliseconds since 1970. \
                        A zone may follow a time, as in +01:00 or Europe/Berlin";

/// Parses a point in time to milliseconds since 1970. A time without a zone is in UTC, on every machine.
pub fn parse_time(text: &str) -> Result<i64, String> {
    Zone::UTC.parse_time(text)
}

/// Like [`parse_time`], for the start of a range. See [`Zone::parse_start`].
pub fn parse_start(text: &str) -> Result<i64, String> {
    Zone::UTC.parse_start(text)
}

/// The age that a point in time is given as, as in `10m`, `2 h ago` or `now`.
pub fn age_in(text: &str) -> Option<Duration> {
    let age = if text == "now" {
        "0s"
    } else {
        text.trim_end_matches(" ago")
    };
    let parsed = parse_duration(age.trim_start_matches('-')).ok();
    parsed.filter(|_| age.ends_with(char::is_alphabetic))
}

/// The zone of the times that name none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Zone(TimeZone);

impl Zone {
    /// Coordinated Universal Time.
    pub const UTC: Self = Self(TimeZone::UTC);

    /// The zone with a name such as `Europe/Berlin` or `UTC`.
    pub fn named(name: &str) -> Result<Self, String> {
        if ["UTC", "GMT"].iter().any(|it| it.eq_ignore_ascii_case(name)) {
            return Ok(Self::UTC);
        }
        // People also write abbreviations such as EST and CET for summer time.
        let zone = TimeZone::get(name)
            .ok()
            .filter(|it| name.contains('/') && !it.is_unknown());
        zone.map(Self)
            .ok_or_else(|| format!("unknown time zone {name:?}: give one as in Europe/Berlin, UTC or +01:00"))
    }

    /// Parses a point in time to milliseconds since 1970.
    pub fn parse_time(&self, text: &str) -> Result<i64, String> {
        self.time_at(text, now_ms()?)
    }

    /// Parses the start of a range. A time of day that is still to come may mean yesterday, so it needs its day.
    pub fn parse_start(&self, text: &str) -> Result<i64, String> {
        self.start_at(text.trim(), now_ms()?)
    }

    fn start_at(&self, text: &str, now: i64) -> Result<i64, String> {
        let time = self.time_at(text, now)?;
        if is_time_of_day(text) && time > now.saturating_add(CLOCK_ERROR_MS) {
            return Err(format!(
                "{text} is still to come today: give \"yesterday {text}\" or \"today {text}\""
            ));
        }
        Ok(time)
    }

    /// The text in a form that means the same in every zone.
    pub fn spell(&self, text: &str) -> String {
        let text = text.trim();
        let has_zone = |local: &str| with_offset(local).is_some() || local.ends_with("UTC");
        let with_zone = format!("{text} {self}");
        if self.time_at(&with_zone, 0).is_ok() && !self.dated(text, 0).is_some_and(|it| has_zone(&it)) {
            with_zone
        } else {
            text.to_owned()
        }
    }

    fn time_at(&self, text: &str, now: i64) -> Result<i64, String> {
        let text = text.trim();
        if let Ok(number) = text.parse() {
            return milliseconds(number);
        }
        let time = if let Some(age) = age_in(text) {
            now.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX))
        } else if let Some((local, name)) = text.rsplit_once(' ')
            && name.len() > 2
            && name.starts_with(char::is_alphabetic)
            && (local.contains([':', '-']) || Self::named(name).is_ok())
        {
            Self::named(name)?.calendar_time(local.trim_end(), now)?
        } else if let Some(local) = text.strip_suffix("UTC") {
            Self::UTC.calendar_time(local, now)?
        } else {
            self.calendar_time(text, now)?
        };
        // Negative times have special meanings in ListOffsets.
        Ok(time.max(0))
    }

    /// The text as `DATE` `T` `CLOCK`. The defaults are today and midnight.
    fn dated(&self, text: &str, now: i64) -> Option<String> {
        let today = DateTime::from_timestamp_millis(now.saturating_add(self.offset_ms(now)))?.date_naive();
        let text = text.to_uppercase().replacen("TODAY", &today.to_string(), 1);
        let text = text.replacen("YESTERDAY", &today.pred_opt()?.to_string(), 1);
        Some(if is_time_of_day(&text) {
            format!("{today}T{text}")
        } else {
            let (date, clock) = text.split_once([' ', 'T']).unwrap_or((text.as_str(), "00:00"));
            format!("{date}T{clock}")
        })
    }

    fn calendar_time(&self, text: &str, now: i64) -> Result<i64, String> {
        let text = self.dated(text, now).ok_or(EXPECTED)?;
        let exact = with_offset(&text);
        let plain = FORMS
            .iter()
            .find_map(|form| NaiveDateTime::parse_from_str(&text, form).ok());
        let local = exact.map(|time| time.naive_local()).or(plain);
        // 31-01-26 isn't in the year 31.
        let local = local
            .filter(|time| time.year() > 99 || text.starts_with("00"))
            .ok_or(EXPECTED)?;
        if let Some(time) = exact {
            return Ok(time.timestamp_millis());
        }
        let wall = local.and_utc().timestamp_millis();
        let offsets = [wall - DAY_MS, wall + DAY_MS].map(|near| self.offset_ms(near));
        match offsets.map(|offset| (self.offset_ms(wall - offset) == offset).then_some(offset)) {
            [Some(first), Some(second)] if first != second => Err(format!(
                "{local} comes twice in {self}, because the clocks go back: end it with {} for the first, or {} for the second",
                offset_text(first),
                offset_text(second)
            )),
            [Some(offset), _] | [_, Some(offset)] => Ok(wall - offset),
            [None, None] => Err(format!(
                "{local} doesn't exist in {self}, because the clocks go forward"
            )),
        }
    }

    /// How far the zone's clocks are ahead of UTC at this time.
    fn offset_ms(&self, time: i64) -> i64 {
        let time = Timestamp::from_millisecond(time).unwrap_or(Timestamp::MAX);
        i64::from(self.0.to_offset(time).seconds()) * 1000
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0.iana_name().unwrap_or("UTC"))
    }
}

fn now_ms() -> Result<i64, String> {
    let now = UNIX_EPOCH.elapsed().map_err(|error| error.to_string())?;
    Ok(i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

fn is_time_of_day(text: &str) -> bool {
    text.trim_start_matches(|it: char| it.is_ascii_digit()).starts_with(':')
}

fn with_offset(text: &str) -> Option<DateTime<FixedOffset>> {
    FORMS
        .iter()
        .find_map(|form| DateTime::parse_from_str(text, &format!("{form} %#z")).ok())
}

fn offset_text(ms: i64) -> String {
    let (sign, minutes) = (if ms < 0 { '-' } else { '+' }, ms.abs() / 60_000);
    format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60)
}

/// Refuses a number that probably has another unit.
fn milliseconds(number: i64) -> Result<i64, String> {
    let looks_like = |unit: &str, ms: i64| format!("this looks like {unit}: give milliseconds, {ms}");
    let advice = match number {
        ..=-1 => return Err(EXPECTED.to_owned()),
        1..SMALL_NUMBERS_END => {
            format!("this number has no unit: give an age as in {number}s, a date as in 2026-01-31, or 0 for the start")
        }
        SMALL_NUMBERS_END..10_000_000_000 => looks_like("seconds", number * 1000),
        200_001_010_000..210_001_010_000 | 20_000_101_000_000..21_000_101_000_000 => {
            "this looks like a date: give it as in 2026-01-31T12:00".to_owned()
        }
        // Higher numbers, such as the largest one, are a usual way to say "after all records".
        1_100_000_000_000_000..4_000_000_000_000_000 => looks_like("microseconds", number / 1000),
        1_100_000_000_000_000_000..4_000_000_000_000_000_000 => {
            return Err(looks_like("nanoseconds", number / 1_000_000));
        }
        _ => return Ok(number),
    };
    Err(format!(
        "{advice}. As milliseconds it means {}, which you can give instead",
        utc_text(number)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2024-02-29T12:00:00Z.
    const NOON: i64 = 1_709_208_000_000;

    /// The time in UTC or the refusal, ten minutes after [`NOON`].
    fn read(zone: &str, text: &str) -> String {
        let time = Zone::named(zone).unwrap().time_at(text, NOON + 600_000);
        time.map_or_else(|why| why, utc_text)
    }

    #[test]
    fn an_age_a_number_and_a_time_with_its_zone_mean_the_same_everywhere() {
        for text in [
            "10m",
            "-600s",
            "10 m ago",
            "10 minutes",
            "1709208000000",
            "2024-02-29T12:00:00Z",
            "2024-02-29t12:00z",
            "2024-02-29 12:00:00 UTC",
            "2024-02-29 12:00UTC",
            "2024-02-29T13:00:00.000+01:00",
            "2024-02-29T13:00 +0100",
            "2024-02-29 07:00-05",
            "2024-02-29 17:30 Asia/Calcutta",
            "13:00 +01:00",
            "today 13:00 europe/berlin",
        ] {
            for zone in ["UTC", "Asia/Tokyo"] {
                assert_eq!(read(zone, text), "2024-02-29T12:00:00Z", "{text}");
                assert_eq!(Zone::named(zone).unwrap().spell(text), text);
            }
        }
        assert_eq!(read("UTC", "now"), "2024-02-29T12:10:00Z");
        assert_eq!(["0", "1969-12-31"].map(parse_time), [Ok(0), Ok(0)]);
        assert_eq!(parse_time(&i64::MAX.to_string()), Ok(i64::MAX));
    }

    #[test]
    fn other_times_have_the_offset_that_the_zone_has_on_their_day() {
        for (zone, text, expected) in [
            ("UTC", "2024-02-29", "2024-02-29T00:00:00Z"),
            ("Europe/Berlin", "2024-12-28 23:17:05.954", "2024-12-28T22:17:05.954Z"),
            ("Europe/Berlin", "2024-07-01 12:00", "2024-07-01T10:00:00Z"),
            ("Europe/Berlin", "2024-03-31 03:00", "2024-03-31T01:00:00Z"),
            ("Europe/Berlin", "2024-10-27 01:59", "2024-10-26T23:59:00Z"),
            ("Europe/Berlin", "yesterday", "2024-02-27T23:00:00Z"),
            ("America/New_York", "yesterday 22:00", "2024-02-29T03:00:00Z"),
            // March has begun there.
            ("Pacific/Auckland", "0:30", "2024-02-29T11:30:00Z"),
        ] {
            assert_eq!(read(zone, text), expected, "{text}");
            assert_eq!(read("Asia/Tokyo", &Zone::named(zone).unwrap().spell(text)), expected);
        }
    }

    #[test]
    fn a_start_later_today_needs_its_day() {
        for (text, is_clear) in [
            ("22:00", false),
            ("12:00 -05:00", false),
            ("11:00", true),
            ("today 22:00", true),
        ] {
            assert_eq!(Zone::UTC.start_at(text, NOON).is_ok(), is_clear, "{text}");
        }
    }

    #[test]
    fn a_text_without_one_clear_meaning_is_refused() {
        for (text, hint) in [
            ("10", "as in 10s"),
            ("20240229", "1970-01-01T05:37:20.229Z, which"),
            ("202402291200", "like a date"),
            ("1709208000", "milliseconds, 1709208000000"),
            ("1709208000000000", "milliseconds, 1709208000000."),
            ("1709208000000000000", "nanoseconds"),
            ("2024-03-31 02:30", "doesn't exist"),
            ("2024-10-27 02:30", "+02:00 for the first, or +01:00"),
            ("2024-07-01 12:00 EST", "unknown time zone"),
            ("12:00 Europe/Berln", "unknown time zone"),
        ] {
            assert!(read("Europe/Berlin", text).contains(hint), "{text}");
        }
        for text in [
            "",
            "-1",
            "1.5",
            "10 months",
            "2023-02-29",
            "01/02/2024",
            "31-01-26",
            "3:00 PM",
        ] {
            assert_eq!(read("UTC", text), EXPECTED, "{text}");
        }
    }
}
