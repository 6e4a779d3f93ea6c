//! The responses about groups and their offsets.

use crate::decode_guard::schema::{
    Field, NEVER, Schema, boolean, bytes, int8, int16, int32, int32s, int64, string, strings, structs, structure, uuid,
};

const OFFSET_COMMIT_TOPICS: &[Field] = &[
    string("name").until(9),
    uuid("topic_id").since(10),
    structs("partitions", &[int32("partition_index"), int16("error_code")]),
];

pub(super) const OFFSET_COMMIT: Schema = Schema::new(
    8,
    &[
        int32("throttle_time_ms").since(3),
        structs("topics", OFFSET_COMMIT_TOPICS),
    ],
);

const OFFSET_FETCH_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int64("committed_offset"),
    int32("committed_leader_epoch").since(5),
    string("metadata"),
    int16("error_code"),
];

const OFFSET_FETCH_TOPICS: &[Field] = &[string("name"), structs("partitions", OFFSET_FETCH_PARTITIONS)];

const OFFSET_FETCH_GROUPS_TOPICS: &[Field] = &[
    string("name").until(9),
    uuid("topic_id").since(10),
    structs("partitions", OFFSET_FETCH_PARTITIONS),
];

const OFFSET_FETCH_GROUPS: &[Field] = &[
    string("group_id"),
    structs("topics", OFFSET_FETCH_GROUPS_TOPICS),
    int16("error_code"),
];

pub(super) const OFFSET_FETCH: Schema = Schema::new(
    6,
    &[
        int32("throttle_time_ms").since(3),
        structs("topics", OFFSET_FETCH_TOPICS).until(7),
        int16("error_code").since(2).until(7),
        structs("groups", OFFSET_FETCH_GROUPS).since(8),
    ],
);

const FIND_COORDINATOR_COORDINATORS: &[Field] = &[
    string("key"),
    int32("node_id"),
    string("host"),
    int32("port"),
    int16("error_code"),
    string("error_message"),
];

pub(super) const FIND_COORDINATOR: Schema = Schema::new(
    3,
    &[
        int32("throttle_time_ms").since(1),
        int16("error_code").until(3),
        string("error_message").since(1).until(3),
        int32("node_id").until(3),
        string("host").until(3),
        int32("port").until(3),
        structs("coordinators", FIND_COORDINATOR_COORDINATORS).since(4),
    ],
);

const JOIN_GROUP_MEMBERS: &[Field] = &[
    string("member_id"),
    string("group_instance_id").since(5),
    bytes("metadata"),
];

pub(super) const JOIN_GROUP: Schema = Schema::new(
    6,
    &[
        int32("throttle_time_ms").since(2),
        int16("error_code"),
        int32("generation_id"),
        string("protocol_type").since(7),
        string("protocol_name"),
        string("leader"),
        boolean("skip_assignment").since(9),
        string("member_id"),
        structs("members", JOIN_GROUP_MEMBERS),
    ],
);

const LEAVE_GROUP_MEMBERS: &[Field] = &[string("member_id"), string("group_instance_id"), int16("error_code")];

pub(super) const LEAVE_GROUP: Schema = Schema::new(
    4,
    &[
        int32("throttle_time_ms").since(1),
        int16("error_code"),
        structs("members", LEAVE_GROUP_MEMBERS).since(3),
    ],
);

const DESCRIBE_GROUPS_MEMBERS: &[Field] = &[
    string("member_id"),
    string("group_instance_id").since(4),
    string("client_id"),
    string("client_host"),
    bytes("member_metadata"),
    bytes("member_assignment"),
];

const DESCRIBE_GROUPS_GROUPS: &[Field] = &[
    int16("error_code"),
    string("error_message").since(6),
    string("group_id"),
    string("group_state"),
    string("protocol_type"),
    string("protocol_data"),
    structs("members", DESCRIBE_GROUPS_MEMBERS),
    int32("authorized_operations").since(3),
];

pub(super) const DESCRIBE_GROUPS: Schema = Schema::new(
    5,
    &[
        int32("throttle_time_ms").since(1),
        structs("groups", DESCRIBE_GROUPS_GROUPS),
    ],
);

const LIST_GROUPS_GROUPS: &[Field] = &[
    string("group_id"),
    string("protocol_type"),
    string("group_state").since(4),
    string("group_type").since(5),
];

pub(super) const LIST_GROUPS: Schema = Schema::new(
    3,
    &[
        int32("throttle_time_ms").since(1),
        int16("error_code"),
        structs("groups", LIST_GROUPS_GROUPS),
    ],
);

const TXN_OFFSET_COMMIT_TOPICS: &[Field] = &[
    string("name").until(5),
    uuid("topic_id").since(6),
    structs("partitions", &[int32("partition_index"), int16("error_code")]),
];

