//! The operations that commit, fetch, delete and expire the offsets of groups. They include commits in transactions.

mod added_partitions;
mod complete_transaction;
mod deleted_topics;
mod kept_offsets;
mod mirrored_offsets;
mod offset_commit;
mod offset_delete;
mod offset_expiry;
mod offset_fetch;
mod save_offsets;
mod txn_offset_commit;
mod undeleted_topics;

pub use complete_transaction::CompleteTransactionResponse;
pub use deleted_topics::CommittedTopic;
pub(super) use deleted_topics::{is_of_deleted_topic, may_be_rescued};
pub use kept_offsets::{KeptOffsets, KeptOffsetsResponse, OffsetRelease, ReleaseOffsetsResponse};
pub use mirrored_offsets::{
    ComparedLog, CopyOffsetsResponse, CopyOutcome, HeldOffset, HeldOffsetsResponse, LowerOffsetsRequest,
    LowerOffsetsResponse, OffsetToCopy,
};
pub use offset_commit::{OffsetCommitRequest, OffsetCommitResponse, OffsetToCommit, PartitionResult};
pub use offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};
pub use offset_expiry::REDRIVE_GROUP_PREFIX;
pub use offset_fetch::{FetchedOffset, OffsetFetchRequest, OffsetFetchResponse, Stability, TopicPartitions};
pub use save_offsets::{SaveStartsRequest, SaveStartsResponse, SavedGroupsResponse, SavedOffsetsResponse, StartToSave};
pub use txn_offset_commit::TxnOffsetCommitResponse;
