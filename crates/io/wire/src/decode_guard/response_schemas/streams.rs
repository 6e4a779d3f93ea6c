//! The responses of streams groups (KIP-1071).

use crate::decode_guard::schema::{
    Field, Schema, boolean, int8, int16, int32, int32s, int64, string, strings, structs, structure,
};
use crate::decode_guard::schemas::streams::{
    ENDPOINT, KEY_VALUE, TASK_IDS, TASK_OFFSET, TOPIC_INFO, TOPOLOGY_DESCRIPTION,
};

const STATUS: &[Field] = &[int8("status_code"), string("status_detail")];

const TOPIC_PARTITIONS: &[Field] = &[string("topic"), int32s("partitions")];

const ENDPOINT_PARTITIONS: &[Field] = &[
    structure("user_endpoint", ENDPOINT),
    structs("active_partitions", TOPIC_PARTITIONS),
    structs("standby_partitions", TOPIC_PARTITIONS),
];

pub(super) const STREAMS_GROUP_HEARTBEAT: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        string("member_id"),
        int32("member_epoch"),
        int32("heartbeat_interval_ms"),
        int32("acceptable_recovery_lag_legacy").until(0),
        int32("task_offset_interval_ms"),
        int64("acceptable_recovery_lag").since(1),
        structs("status", STATUS),
        structs("active_tasks", TASK_IDS),
        structs("standby_tasks", TASK_IDS),
        structs("warmup_tasks", TASK_IDS),
        boolean("topology_description_required").since(1),
        int32("endpoint_information_epoch"),
        structs("partitions_by_user_endpoint", ENDPOINT_PARTITIONS),
    ],
);

const SUBTOPOLOGY: &[Field] = &[
    string("subtopology_id"),
    strings("source_topics"),
    strings("repartition_sink_topics"),
    structs("state_changelog_topics", TOPIC_INFO),
    structs("repartition_source_topics", TOPIC_INFO),
];

const TOPOLOGY: &[Field] = &[int32("epoch"), structs("subtopologies", SUBTOPOLOGY)];

const ASSIGNMENT: &[Field] = &[
    structs("active_tasks", TASK_IDS),
    structs("standby_tasks", TASK_IDS),
    structs("warmup_tasks", TASK_IDS),
];

const MEMBER: &[Field] = &[
    string("member_id"),
    int32("member_epoch"),
    string("instance_id"),
    string("rack_id"),
    string("client_id"),
    string("client_host"),
    int32("topology_epoch"),
    string("process_id"),
    structure("user_endpoint", ENDPOINT).nullable(),
    structs("client_tags", KEY_VALUE),
    structs("task_offsets", TASK_OFFSET),
    structs("task_end_offsets", TASK_OFFSET),
    structure("assignment", ASSIGNMENT),
    structure("target_assignment", ASSIGNMENT),
    boolean("is_classic"),
];

const GROUP: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    string("group_id"),
    string("group_state"),
    int32("group_epoch"),
    int32("assignment_epoch"),
    structure("topology", TOPOLOGY).nullable(),
    structs("members", MEMBER),
    int32("authorized_operations"),
    structure("topology_description", TOPOLOGY_DESCRIPTION)
        .since(1)
        .nullable(),
    int8("topology_description_status").since(1),
    string("assignor_name").since(1),
];

pub(super) const STREAMS_GROUP_DESCRIBE: Schema =
    Schema::new(0, &[int32("throttle_time_ms"), structs("groups", GROUP)]);
