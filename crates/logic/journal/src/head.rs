//! The small file that says which of the journal's entries count, since level 5. It is replaced as a whole.
//!
//! ```text
//! version (4) | salt (8) | first sequence (8) | fences | CRC-32C (4)
//! fence:  topic id (16) | partition (4) | sequence (8)
//! ```
//! Fences are here and not among the groups, so that they need no room in a full journal. Nor can a damaged group hide one.

use std::collections::BTreeMap;

use types::{TopicIdPartition, crc32c};

use crate::group::{Salt, Sequence};
use crate::reader::{Reader, put_log_id};

const VERSION: u32 = 0;

/// Which entries count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Head {
    /// The mark of this journal's groups.
    pub salt: Salt,
    /// Earlier groups are no longer needed, and their files may be reused.
    pub first: Sequence,
    /// A log's entries in groups before this one are void (JOURNAL-4).
    pub fences: BTreeMap<TopicIdPartition, Sequence>,
}

impl Head {
    /// Whether a log's entry in this group is void.
    #[must_use]
    pub fn is_fenced(&self, log: TopicIdPartition, group: Sequence) -> bool {
        self.fences.get(&log).is_some_and(|fence| group < *fence)
    }

    /// The file's content.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = VERSION.to_be_bytes().to_vec();
        bytes.extend_from_slice(&self.salt.0.to_be_bytes());
        bytes.extend_from_slice(&self.first.0.to_be_bytes());
        for (log, fence) in &self.fences {
            put_log_id(&mut bytes, *log);
            bytes.extend_from_slice(&fence.0.to_be_bytes());
        }
        bytes.extend_from_slice(&crc32c(&bytes).to_be_bytes());
        bytes
    }

    /// `None` if the file is damaged.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (covered, crc) = bytes.split_last_chunk()?;
        let mut reader = Reader(covered);
        if crc32c(covered) != u32::from_be_bytes(*crc) || reader.u32()? != VERSION {
            return None;
        }
        let mut head = Self {
            salt: Salt(reader.u64()?),
            first: Sequence(reader.u64()?),
            fences: BTreeMap::new(),
        };
        while !reader.0.is_empty() {
            head.fences.insert(reader.log_id()?, Sequence(reader.u64()?));
        }
        Some(head)
    }
}

#[cfg(test)]
mod tests {
    use types::{PartitionIndex, TopicId, Uuid};

    use super::*;

    #[test]
    fn the_format_of_level_5_stays_and_shows_each_damaged_byte() {
        let log = TopicIdPartition {
            topic_id: TopicId(Uuid::from_u128(9)),
            partition: PartitionIndex(3),
        };
        let head = Head {
            salt: Salt(1),
            first: Sequence(2),
            fences: [(log, Sequence(4))].into(),
        };
        let bytes = head.encode();
        let hex: String = bytes[..48].iter().map(|byte| format!("{byte:02x}")).collect();
        let fields =
            "00000000 0000000000000001 0000000000000002 00000000000000000000000000000009 00000003 0000000000000004";
        assert_eq!(hex, fields.replace(' ', ""));
        assert_eq!(Head::decode(&bytes), Some(head));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!((Head::decode(&damaged), Head::decode(&bytes[..at])), (None, None));
        }
    }
}
