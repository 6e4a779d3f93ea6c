//! What one partition of the administrator's topic must hold. Each record's value is a serial number that no other
//! record of the run has.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Result, bail, ensure};
use history::Property;

use crate::probe::Violation;

/// The acknowledged records of a partition, and how far DeleteRecords has removed them.
#[derive(Debug, Default)]
pub(super) struct ExpectedLog {
    /// The serial numbers, by offset.
    acknowledged: BTreeMap<i64, u64>,
    pub(super) deleted_below: i64,
}

/// The serial numbers of a run.
#[derive(Debug, Default)]
pub(super) struct Serials {
    pub(super) next: u64,
    /// Lower numbers were sent before the topic was last created.
    pub(super) first_of_topic: u64,
    /// Records with an unknown outcome. They may be in the log.
    pub(super) unanswered: BTreeSet<u64>,
}

impl ExpectedLog {
    /// The offsets from the first record that must be kept to the end of the last acknowledged one.
    pub(super) fn offsets(&self) -> Range<i64> {
        self.deleted_below..self.acknowledged.last_key_value().map_or(0, |(last, _)| last + 1)
    }

    /// Notes an acknowledged batch.
    pub(super) fn on_acknowledged(&mut self, base_offset: i64, serials: Range<u64>) -> Result<()> {
        let end = self.offsets().end;
        let words = format!("a batch got offset {base_offset}, but the offsets below {end} were acknowledged before");
        ensure!(base_offset >= end, Violation(Property::Ack1, words));
        self.acknowledged.extend((base_offset..).zip(serials));
        Ok(())
    }

    /// Checks the record that a reader got when it expected the offset `next`.
    pub(super) fn check(&self, next: i64, offset: i64, serial: Option<u64>, serials: &Serials) -> Result<()> {
        let is_unanswered = serial.is_some_and(|serial| serials.unanswered.contains(&serial));
        let is_old = serial.is_some_and(|serial| serial < serials.first_of_topic);
        let expected = self.acknowledged.get(&offset).copied();
        if offset == next && expected.map_or(is_unanswered, |expected| serial == Some(expected)) {
            return Ok(());
        }
        let (property, words) = match expected {
            _ if is_old => (
                Property::Ack4,
                format!("offset {offset} holds a record of the deleted topic of this name"),
            ),
            _ if offset != next => (
                Property::Vis4,
                format!("a reader got offset {offset} instead of {next}"),
            ),
            Some(_) => (
                Property::Ack1,
                format!("offset {offset} doesn't hold the acknowledged record"),
            ),
            None => (
                Property::Ack4,
                format!("offset {offset} holds a record that doesn't belong there"),
            ),
        };
        bail!(Violation(property, words))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_acknowledged_and_unanswered_records_pass_and_only_at_their_offsets() {
        let serials = Serials {
            next: 14,
            first_of_topic: 10,
            unanswered: [11].into(),
        };
        let mut log = ExpectedLog::default();
        log.on_acknowledged(0, 10..11).unwrap();
        log.on_acknowledged(2, 12..14).unwrap();
        assert_eq!(log.offsets(), 0..4);
        let verdict = |next, offset, serial| {
            let error = log.check(next, offset, serial, &serials).err()?;
            Some(error.downcast_ref().map(|Violation(property, _)| *property))
        };
        for (offset, serial) in (0..).zip(10..14) {
            assert_eq!(verdict(offset, offset, Some(serial)), None);
        }
        assert_eq!(verdict(1, 2, Some(12)), Some(Some(Property::Vis4)));
        assert_eq!(verdict(2, 2, Some(11)), Some(Some(Property::Ack1)));
        assert_eq!(verdict(1, 1, Some(10)), Some(Some(Property::Ack4)));
        assert_eq!(verdict(1, 1, None), Some(Some(Property::Ack4)));
        assert_eq!(verdict(0, 0, Some(3)), Some(Some(Property::Ack4)));
        assert!(log.on_acknowledged(3, 14..15).unwrap_err().is::<Violation>());
    }
}
