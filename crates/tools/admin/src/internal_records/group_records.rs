//! The records of `__consumer_offsets` as JSON, with the field names of Kafka's schemas.

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Buf as _;
use coordinator::record::{
    CommittedOffset, CurrentAssignment, GroupEpoch, GroupMetadata, HeldPartitions, MemberSubscription, RecordKey,
    ResolvedPattern, TargetEpoch, decode_target,
};
use serde_json::Value;
use types::{PartitionIndex, TopicId, TopicName};

use super::share_and_streams_records::decode_group;
use crate::json_text::{Object, object};

type ValueDecoder = fn(&[u8]) -> Result<Object>;

/// Decodes a record's key and value into JSON text.
pub fn decode(offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(String, Option<String>)> {
    let group = |id: String| object("groupId", id);
    let member = |group_id, id: String| group(group_id).with("memberId", id);
    let (data, decode_value): (Object, ValueDecoder) = match RecordKey::decode(key)? {
        RecordKey::OffsetCommit {
            group_id,
            topic,
            partition,
        } => (
            object("group", group_id)
                .with("topic", topic.as_str())
                .with("partition", partition.0),
            committed_offset,
        ),
        RecordKey::GroupMetadata { group_id } => (object("group", group_id), classic_group),
        RecordKey::ConsumerGroup { group_id } => (group(group_id), group_epoch),
        RecordKey::ConsumerMember { group_id, member_id } => (member(group_id, member_id), member_subscription),
        RecordKey::TargetAssignment { group_id } => (group(group_id), target_epoch),
        RecordKey::TargetMember { group_id, member_id } => (member(group_id, member_id), target),
        RecordKey::CurrentAssignment { group_id, member_id } => (member(group_id, member_id), current_assignment),
        RecordKey::RegularExpression { group_id, pattern } => {
            (group(group_id).with("regularExpression", pattern), resolved_pattern)
        }
        RecordKey::Share(_) | RecordKey::Streams(_) | RecordKey::Unknown { .. } => {
            return decode_group(offset, key, value);
        }
    };
    record_text(key, data, value, decode_value)
}

/// Formats the key and value of a record of any internal topic as JSON text. `key_data` holds the fields of the decoded
/// key.
pub(super) fn record_text(
    key: &[u8],
    key_data: Object,
    value: Option<&[u8]>,
    decode_value: impl Fn(&[u8]) -> Result<Object>,
) -> Result<(String, Option<String>)> {
    let key = object("type", version_of(key)?.to_string()).with_json("data", key_data);
    let value = match value {
        Some(value) => object("version", version_of(value)?.to_string())
            .with_json("data", decode_value(value)?)
            .to_string(),
        None => "<DELETE>".to_owned(),
    };
    Ok((key.to_string(), Some(value)))
}

/// Like [`record_text`], in the form that the console consumer's formatters print.
pub(super) fn formatted(
    key: &[u8],
    key_data: Object,
    value: Option<&[u8]>,
    decode_value: impl Fn(&[u8]) -> Result<Object>,
) -> Result<String> {
    let key = object("type", version_of(key)?).with_json("data", key_data);
    let record = Object::default().with_json("key", key);
    let record = match value {
        Some(value) => {
            let data = decode_value(value)?;
            record.with_json("value", object("version", version_of(value)?).with_json("data", data))
        }
        None => record.with("value", Value::Null),
    };
    Ok(record.to_string())
}

/// The message that is printed instead of the key and value when a record's type is unknown.
pub(super) fn unknown_type(kind: i16, offset: i64) -> (String, Option<String>) {
    (
        format!("Unknown record type {kind} at offset {offset}, skipping."),
        None,
    )
}

pub(super) fn version_of(mut bytes: &[u8]) -> Result<i16> {
    Ok(bytes.try_get_i16()?)
}

fn committed_offset(bytes: &[u8]) -> Result<Object> {
    let (version, value) = (version_of(bytes)?, CommittedOffset::decode(bytes)?);
    Ok(object("offset", value.offset.0)
        .with_if(version >= 3, "leaderEpoch", value.leader_epoch.0)
        .with("metadata", value.metadata)
        .with("commitTimestamp", value.commit_timestamp.0)
        .with_if(
            version == 1,
            "expireTimestamp",
            value.expire_timestamp.map_or(-1, |time| time.0),
        )
        .with_if(
            value.topic_id.is_some(),
            "topicId",
            value.topic_id.map(|id| id.to_string()),
        ))
}

fn classic_group(bytes: &[u8]) -> Result<Object> {
    let (version, group) = (version_of(bytes)?, GroupMetadata::decode(bytes)?);
    let is_consumer = group.protocol_type == "consumer";
    let embedded = |bytes: &[u8], decode: fn(&[u8]) -> Option<Object>| match decode(bytes) {
        Some(decoded) if is_consumer => decoded.to_string(),
        _ => Value::from(BASE64_STANDARD.encode(bytes)).to_string(),
    };
    let members = group.members.into_iter().map(|member| {
        object("memberId", member.member_id)
            .with_if(version >= 3, "groupInstanceId", member.group_instance_id)
            .with("clientId", member.client_id)
            .with("clientHost", member.client_host)
            .with_if(version >= 1, "rebalanceTimeout", member.rebalance_timeout_ms)
            .with("sessionTimeout", member.session_timeout_ms)
            .with_json("subscription", embedded(&member.subscription, classic_subscription))
            .with_json("assignment", embedded(&member.assignment, classic_assignment))
    });
    Ok(object("protocolType", group.protocol_type)
        .with("generation", group.generation)
        .with("protocol", group.protocol)
        .with("leader", group.leader)
        .with_if(
            version >= 2,
            "currentStateTimestamp",
            group.current_state_timestamp.map_or(-1, |time| time.0),
        )
        .with_list("members", members))
}

fn group_epoch(bytes: &[u8]) -> Result<Object> {
    let value = GroupEpoch::decode(bytes)?;
    Ok(object("epoch", value.epoch).with_if(value.metadata_hash != 0, "metadataHash", value.metadata_hash))
}

fn target_epoch(bytes: &[u8]) -> Result<Object> {
    let value = TargetEpoch::decode(bytes)?;
    Ok(object("assignmentEpoch", value.epoch).with_if(value.made_at.0 != 0, "assignmentTimestamp", value.made_at.0))
}

fn member_subscription(bytes: &[u8]) -> Result<Object> {
    let member = MemberSubscription::decode(bytes)?;
    let json = object("instanceId", member.instance_id)
        .with("rackId", member.rack_id)
        .with("clientId", member.client_id)
        .with("clientHost", member.client_host)
        .with(
            "subscribedTopicNames",
            Value::from_iter(member.topics.iter().map(TopicName::as_str)),
        )
        .with("subscribedTopicRegex", member.pattern)
        .with("rebalanceTimeoutMs", member.rebalance_timeout_ms)
        .with("serverAssignor", member.assignor);
    let Some(classic) = member.classic else { return Ok(json) };
    let protocols = classic.protocols.into_iter();
    let protocols =
        protocols.map(|one| object("name", one.name).with("metadata", BASE64_STANDARD.encode(one.metadata)));
    let classic = object("sessionTimeoutMs", classic.session_timeout_ms).with_list("supportedProtocols", protocols);
    Ok(json.with_json("classicMemberMetadata", classic))
}

fn topic_partitions<'a>(id: TopicId, partitions: impl Iterator<Item = &'a PartitionIndex>) -> Object {
    object("topicId", id.to_string()).with("partitions", Value::from_iter(partitions.map(|index| index.0)))
}

