//! The records of `__consumer_offsets`. They use Kafka's own format, so Apache Kafka's tools, Burrow and MirrorMaker
//! can read them.
//!
//! A key starts with an i16 version that identifies the record type:
//! - 0 and 1: a committed offset;
//! - 2: the metadata of a classic group;
//! - 3 to 8, and 16: consumer groups (KIP-848), of which 4 is obsolete;
//! - 10 to 15: share groups (KIP-932);
//! - 17, and 19 to 23: streams groups (KIP-1071), whose formats are in [`crate::streams`];
//! - 10000: a [`SavedOffset`], which only Klamm knows. It is [`RecordKey::Unknown`], as it is to Kafka's tools;
//! - 10001: a [`FirstViewKey`], which also only Klamm knows;
//! - others are skipped.
//!
//! A value starts with its own version. Like Kafka 4, Klamm writes offsets and classic groups as v3, and an offset with
//! a client's expiry time as v1. Klamm reads v0 to v4. Decoding never panics, and its allocations are bounded by the
//! record's size.

mod consumer_group;
mod first_view;
mod group_metadata;
mod key;
mod offset_commit;
mod saved_offset;
mod share_group;

pub(in crate::group) use consumer_group::UNCHANGED_SINCE_TAG;
pub use consumer_group::{
    Assignment, ClassicMember, CurrentAssignment, GroupEpoch, HeldPartitions, MemberState, MemberSubscription,
    ResolvedPattern, TargetEpoch, decode_target, encode_target,
};
pub use first_view::FirstViewKey;
pub use group_metadata::{GroupMetadata, PersistedMember};
pub(crate) use key::OffsetKey;
pub use key::RecordKey;
pub use offset_commit::{CommittedOffset, MirrorMark};
pub use saved_offset::{SaveCause, SavedKey, SavedOffset};
pub use share_group::{ShareAssignment, ShareEntry, ShareEpoch, ShareKey, ShareSubscription, ShareTopic, ShareTopics};

#[cfg(test)]
mod tests;
