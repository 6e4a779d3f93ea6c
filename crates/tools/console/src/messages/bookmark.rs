//! What a later page of a list takes over from the pages before it, as it stands in the URL.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use super::read::Cursor;

/// The text has the fields in this order, with underscores between them. Those after the cursor may be empty or missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Bookmark {
    pub(super) cursor: Cursor,
    /// The hits on the earlier pages.
    pub(super) hits_before: u64,
    /// The hits on all pages, if an earlier page has counted them all.
    pub(super) total: Option<u64>,
    /// The time range of the first page. An age such as `1h` has moved on since, and would drop records between pages.
    pub(super) times: Option<RangeInclusive<i64>>,
}

impl fmt::Display for Bookmark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_", self.cursor, self.hits_before)?;
        self.total.iter().try_for_each(|total| write!(f, "{total}"))?;
        let mut times = self.times.iter();
        times.try_for_each(|times| write!(f, "_{}_{}", times.start(), times.end()))
    }
}

impl FromStr for Bookmark {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut fields = text.split('_');
        let cursor = fields.next().unwrap_or_default().parse()?;
        let mut number = || {
            let digits = fields.next().filter(|digits| !digits.is_empty());
            digits.map(str::parse::<i64>).transpose().map_err(drop)
        };
        Ok(Self {
            cursor,
            hits_before: number()?.map_or(0, i64::unsigned_abs),
            total: number()?.map(i64::unsigned_abs),
            times: number()?.zip(number()?).map(|(start, end)| start..=end),
        })
    }
}
