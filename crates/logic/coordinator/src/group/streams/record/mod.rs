//! The records of streams groups in `__consumer_offsets`, in Kafka's format. All values have version 0 and use the
//! flexible encoding. The epoch of the target assignment is stored as for consumer groups
//! ([`crate::record::TargetEpoch`]).

mod assignment;
mod fields;
mod key;
mod metadata;
mod topology;

pub use assignment::{CurrentTasks, decode_target_tasks, encode_target_tasks};
pub use key::StreamsKey;
pub use metadata::{Endpoint, StreamsGroupEpoch, StreamsMemberMetadata};