pub(super) const TXN_OFFSET_COMMIT: Schema = Schema::new(
    3,
    &[int32("throttle_time_ms"), structs("topics", TXN_OFFSET_COMMIT_TOPICS)],
);

const DELETE_GROUPS_RESULTS: &[Field] = &[
    string("group_id"),
    int16("error_code"),
    string("error_message").since(3),
];

pub(super) const DELETE_GROUPS: Schema = Schema::new(
    2,
    &[int32("throttle_time_ms"), structs("results", DELETE_GROUPS_RESULTS)],
);

pub(super) const OFFSET_DELETE: Schema = Schema::new(
    NEVER,
    &[
        int16("error_code"),
        int32("throttle_time_ms"),
        structs("topics", TXN_OFFSET_COMMIT_TOPICS),
    ],
);

const CONSUMER_GROUP_HEARTBEAT_ASSIGNMENT: &[Field] =
    &[structs("topic_partitions", &[uuid("topic_id"), int32s("partitions")])];

pub(super) const CONSUMER_GROUP_HEARTBEAT: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        string("member_id"),
        int32("member_epoch"),
        int32("heartbeat_interval_ms"),
        structure("assignment", CONSUMER_GROUP_HEARTBEAT_ASSIGNMENT).nullable(),
    ],
);

const CONSUMER_GROUP_DESCRIBE_TOPIC_PARTITIONS: &[Field] =
    &[uuid("topic_id"), string("topic_name"), int32s("partitions")];

const CONSUMER_GROUP_DESCRIBE_ASSIGNMENT: &[Field] =
    &[structs("topic_partitions", CONSUMER_GROUP_DESCRIBE_TOPIC_PARTITIONS)];

const CONSUMER_GROUP_DESCRIBE_MEMBERS: &[Field] = &[
    string("member_id"),
    string("instance_id"),
    string("rack_id"),
    int32("member_epoch"),
    string("client_id"),
    string("client_host"),
    strings("subscribed_topic_names"),
    string("subscribed_topic_regex"),
    structure("assignment", CONSUMER_GROUP_DESCRIBE_ASSIGNMENT),
    structure("target_assignment", CONSUMER_GROUP_DESCRIBE_ASSIGNMENT),
    int8("member_type").since(1),
];

const CONSUMER_GROUP_DESCRIBE_GROUPS: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    string("group_id"),
    string("group_state"),
    int32("group_epoch"),
    int32("assignment_epoch"),
    string("assignor_name"),
    structs("members", CONSUMER_GROUP_DESCRIBE_MEMBERS),
    int32("authorized_operations"),
];

pub(super) const CONSUMER_GROUP_DESCRIBE: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        structs("groups", CONSUMER_GROUP_DESCRIBE_GROUPS),
    ],
);

pub(super) const SHARE_GROUP_HEARTBEAT: Schema = CONSUMER_GROUP_HEARTBEAT;

const SHARE_GROUP_DESCRIBE_MEMBERS: &[Field] = &[
    string("member_id"),
    string("rack_id"),
    int32("member_epoch"),
    string("client_id"),
    string("client_host"),
    strings("subscribed_topic_names"),
    structure("assignment", CONSUMER_GROUP_DESCRIBE_ASSIGNMENT),
];

const SHARE_GROUP_DESCRIBE_GROUPS: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    string("group_id"),
    string("group_state"),
    int32("group_epoch"),
    int32("assignment_epoch"),
    string("assignor_name"),
    structs("members", SHARE_GROUP_DESCRIBE_MEMBERS),
    int32("authorized_operations"),
];

pub(super) const SHARE_GROUP_DESCRIBE: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        structs("groups", SHARE_GROUP_DESCRIBE_GROUPS),
    ],
);

const ALTER_SHARE_GROUP_OFFSETS_PARTITIONS: &[Field] =
    &[int32("partition_index"), int16("error_code"), string("error_message")];

const ALTER_SHARE_GROUP_OFFSETS_RESPONSES: &[Field] = &[
    string("topic_name"),
    uuid("topic_id"),
    structs("partitions", ALTER_SHARE_GROUP_OFFSETS_PARTITIONS),
];

pub(super) const ALTER_SHARE_GROUP_OFFSETS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("responses", ALTER_SHARE_GROUP_OFFSETS_RESPONSES),
    ],
);

const DELETE_SHARE_GROUP_OFFSETS_RESPONSES: &[Field] = &[
    string("topic_name"),
    uuid("topic_id"),
    int16("error_code"),
    string("error_message"),
];

pub(super) const DELETE_SHARE_GROUP_OFFSETS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("responses", DELETE_SHARE_GROUP_OFFSETS_RESPONSES),
    ],
);