fn target(bytes: &[u8]) -> Result<Object> {
    let topics = decode_target(bytes)?.into_iter();
    let topics = topics.map(|(id, partitions)| topic_partitions(id, partitions.iter()));
    Ok(Object::default().with_list("topicPartitions", topics))
}

fn current_assignment(bytes: &[u8]) -> Result<Object> {
    let value = CurrentAssignment::decode(bytes)?;
    let held = |topics: HeldPartitions| {
        topics.into_iter().map(|(id, epochs)| {
            topic_partitions(id, epochs.keys()).with("assignmentEpochs", Value::from_iter(epochs.into_values()))
        })
    };
    // Read the member's state from the raw bytes, because the decoder drops state codes that it doesn't know. The
    // state's byte follows the version and two epochs.
    let state = bytes
        .get(size_of::<i16>() + 2 * size_of::<i32>())
        .map(|code| *code as i8);
    Ok(object("memberEpoch", value.epoch)
        .with("previousMemberEpoch", value.previous_epoch)
        .with("state", state)
        .with_list("assignedPartitions", held(value.assigned))
        .with_list("partitionsPendingRevocation", held(value.pending_revocation)))
}

fn resolved_pattern(bytes: &[u8]) -> Result<Object> {
    let value = ResolvedPattern::decode(bytes)?;
    Ok(
        object("topics", Value::from_iter(value.topics.iter().map(TopicName::as_str)))
            .with("version", value.version)
            .with("timestamp", value.resolved_at.0),
    )
}

