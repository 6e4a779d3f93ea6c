//! The requests of share groups (KIP-932).

use crate::decode_guard::schema::{
    Field, Schema, boolean, int8, int8s, int32, int32s, int64, string, strings, structs, uuid,
};

pub(super) static SHARE_GROUP_HEARTBEAT: Schema = Schema::new(
    0,
    &[
        string("group_id"),
        string("member_id"),
        int32("member_epoch"),
        string("rack_id").nullable(),
        strings("subscribed_topic_names").nullable(),
    ],
);

pub(super) static SHARE_GROUP_DESCRIBE: Schema =
    Schema::new(0, &[strings("group_ids"), boolean("include_authorized_operations")]);

const ACKNOWLEDGEMENT_BATCH: &[Field] = &[int64("first_offset"), int64("last_offset"), int8s("acknowledge_types")];

const SESSION_PARTITION: &[Field] = &[
    int32("partition_index"),
    structs("acknowledgement_batches", ACKNOWLEDGEMENT_BATCH),
];

const SESSION_TOPIC: &[Field] = &[uuid("topic_id"), structs("partitions", SESSION_PARTITION)];

const FORGOTTEN_TOPIC: &[Field] = &[uuid("topic_id"), int32s("partitions")];

pub(super) static SHARE_FETCH: Schema = Schema::new(
    0,
    &[
        string("group_id").nullable(),
        string("member_id").nullable(),
        int32("share_session_epoch"),
        int32("max_wait_ms"),
        int32("min_bytes"),
        int32("max_bytes"),
        int32("max_records"),
        int32("batch_size"),
        int8("share_acquire_mode").since(2),
        boolean("is_renew_ack").since(2),
        structs("topics", SESSION_TOPIC),
        structs("forgotten_topics_data", FORGOTTEN_TOPIC),
    ],
);

pub(super) static SHARE_ACKNOWLEDGE: Schema = Schema::new(
    0,
    &[
        string("group_id").nullable(),
        string("member_id").nullable(),
        int32("share_session_epoch"),
        boolean("is_renew_ack").since(2),
        structs("topics", SESSION_TOPIC),
    ],
);

const DESCRIBED_TOPIC: &[Field] = &[string("topic_name"), int32s("partitions")];

const DESCRIBED_GROUP: &[Field] = &[string("group_id"), structs("topics", DESCRIBED_TOPIC).nullable()];

pub(super) static DESCRIBE_SHARE_GROUP_OFFSETS: Schema = Schema::new(0, &[structs("groups", DESCRIBED_GROUP)]);

const ALTERED_PARTITION: &[Field] = &[int32("partition_index"), int64("start_offset")];

const ALTERED_TOPIC: &[Field] = &[string("topic_name"), structs("partitions", ALTERED_PARTITION)];

pub(super) static ALTER_SHARE_GROUP_OFFSETS: Schema =
    Schema::new(0, &[string("group_id"), structs("topics", ALTERED_TOPIC)]);

const DELETED_TOPIC: &[Field] = &[string("topic_name")];

pub(super) static DELETE_SHARE_GROUP_OFFSETS: Schema =
    Schema::new(0, &[string("group_id"), structs("topics", DELETED_TOPIC)]);
