//! The format of the journal's files, since level 5. A file has groups, each of which starts at a block boundary.
//!
//! ```text
//! group:  CRC-32C (4) | salt (8) | sequence (8) | size of the entries (4) | entries | zeroes up to the next block
//! entry:  topic id (16) | partition (4) | first offset (8) | end offset (8) | size of the name (1) | size of the batches (4)
//!         | topic name | batches
//! ```
//! The CRC covers the rest of the header and the entries. A reused file still has old groups, which their low sequence numbers
//! reveal. It also has old records at block boundaries. A producer can't make those look like a group, because it doesn't know
//! the salt.

use std::ops::Range;

use types::{Offset, TopicIdPartition, crc32c};

use crate::reader::{LOG_ID_BYTES, Reader, put_log_id};

/// The unit in which a disk writes (JOURNAL-2).
pub const BLOCK_BYTES: usize = 4096;
const CRC_BYTES: usize = 4;
const GROUP_HEADER_BYTES: usize = CRC_BYTES + 8 + 8 + 4;
const ENTRY_HEADER_BYTES: usize = LOG_ID_BYTES + 8 + 8 + 1 + 4;

/// A random number that marks the groups of one journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Salt(pub u64);

/// The number of a group. The upper half counts *runs*. Within a run, a group is written only after the one before it is durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Sequence(pub u64);

impl Sequence {
    const RUN: u64 = 1 << 32;

    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The first number of the next run. A start and a failed write each begin one.
    pub(crate) fn next_run(self) -> Self {
        Self((self.0 - self.0 % Self::RUN).saturating_add(Self::RUN))
    }

    /// The group that was durable before this one was written. If it is missing, it was damaged and not torn.
    #[must_use]
    pub fn predecessor(self) -> Option<Self> {
        (!self.0.is_multiple_of(Self::RUN)).then(|| Self(self.0 - 1))
    }
}

/// Batches of one log, without an offset gap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<'a> {
    /// The log.
    pub log: TopicIdPartition,
    /// The topic's name, with which a replay recreates a directory that was never synced.
    pub topic: &'a str,
    /// The offsets of the batches.
    pub offsets: Range<Offset>,
    /// The batches, as they are in the segment.
    pub batches: &'a [u8],
}

impl<'a> Entry<'a> {
    fn size_bytes(&self) -> usize {
        ENTRY_HEADER_BYTES + self.topic.len() + self.batches.len()
    }

    fn encode(&self, bytes: &mut Vec<u8>) {
        put_log_id(bytes, self.log);
        bytes.extend_from_slice(&self.offsets.start.0.to_be_bytes());
        bytes.extend_from_slice(&self.offsets.end.0.to_be_bytes());
        // A topic's name has at most 249 bytes, and a tail holds far less than 4 GiB.
        bytes.push(self.topic.len() as u8);
        bytes.extend_from_slice(&(self.batches.len() as u32).to_be_bytes());
        bytes.extend_from_slice(self.topic.as_bytes());
        bytes.extend_from_slice(self.batches);
    }

    fn decode(reader: &mut Reader<'a>) -> Option<Self> {
        let log = reader.log_id()?;
        let offsets = Offset(reader.u64()?.cast_signed())..Offset(reader.u64()?.cast_signed());
        let ([name_bytes], batch_bytes) = (reader.array()?, reader.u32()?);
        Some(Self {
            log,
            topic: str::from_utf8(reader.bytes(name_bytes.into())?).ok()?,
            offsets,
            batches: reader.bytes(usize::try_from(batch_bytes).ok()?)?,
        })
    }
}

/// The entries of one commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group<'a> {
    /// The group's number.
    pub sequence: Sequence,
    /// At most one entry for each log.
    pub entries: Vec<Entry<'a>>,
}

