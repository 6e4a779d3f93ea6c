//! The records of an internal topic as flat objects, which are easier to read and to search than those of Kafka's tools.

use coordinator::TopicView;
use coordinator::record::{FirstViewKey, SavedKey, SavedOffset};

use super::group_records::{record_text, version_of};
use super::{decode_group_record, decode_share_state_record, decode_transaction_record};
use crate::json_text::{Object, object};

/// A topic whose records a coordinator writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InternalTopic {
    /// `__consumer_offsets`.
    Groups,
    /// `__transaction_state`.
    Transactions,
    /// `__share_group_state`.
    ShareState,
}

impl InternalTopic {
    /// The topic with this name.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "__consumer_offsets" => Some(Self::Groups),
            "__transaction_state" => Some(Self::Transactions),
            "__share_group_state" => Some(Self::ShareState),
            _ => None,
        }
    }

    /// The key's fields and the record's type. `None` for an unknown type or for damaged bytes.
    pub fn key_json(self, key: &[u8]) -> Option<String> {
        let (text, _) = self.decode(key, None)?;
        let fields = data_in(&text)?.strip_suffix('}')?;
        Some(format!("{fields},\"type\":{}}}", version_of(key).ok()?))
    }

    /// The value's fields. `None` for an unknown type or version, or for damaged bytes.
    pub fn value_json(self, key: &[u8], value: &[u8]) -> Option<String> {
        let (_, text) = self.decode(key, Some(value))?;
        data_in(&text?).map(str::to_owned)
    }

    fn decode(self, key: &[u8], value: Option<&[u8]>) -> Option<(String, Option<String>)> {
        match self {
            Self::Groups if SavedKey::matches(key) => {
                let SavedKey {
                    group_id,
                    partition: id,
                    slot,
                } = SavedKey::decode(key).ok()?;
                let fields = object("group", group_id).with("topicId", id.topic_id.to_string());
                record_text(
                    key,
                    fields.with("partition", id.partition.0).with("slot", slot),
                    value,
                    saved_offset,
                )
                .ok()
            }
            Self::Groups if FirstViewKey::matches(key) => {
                let FirstViewKey { group_id, topic } = FirstViewKey::decode(key).ok()?;
                record_text(
                    key,
                    object("group", group_id).with("topic", topic.as_str()),
                    value,
                    first_view,
                )
                .ok()
            }
            Self::Groups => decode_group_record(0, key, value).ok(),
            Self::Transactions => decode_transaction_record(0, key, value).ok(),
            Self::ShareState => decode_share_state_record(0, key, value).ok(),
        }
    }
}

/// Kafka's tools skip this record, so only the flat form shows it.
fn saved_offset(value: &[u8]) -> anyhow::Result<Object> {
    let copy = SavedOffset::decode(value)?;
    Ok(object("topic", copy.topic.as_str())
        .with("savedOffset", copy.offset.0)
        .with("cause", copy.cause.name())
        .with("saveTimestamp", copy.saved_at.0)
        .with("expireTimestamp", copy.deadline.0))
}

/// Kafka's tools skip this record, too.
fn first_view(value: &[u8]) -> anyhow::Result<Object> {
    let view = TopicView::decode(value)?;
    Ok(object("topicId", view.id.to_string()).with("firstPartitionCount", view.partitions))
}

/// The inner object of `{"version":"3","data":{…}}`.
fn data_in(text: &str) -> Option<&str> {
    text.split_once(",\"data\":")?.1.strip_suffix('}')
}
