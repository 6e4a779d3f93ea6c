//! The records of share groups and streams groups in `__consumer_offsets`, and those of `__share_group_state`.

use anyhow::Result;

use super::group_records::{formatted, record_text, unknown_type, version_of};
use super::layout::Type::{I8, I16, I32, I64, Id, KeyText, List, NullableStruct, Struct, Tagged, Text, U16};
use super::layout::{Field, Type, read_key, read_value};

/// The fields of a record's key, and those of its value.
type Layout = (&'static [Field], &'static [Field]);

/// The types of the records of share groups.
const OF_SHARE_GROUPS: std::ops::RangeInclusive<i16> = 10..=15;

const GROUP: &[Field] = &[("groupId", KeyText)];
const MEMBER: &[Field] = &[("groupId", KeyText), ("memberId", KeyText)];
const SHARE_PARTITION: &[Field] = &[("groupId", KeyText), ("topicId", Id), ("partition", I32)];

const PARTITIONS: Field = ("partitions", List(&I32));
const NAMES: Type = List(&Text);
const PAIRS: Type = List(&Struct(&[("key", Text), ("value", Text)]));
const TOPICS: Type = List(&Struct(&[("topicId", Id), PARTITIONS]));
const NAMED_TOPICS: Type = List(&Struct(&[("topicId", Id), ("topicName", Text), PARTITIONS]));
const TASKS: Type = List(&Struct(&[
    ("subtopologyId", Text),
    PARTITIONS,
    ("assignmentEpochs", Tagged(0, &List(&I32))),
]));
const INTERNAL_TOPICS: Type = List(&Struct(&[
    ("name", Text),
    ("partitions", I32),
    ("replicationFactor", I16),
    ("topicConfigs", PAIRS),
]));
const STATE_BATCHES: Field = (
    "stateBatches",
    List(&Struct(&[
        ("firstOffset", I64),
        ("lastOffset", I64),
        ("deliveryState", I8),
        ("deliveryCount", I16),
    ])),
);

const TARGET_EPOCH: &[Field] = &[("assignmentEpoch", I32), ("assignmentTimestamp", Tagged(0, &I64))];
const SHARE_MEMBER: &[Field] = &[
    ("rackId", Text),
    ("clientId", Text),
    ("clientHost", Text),
    ("subscribedTopicNames", NAMES),
];
const SHARE_EPOCH: &[Field] = &[("epoch", I32), ("metadataHash", I64)];
const SHARE_TARGET: &[Field] = &[("topicPartitions", TOPICS)];
const SHARE_ASSIGNMENT: &[Field] = &[
    ("memberEpoch", I32),
    ("previousMemberEpoch", I32),
    ("state", I8),
    ("assignedPartitions", TOPICS),
];
const SHARE_TOPICS: &[Field] = &[
    ("initializingTopics", NAMED_TOPICS),
    ("initializedTopics", NAMED_TOPICS),
    ("deletingTopics", List(&Struct(&[("topicId", Id), ("topicName", Text)]))),
];
const STREAMS_EPOCH: &[Field] = &[
    ("epoch", I32),
    ("metadataHash", I64),
    ("validatedTopologyEpoch", Tagged(0, &I32)),
    ("lastAssignmentConfigs", Tagged(1, &PAIRS)),
    ("storedDescriptionTopologyEpoch", Tagged(2, &I32)),
    ("failedDescriptionTopologyEpoch", Tagged(3, &I32)),
];
const STREAMS_MEMBER: &[Field] = &[
    ("instanceId", Text),
    ("rackId", Text),
    ("clientId", Text),
    ("clientHost", Text),
    ("rebalanceTimeoutMs", I32),
    ("topologyEpoch", I32),
    ("processId", Text),
    ("userEndpoint", NullableStruct(&[("host", Text), ("port", U16)])),
    ("clientTags", PAIRS),
];
const STREAMS_TARGET: &[Field] = &[("activeTasks", TASKS), ("standbyTasks", TASKS), ("warmupTasks", TASKS)];
const STREAMS_ASSIGNMENT: &[Field] = &[
    ("memberEpoch", I32),
    ("previousMemberEpoch", I32),
    ("state", I8),
    ("activeTasks", TASKS),
    ("standbyTasks", TASKS),
    ("warmupTasks", TASKS),
    ("activeTasksPendingRevocation", TASKS),
    ("standbyTasksPendingRevocation", TASKS),
    ("warmupTasksPendingRevocation", TASKS),
];
const COPARTITION_GROUP: &[Field] = &[
    ("sourceTopics", List(&I16)),
    ("sourceTopicRegex", List(&I16)),
    ("repartitionSourceTopics", List(&I16)),
];
const SUBTOPOLOGY: &[Field] = &[
    ("subtopologyId", Text),
    ("sourceTopics", NAMES),
    ("sourceTopicRegex", NAMES),
    ("stateChangelogTopics", INTERNAL_TOPICS),
    ("repartitionSinkTopics", NAMES),
    ("repartitionSourceTopics", INTERNAL_TOPICS),
    ("copartitionGroups", List(&Struct(COPARTITION_GROUP))),
];
const TOPOLOGY: &[Field] = &[("epoch", I32), ("subtopologies", List(&Struct(SUBTOPOLOGY)))];
const SNAPSHOT: &[Field] = &[
    ("snapshotEpoch", I32),
    ("stateEpoch", I32),
    ("leaderEpoch", I32),
    ("startOffset", I64),
    ("deliveryCompleteCount", Tagged(0, &I32)),
    ("createTimestamp", I64),
    ("writeTimestamp", I64),
    STATE_BATCHES,
];
const UPDATE: &[Field] = &[
    ("snapshotEpoch", I32),
    ("leaderEpoch", I32),
    ("startOffset", I64),
    ("deliveryCompleteCount", Tagged(0, &I32)),
    STATE_BATCHES,
];

