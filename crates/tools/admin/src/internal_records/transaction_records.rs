//! The records of `__transaction_state` as JSON, with the field names of Kafka's schemas.

use anyhow::Result;
use coordinator::transaction::{TransactionMetadata, TransactionState, decode_key};
use serde_json::Value;
use types::TransactionVersion;

use super::group_records::{formatted, record_text, unknown_type, version_of};
use crate::json_text::{Object, object};

/// Decodes a record's key and value into JSON text.
pub fn decode(offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(String, Option<String>)> {
    let kind = version_of(key)?;
    match decode_key(key)? {
        Some(id) => record_text(key, object("transactionalId", id), value, transaction),
        None => Ok(unknown_type(kind, offset)),
    }
}

/// A record as Kafka's `TransactionLogMessageFormatter` prints it. `None` for an unknown type.
pub fn format_transaction_record(key: &[u8], value: Option<&[u8]>) -> Result<Option<String>> {
    let Some(id) = decode_key(key)? else { return Ok(None) };
    formatted(key, object("transactionalId", id), value, transaction).map(Some)
}

fn transaction(bytes: &[u8]) -> Result<Object> {
    let value = TransactionMetadata::decode_as_stored(bytes)?;
    let (previous, next) = (value.previous_producer_id, value.next_producer_id);
    let data = object("producerId", value.producer.id.0)
        .with_if(previous.is_some(), "previousProducerId", previous.map(|id| id.0))
        .with_if(next.is_some(), "nextProducerId", next.map(|id| id.0))
        .with("producerEpoch", value.producer.epoch.0)
        .with("transactionTimeoutMs", value.timeout_ms)
        .with("transactionStatus", value.state.name());
    let data = if value.state == TransactionState::Empty {
        data.with("transactionPartitions", Value::Null)
    } else {
        let topics = value.topics().into_iter();
        let topics = topics.map(|(topic, indexes)| object("topic", topic.as_str()).with("partitionIds", indexes));
        data.with_list("transactionPartitions", topics)
    };
    Ok(data
        .with("transactionLastUpdateTimestampMs", value.updated.0)
        .with("transactionStartTimestampMs", value.started.0)
        .with_if(value.version == TransactionVersion::V2, "clientTransactionVersion", 2))
}
