//! The logical types that have a text of their own in JSON. All others appear as their underlying type.

use std::fmt;

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime};

use super::decimal::{BYTES_MAX, Decimal, PRECISION_MAX};
use super::java_json::{count_member, text_member};
use super::types::Kind;
use crate::framing::SchemaId;
use crate::json_tree::Json;

const SECOND: i128 = 1_000_000_000;
const DAY: i64 = 86_400 * SECOND as i64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Logical {
    Decimal(Decimal),
    /// In a fixed of 16 bytes.
    Uuid,
    /// With its unit in nanoseconds.
    Time(Clock, i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clock {
    Date,
    OfDay,
    Utc,
    Local,
}

const NAMED: [(&str, Kind, Logical); 10] = [
    ("uuid", Kind::Fixed(16), Logical::Uuid),
    ("date", Kind::Int, Logical::Time(Clock::Date, DAY)),
    ("time-millis", Kind::Int, Logical::Time(Clock::OfDay, 1_000_000)),
    ("time-micros", Kind::Long, Logical::Time(Clock::OfDay, 1000)),
    ("timestamp-millis", Kind::Long, Logical::Time(Clock::Utc, 1_000_000)),
    ("timestamp-micros", Kind::Long, Logical::Time(Clock::Utc, 1000)),
    ("timestamp-nanos", Kind::Long, Logical::Time(Clock::Utc, 1)),
    (
        "local-timestamp-millis",
        Kind::Long,
        Logical::Time(Clock::Local, 1_000_000),
    ),
    ("local-timestamp-micros", Kind::Long, Logical::Time(Clock::Local, 1000)),
    ("local-timestamp-nanos", Kind::Long, Logical::Time(Clock::Local, 1)),
];

impl Logical {
    /// An invalid logical type is ignored, as Avro's specification demands.
    pub(super) fn of(kind: Kind, members: &[(String, Json)]) -> Option<Self> {
        let name = text_member(members, "logicalType")?;
        if let ("decimal", Kind::Bytes | Kind::Fixed(1..=BYTES_MAX)) = (name, kind) {
            let (precision, scale) = (
                count_member(members, "precision")?,
                count_member(members, "scale").unwrap_or(0),
            );
            let is_valid = (scale.max(1)..=PRECISION_MAX).contains(&precision);
            return is_valid.then_some(Self::Decimal(Decimal { precision, scale }));
        }
        NAMED.iter().find(|row| (row.0, row.1) == (name, kind)).map(|row| row.2)
    }

    /// ISO 8601. A value outside the day, or outside the years 0 to 9999, has no text.
    pub(super) fn show_integer(self, value: i64) -> Option<String> {
        let Self::Time(clock, unit) = self else { return None };
        let nanos = i128::from(value) * i128::from(unit);
        let time = DateTime::from_timestamp(
            nanos.div_euclid(SECOND).try_into().ok()?,
            nanos.rem_euclid(SECOND) as u32,
        );
        let time = time.filter(|time| (0..=9999).contains(&time.year()))?;
        match clock {
            Clock::Date => Some(time.date_naive().to_string()),
            Clock::OfDay => (0..DAY.into()).contains(&nanos).then(|| time.time().to_string()),
            Clock::Utc => Some(format!("{}T{}Z", time.date_naive(), time.time())),
            Clock::Local => Some(format!("{}T{}", time.date_naive(), time.time())),
        }
    }

    /// Whether consumers can turn the value into a time. Java fails outside the day, and Python outside the years 1 to 9999.
    pub(super) fn admits(self, value: i64) -> bool {
        self.show_integer(value).is_some_and(|text| !text.starts_with("0000-"))
    }

    /// A time that is finer than the unit is refused.
    pub(super) fn parse_integer(self, text: &str) -> Option<i64> {
        let Self::Time(clock, unit) = self else { return None };
        let time = match clock {
            Clock::Date => text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN).and_utc(),
            Clock::OfDay => DateTime::UNIX_EPOCH.date_naive().and_time(text.parse().ok()?).and_utc(),
            Clock::Utc => DateTime::parse_from_rfc3339(text).ok()?.to_utc(),
            Clock::Local => text.parse::<NaiveDateTime>().ok()?.and_utc(),
        };
        let nanos = i128::from(time.timestamp()) * SECOND + i128::from(time.timestamp_subsec_nanos());
        (nanos % i128::from(unit) == 0)
            .then_some(nanos / i128::from(unit))?
            .try_into()
            .ok()
    }

    pub(super) fn show_bytes(self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::Decimal(decimal) => decimal.show(bytes),
            Self::Uuid => Some(SchemaId::Guid(bytes.try_into().ok()?).to_string()),
            Self::Time(..) => None,
        }
    }

    pub(super) fn parse_bytes(self, text: &str, size: Option<usize>) -> Option<Vec<u8>> {
        match self {
            Self::Decimal(decimal) => decimal.parse(text, size),
            Self::Uuid => {
                let bytes = u128::from_str_radix(&text.replace('-', ""), 16).ok()?.to_be_bytes();
                self.show_bytes(&bytes)?
                    .eq_ignore_ascii_case(text)
                    .then(|| bytes.to_vec())
            }
            Self::Time(..) => None,
        }
    }

    /// A value that shows the form of the text.
    pub(super) fn example(self) -> String {
        self.show_integer(1)
            .or_else(|| self.show_bytes(&1_u128.to_be_bytes()))
            .unwrap_or_default()
    }
}

impl fmt::Display for Logical {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(Decimal { precision, scale }) => write!(f, "decimal({precision}, {scale})"),
            other => f.write_str(NAMED.iter().find(|row| row.2 == *other).map_or("", |row| row.0)),
        }
    }
}
