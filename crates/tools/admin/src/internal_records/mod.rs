//! The records of Kafka's internal topics as JSON, for Kafka's tools and for the console.

mod group_records;
mod layout;
mod share_and_streams_records;
mod topic;
mod transaction_records;

pub use group_records::decode as decode_group_record;
pub use share_and_streams_records::{
    decode_state as decode_share_state_record, format_share_group_record, format_share_state_record,
};
pub use topic::InternalTopic;
pub use transaction_records::{decode as decode_transaction_record, format_transaction_record};
