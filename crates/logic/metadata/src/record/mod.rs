//! Metadata records: the conversion of ids, and the size limits of batches.

mod acls;
mod allowed;
mod codec;
mod ids;
mod replay_error;
#[cfg(test)]
mod schema_tests;
mod secrets;
mod token_groups;
mod wrap;

pub use codec::{MAX_BATCH_BYTES, MAX_ENTRY_BYTES, REPORTED_REPLICAS_MAX, decode_record, encoded_len, split_records};
pub(crate) use ids::partition_from;
pub use ids::{CLUSTER_METADATA_TOPIC, uuid_bytes, uuid_from};
pub use replay_error::ReplayError;
