//! The responses about the records and offsets of share groups (KIP-932).

use crate::decode_guard::schema::{Field, Schema, bytes, int16, int32, int64, string, structs, structure, uuid};

const LEADER: &[Field] = &[int32("leader_id"), int32("leader_epoch")];

const NODE_ENDPOINT: &[Field] = &[int32("node_id"), string("host"), int32("port"), string("rack")];

const ACQUIRED_RECORDS: &[Field] = &[int64("first_offset"), int64("last_offset"), int16("delivery_count")];

const FETCH_PARTITION: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    string("error_message"),
    int16("acknowledge_error_code"),
    string("acknowledge_error_message"),
    structure("current_leader", LEADER),
    bytes("records"),
    structs("acquired_records", ACQUIRED_RECORDS),
];

const FETCH_TOPIC: &[Field] = &[uuid("topic_id"), structs("partitions", FETCH_PARTITION)];

pub(super) const SHARE_FETCH: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        int32("acquisition_lock_timeout_ms"),
        structs("responses", FETCH_TOPIC),
        structs("node_endpoints", NODE_ENDPOINT),
    ],
);

const ACKNOWLEDGE_PARTITION: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    string("error_message"),
    structure("current_leader", LEADER),
];

const ACKNOWLEDGE_TOPIC: &[Field] = &[uuid("topic_id"), structs("partitions", ACKNOWLEDGE_PARTITION)];

pub(super) const SHARE_ACKNOWLEDGE: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        int32("acquisition_lock_timeout_ms").since(2),
        structs("responses", ACKNOWLEDGE_TOPIC),
        structs("node_endpoints", NODE_ENDPOINT),
    ],
);

const OFFSETS_PARTITION: &[Field] = &[
    int32("partition_index"),
    int64("start_offset"),
    int32("leader_epoch"),
    int64("lag").since(1),
    int16("error_code"),
    string("error_message"),
];

const OFFSETS_TOPIC: &[Field] = &[
    string("topic_name"),
    uuid("topic_id"),
    structs("partitions", OFFSETS_PARTITION),
];

const OFFSETS_GROUP: &[Field] = &[
    string("group_id"),
    structs("topics", OFFSETS_TOPIC),
    int16("error_code"),
    string("error_message"),
];

pub(super) const DESCRIBE_SHARE_GROUP_OFFSETS: Schema =
    Schema::new(0, &[int32("throttle_time_ms"), structs("groups", OFFSETS_GROUP)]);