/// Decodes a `ConsumerProtocolSubscription`, including fields that the coordinator skips. `None` for invalid bytes.
fn classic_subscription(mut bytes: &[u8]) -> Option<Object> {
    let rest = &mut bytes;
    let version = rest.try_get_i16().ok()?;
    let mut json = object("topics", list(rest, string)?).with("userData", user_data(rest)?);
    if version >= 1 {
        json = json.with_list("ownedPartitions", list(rest, named_partitions)?);
    }
    if version >= 2 {
        json = json.with("generationId", rest.try_get_i32().ok()?);
    }
    if version >= 3 {
        json = json.with("rackId", string(rest)?);
    }
    Some(json)
}

/// Decodes a classic member's `ConsumerProtocolAssignment`.
fn classic_assignment(mut bytes: &[u8]) -> Option<Object> {
    let rest = &mut bytes;
    let _version = rest.try_get_i16().ok()?;
    Some(
        Object::default()
            .with_list("assignedPartitions", list(rest, named_partitions)?)
            .with("userData", user_data(rest)?),
    )
}

fn named_partitions(rest: &mut &[u8]) -> Option<Object> {
    Some(object("topic", string(rest)?).with("partitions", list(rest, |rest| rest.try_get_i32().ok())?))
}

fn list<T>(rest: &mut &[u8], element: fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    (0..rest.try_get_u32().ok()?).map(|_| element(rest)).collect()
}

fn string(rest: &mut &[u8]) -> Option<Value> {
    match usize::try_from(rest.try_get_i16().ok()?) {
        Ok(length) => Some(String::from_utf8_lossy(rest.split_off(..length)?).into()),
        Err(_) => Some(Value::Null),
    }
}

fn user_data(rest: &mut &[u8]) -> Option<Value> {
    match usize::try_from(rest.try_get_i32().ok()?) {
        Ok(length) => Some(BASE64_STANDARD.encode(rest.split_off(..length)?).into()),
        Err(_) => Some(Value::Null),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_decoded_and_no_part_of_it_is() {
        let bytes = b"\0\0\0\0\0\x01\0\x01t\0\0\0\x01a";
        assert_eq!(
            classic_subscription(bytes).unwrap().to_string(),
            r#"{"topics":["t"],"userData":"YQ=="}"#
        );
        assert!((0..bytes.len()).all(|end| classic_subscription(&bytes[..end]).is_none()));
        assert!(classic_subscription(b"\0\0\x7f\xff\xff\xff").is_none());
    }
}
