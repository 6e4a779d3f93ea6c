//! Compares the last value of each key in two logs. If there are too many keys, each pass takes a range of their hashes.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::ops::RangeInclusive;

use records::Record;

/// One pass over both logs.
#[derive(Debug)]
pub struct LastValues {
    hashes: RangeInclusive<u64>,
    keys_max: usize,
    /// By the key's hash, for each log: the offset and the hash of the last record, unless that is a tombstone.
    last: HashMap<u64, [Option<(i64, u64)>; 2]>,
}

impl LastValues {
    /// A pass that holds at most `keys_max` keys.
    pub fn first_pass(keys_max: usize) -> Self {
        Self {
            hashes: 0..=u64::MAX,
            keys_max,
            last: HashMap::new(),
        }
    }

    /// The pass for the next hashes, if any are left.
    pub fn next_pass(self) -> Option<Self> {
        let (start, width) = (
            self.hashes.end().checked_add(1)?,
            self.hashes.end() - self.hashes.start(),
        );
        Some(Self {
            hashes: start..=start.saturating_add(width),
            ..Self::first_pass(self.keys_max)
        })
    }

    /// Notes the next record of log 0 or 1. Compaction drops records without a key, so they don't count.
    pub fn note(&mut self, log: usize, record: &Record) {
        let key = hash(&record.key);
        if record.key.is_none() || !self.hashes.contains(&key) {
            return;
        }
        let headers = record
            .headers
            .iter()
            .fold(0, |sum, header| hash(&(sum, header.key, header.value)));
        let last = record
            .value
            .as_ref()
            .map(|value| (record.offset.0, hash(&(record.timestamp.0, value, headers))));
        self.last.entry(key).or_default()[log] = last;
        while self.last.len() > self.keys_max {
            self.hashes = *self.hashes.start()..=self.hashes.start().midpoint(*self.hashes.end());
            self.last.retain(|key, _| self.hashes.contains(key));
        }
    }

    /// Leaves out the key of a record beyond the compared range. Compaction may have removed its earlier values.
    pub fn excuse(&mut self, record: &Record) {
        self.last.remove(&hash(&record.key));
    }

    /// The offset of a last value that only one log has.
    pub fn difference(&self) -> Option<i64> {
        let differing = self.last.values().filter(|[one, other]| one != other);
        differing.filter_map(|[one, other]| Some((*one).max(*other)?.0)).min()
    }
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use records::{Batch, BatchBuilder, NewRecord};
    use types::TimestampMs;

    use super::*;

    /// 50 keys with two values each, and a tombstone for key 0 at offset 100. The second log has the `kept` offsets.
    fn difference(kept: impl Fn(i64) -> bool) -> Option<i64> {
        let mut builder = BatchBuilder::new();
        for offset in 0..=100 {
            let record = NewRecord::new(TimestampMs(0), (offset % 50).to_string(), "value");
            builder.append(NewRecord {
                value: record.value.clone().filter(|_| offset < 100),
                ..record
            });
        }
        let (batch, mut pass) = (
            Batch::parse(&builder.finish().unwrap()).unwrap(),
            LastValues::first_pass(8),
        );
        loop {
            for log in 0..2 {
                for record in batch
                    .records()
                    .unwrap()
                    .flatten()
                    .filter(|record| log == 0 || kept(record.offset.0))
                {
                    pass.note(log, &record);
                    assert!(pass.last.len() <= 8);
                }
            }
            match pass.difference() {
                None => pass = pass.next_pass()?,
                found => return found,
            }
        }
    }

    #[test]
    fn compaction_makes_no_difference() {
        assert_eq!(difference(|offset| offset > 50), None);
        assert_eq!(difference(|offset| offset > 50 && offset < 100), None);
    }

    #[test]
    fn each_missing_last_value_and_a_missed_tombstone_are_found() {
        for missing in 51..100 {
            assert_eq!(difference(|offset| offset != missing), Some(missing));
        }
        assert_eq!(difference(|offset| offset < 100), Some(50));
    }
}
