//! The fields that both formats of the journal share. All numbers are big-endian.

use types::{PartitionIndex, TopicId, TopicIdPartition, Uuid};

/// The size of a topic id with a partition index.
pub(crate) const LOG_ID_BYTES: usize = 20;

/// Takes fields from the start of its bytes. Each method returns `None` if too few are left.
#[derive(Debug)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.bytes(N)?.try_into().ok()
    }

    pub(crate) fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    pub(crate) fn log_id(&mut self) -> Option<TopicIdPartition> {
        Some(TopicIdPartition {
            topic_id: TopicId(Uuid::from_bytes(self.array()?)),
            partition: PartitionIndex(i32::from_be_bytes(self.array()?)),
        })
    }
}

pub(crate) fn put_log_id(bytes: &mut Vec<u8>, log: TopicIdPartition) {
    bytes.extend_from_slice(log.topic_id.0.as_bytes());
    bytes.extend_from_slice(&log.partition.0.to_be_bytes());
}