fn group_layout(kind: i16) -> Option<Layout> {
    Some(match kind {
        10 => (MEMBER, SHARE_MEMBER),
        11 => (GROUP, SHARE_EPOCH),
        12 | 20 => (GROUP, TARGET_EPOCH),
        13 => (MEMBER, SHARE_TARGET),
        14 => (MEMBER, SHARE_ASSIGNMENT),
        15 => (GROUP, SHARE_TOPICS),
        17 => (GROUP, STREAMS_EPOCH),
        19 => (MEMBER, STREAMS_MEMBER),
        21 => (MEMBER, STREAMS_TARGET),
        22 => (MEMBER, STREAMS_ASSIGNMENT),
        23 => (GROUP, TOPOLOGY),
        _ => return None,
    })
}

fn state_layout(kind: i16) -> Option<Layout> {
    match kind {
        0 => Some((SHARE_PARTITION, SNAPSHOT)),
        1 => Some((SHARE_PARTITION, UPDATE)),
        _ => None,
    }
}

/// Decodes the key and value of a share group's or a streams group's record into JSON text.
pub(super) fn decode_group(offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(String, Option<String>)> {
    decode(group_layout, offset, key, value)
}

/// Decodes the key and value of a record of `__share_group_state` into JSON text.
pub fn decode_state(offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(String, Option<String>)> {
    decode(state_layout, offset, key, value)
}

/// A record as Kafka's `ShareGroupMessageFormatter` prints it. `None` for the records of other groups.
pub fn format_share_group_record(key: &[u8], value: Option<&[u8]>) -> Result<Option<String>> {
    let kind = version_of(key)?;
    format(
        group_layout(kind).filter(|_| OF_SHARE_GROUPS.contains(&kind)),
        key,
        value,
    )
}

/// A record as Kafka's `ShareGroupStateMessageFormatter` prints it. `None` for an unknown type.
pub fn format_share_state_record(key: &[u8], value: Option<&[u8]>) -> Result<Option<String>> {
    format(state_layout(version_of(key)?), key, value)
}

fn decode(
    layout: fn(i16) -> Option<Layout>,
    offset: i64,
    key: &[u8],
    value: Option<&[u8]>,
) -> Result<(String, Option<String>)> {
    let kind = version_of(key)?;
    let Some((of_key, of_value)) = layout(kind) else {
        return Ok(unknown_type(kind, offset));
    };
    record_text(key, read_key(of_key, key)?, value, |value| read_value(of_value, value))
}

fn format(layout: Option<Layout>, key: &[u8], value: Option<&[u8]>) -> Result<Option<String>> {
    let Some((of_key, of_value)) = layout else {
        return Ok(None);
    };
    formatted(key, read_key(of_key, key)?, value, |value| read_value(of_value, value)).map(Some)
}

#[cfg(test)]
mod tests {
    use coordinator::share_state::{ShareUpdateValue, StateBatch, StateMarks};
    use types::{LeaderEpoch, Offset};

    use super::*;

    #[test]
    fn an_update_that_the_share_coordinator_writes_has_kafkas_json() {
        let key = [b"\0\x01\0\x01g".as_slice(), &[0; 16], &[0, 0, 0, 2]].concat();
        let value = ShareUpdateValue {
            snapshot_epoch: 1,
            leader_epoch: LeaderEpoch(2),
            start_offset: Offset(3),
            delivery_complete_count: 1,
            marks: StateMarks {
                log_epoch: Some(LeaderEpoch(2)),
                ..StateMarks::default()
            },
            batches: vec![StateBatch {
                first_offset: Offset(5),
                last_offset: Offset(5),
                delivery_state: 2,
                delivery_count: 4,
                retry_at: None,
            }],
        };
        let expected = concat!(
            r#"{"key":{"type":1,"data":{"groupId":"g","topicId":"AAAAAAAAAAAAAAAAAAAAAA","partition":2}},"#,
            r#""value":{"version":0,"data":{"snapshotEpoch":1,"leaderEpoch":2,"startOffset":3,"deliveryCompleteCount":1,"#,
            r#""stateBatches":[{"firstOffset":5,"lastOffset":5,"deliveryState":2,"deliveryCount":4}]}}}"#,
        );
        assert_eq!(
            format_share_state_record(&key, Some(&value.encode())).unwrap().unwrap(),
            expected
        );
    }

    #[test]
    fn the_formatter_of_share_groups_skips_streams_groups() {
        assert_eq!(format_share_group_record(b"\0\x11\0\x01g", None).unwrap(), None);
        let (key, value) = decode_group(0, b"\0\x11\0\x01g", None).unwrap();
        assert_eq!(
            (key.as_str(), value.unwrap().as_str()),
            (r#"{"type":"17","data":{"groupId":"g"}}"#, "<DELETE>")
        );
    }
}
