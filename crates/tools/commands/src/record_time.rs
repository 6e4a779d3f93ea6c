//! A point in time that selects records, as in `--since` and `--to-timestamp`.
//!
//! The parser refuses a small number, which is mostly a mistake. But tests give their records such timestamps, and for
//! their topics the number has a clear meaning.

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::groups::{FoundOffsets, TopicPartition, current_leaders, offsets_at};
use anyhow::{Result, ensure};
use terminal::point_in_time::{SMALL_NUMBERS_END, parse_start, parse_time};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordTime {
    /// Milliseconds since 1970.
    pub(crate) ms: i64,
    /// The parser's refusal of a small number.
    pub(crate) doubt: Option<String>,
}

impl RecordTime {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        match (parse_time(text), text.trim().parse::<i64>()) {
            (Ok(ms), _) => Ok(Self { ms, doubt: None }),
            (Err(why), Ok(ms @ 1..SMALL_NUMBERS_END)) => Ok(Self { ms, doubt: Some(why) }),
            (Err(why), _) => Err(why),
        }
    }

    /// Like [`Self::parse`], for the start of a range.
    pub(crate) fn parse_start(text: &str) -> Result<Self, String> {
        let time = Self::parse(text)?;
        if time.doubt.is_none() {
            parse_start(text)?;
        }
        Ok(time)
    }

    /// Refuses a small number, unless these partitions are empty or one begins with such a timestamp.
    pub(crate) async fn check(&self, option: &str, connection: &Connection, places: &[TopicPartition]) -> Result<()> {
        let Some(why) = &self.doubt else {
            return Ok(());
        };
        let mut brokers = Brokers::reach(connection).await?;
        let leaders = current_leaders(&mut brokers).await?;
        let first = offsets_at(&mut brokers, &leaders, places, 0).await?;
        let first_usual = offsets_at(&mut brokers, &leaders, places, SMALL_NUMBERS_END).await?;
        let is_empty = places.iter().all(|place| first.get(place) == Some(&Ok(None)));
        ensure!(is_empty || differ(&first, &first_usual), "{option} {}: {why}", self.ms);
        Ok(())
    }
}

fn differ(first: &FoundOffsets, later: &FoundOffsets) -> bool {
    first.iter().any(
        |(place, found)| matches!((found, later.get(place)), (Ok(Some(one)), Some(Ok(other))) if Some(*one) != *other),
    )
}