impl<'a> Group<'a> {
    /// The size of a group with these entries, in whole blocks.
    #[must_use]
    pub fn size_bytes(entries: &[Entry<'_>]) -> usize {
        (GROUP_HEADER_BYTES + entries.iter().map(Entry::size_bytes).sum::<usize>()).next_multiple_of(BLOCK_BYTES)
    }

    /// The group's blocks.
    #[must_use]
    pub fn encode(&self, salt: Salt) -> Vec<u8> {
        let size_bytes = Self::size_bytes(&self.entries);
        let entry_bytes: usize = self.entries.iter().map(Entry::size_bytes).sum();
        let mut bytes = Vec::with_capacity(size_bytes);
        bytes.extend_from_slice(&[0; CRC_BYTES]);
        bytes.extend_from_slice(&salt.0.to_be_bytes());
        bytes.extend_from_slice(&self.sequence.0.to_be_bytes());
        bytes.extend_from_slice(&(entry_bytes as u32).to_be_bytes());
        self.entries.iter().for_each(|entry| entry.encode(&mut bytes));
        let (crc, covered) = bytes.split_at_mut(CRC_BYTES);
        crc.copy_from_slice(&crc32c(covered).to_be_bytes());
        bytes.resize(size_bytes, 0);
        bytes
    }

    /// The group at the start of `bytes`. `None` if there is none, or if it is torn or damaged.
    fn decode(bytes: &'a [u8], salt: Salt) -> Option<Self> {
        let mut reader = Reader(bytes);
        let crc = reader.u32()?;
        reader.u64().filter(|found| *found == salt.0)?;
        let (sequence, entry_bytes) = (Sequence(reader.u64()?), usize::try_from(reader.u32()?).ok()?);
        let mut reader = Reader(reader.bytes(entry_bytes)?);
        if crc32c(bytes.get(CRC_BYTES..GROUP_HEADER_BYTES + entry_bytes)?) != crc {
            return None;
        }
        let mut entries = Vec::new();
        while !reader.0.is_empty() {
            entries.push(Entry::decode(&mut reader)?);
        }
        Some(Self { sequence, entries })
    }

    /// Each entry with the position of its batches in the group.
    pub fn placed_entries(&self) -> impl Iterator<Item = (usize, &Entry<'a>)> {
        self.entries.iter().scan(GROUP_HEADER_BYTES, |end, entry| {
            *end += entry.size_bytes();
            Some((*end - entry.batches.len(), entry))
        })
    }
}

/// The valid groups of a file, each with its position. The search goes on behind a damaged one.
pub fn groups(file: &[u8], salt: Salt) -> impl Iterator<Item = (usize, Group<'_>)> {
    let mut next = 0;
    std::iter::from_fn(move || {
        loop {
            let position = next;
            let group = Group::decode(file.get(position..).filter(|rest| !rest.is_empty())?, salt);
            next += group.as_ref().map_or(BLOCK_BYTES, |it| Group::size_bytes(&it.entries));
            if let Some(group) = group {
                return Some((position, group));
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use types::{PartitionIndex, TopicId, Uuid};

    use super::*;

    const SALT: Salt = Salt(0x0102_0304_0506_0708);

    fn group(sequence: u64, batches: &[u8]) -> Group<'_> {
        let log = TopicIdPartition {
            topic_id: TopicId(Uuid::from_u128(9)),
            partition: PartitionIndex(3),
        };
        let entry = Entry {
            log,
            topic: "a",
            offsets: Offset(5)..Offset(7),
            batches,
        };
        Group {
            sequence: Sequence(sequence),
            entries: vec![entry],
        }
    }

    fn sequences(file: &[u8]) -> Vec<u64> {
        groups(file, SALT).map(|(_, group)| group.sequence.0).collect()
    }

    #[test]
    fn the_format_of_level_5_stays() {
        let bytes = group(1, b"xy").encode(SALT);
        let hex: String = bytes[CRC_BYTES..68].iter().map(|byte| format!("{byte:02x}")).collect();
        let header = "0102030405060708 0000000000000001 0000002c";
        let entry = "00000000000000000000000000000009 00000003 0000000000000005 0000000000000007 01 00000002 61 7879";
        assert_eq!(hex, format!("{header}{entry}").replace(' ', ""));
        assert_eq!(bytes[..CRC_BYTES], crc32c(&bytes[CRC_BYTES..68]).to_be_bytes());
        assert_eq!(bytes[68..], [0; BLOCK_BYTES - 68]);
        let (_, read) = groups(&bytes, SALT).next().unwrap();
        assert_eq!(read, group(1, b"xy"));
        assert_eq!(read.placed_entries().next().unwrap().0, 66);
    }

    #[test]
    fn a_damaged_byte_costs_only_its_group() {
        let long = [7; BLOCK_BYTES];
        let whole = [group(1, b"a"), group(2, &long), group(3, b"c")].map(|it| it.encode(SALT));
        for at in 0..GROUP_HEADER_BYTES + group(2, &long).entries[0].size_bytes() {
            let mut file = whole.concat();
            file[BLOCK_BYTES + at] ^= 0x10;
            assert_eq!(sequences(&file), [1, 3], "{at}");
        }
    }

    #[test]
    fn a_record_that_imitates_a_group_is_none() {
        let start = group(1, b"x").placed_entries().next().unwrap().0;
        let record = [vec![0; BLOCK_BYTES - start], group(9, b"forged").encode(Salt(1))].concat();
        let mut file = group(1, &record).encode(SALT);
        assert_eq!(groups(&file, Salt(1)).count(), 1, "it lies at a block boundary");
        file[..BLOCK_BYTES].copy_from_slice(&group(2, b"new").encode(SALT));
        assert_eq!(sequences(&file), [2]);
    }
}
