//! The requests of streams groups (KIP-1071).

use crate::decode_guard::schema::{
    Field, Schema, boolean, int8, int16, int16s, int32, int32s, int64, string, strings, structs, structure,
};

pub(in crate::decode_guard) const KEY_VALUE: &[Field] = &[string("key"), string("value")];

pub(in crate::decode_guard) const TOPIC_INFO: &[Field] = &[
    string("name"),
    int32("partitions"),
    int16("replication_factor"),
    structs("topic_configs", KEY_VALUE),
];

const COPARTITION_GROUP: &[Field] = &[
    int16s("source_topics"),
    int16s("source_topic_regex"),
    int16s("repartition_source_topics"),
];

const SUBTOPOLOGY: &[Field] = &[
    string("subtopology_id"),
    strings("source_topics"),
    strings("source_topic_regex"),
    structs("state_changelog_topics", TOPIC_INFO),
    strings("repartition_sink_topics"),
    structs("repartition_source_topics", TOPIC_INFO),
    structs("copartition_groups", COPARTITION_GROUP),
];

const TOPOLOGY: &[Field] = &[int32("epoch"), structs("subtopologies", SUBTOPOLOGY)];

pub(in crate::decode_guard) const TASK_IDS: &[Field] = &[string("subtopology_id"), int32s("partitions")];

pub(in crate::decode_guard) const ENDPOINT: &[Field] = &[string("host"), int16("port")];

pub(in crate::decode_guard) const TASK_OFFSET: &[Field] =
    &[string("subtopology_id"), int32("partition"), int64("offset")];

pub(super) static STREAMS_GROUP_HEARTBEAT: Schema = Schema::new(
    0,
    &[
        string("group_id"),
        string("member_id"),
        int32("member_epoch"),
        int32("endpoint_information_epoch"),
        string("instance_id").nullable(),
        string("rack_id").nullable(),
        int32("rebalance_timeout_ms"),
        structure("topology", TOPOLOGY).nullable(),
        structs("active_tasks", TASK_IDS).nullable(),
        structs("standby_tasks", TASK_IDS).nullable(),
        structs("warmup_tasks", TASK_IDS).nullable(),
        string("process_id").nullable(),
        structure("user_endpoint", ENDPOINT).nullable(),
        structs("client_tags", KEY_VALUE).nullable(),
        structs("task_offsets", TASK_OFFSET).nullable(),
        structs("task_end_offsets", TASK_OFFSET).nullable(),
        boolean("shutdown_application"),
    ],
);

pub(super) static STREAMS_GROUP_DESCRIBE: Schema = Schema::new(
    0,
    &[
        strings("group_ids"),
        boolean("include_authorized_operations"),
        boolean("include_topology_description").since(1),
    ],
);

const NODE: &[Field] = &[
    string("name"),
    int8("node_type"),
    strings("source_topics"),
    string("sink_topic").nullable(),
    strings("stores"),
    strings("successors"),
];

const DESCRIBED_SUBTOPOLOGY: &[Field] = &[string("subtopology_id"), structs("nodes", NODE)];

const GLOBAL_STORE: &[Field] = &[structure("source", NODE), structure("processor", NODE)];

pub(in crate::decode_guard) const TOPOLOGY_DESCRIPTION: &[Field] = &[
    structs("subtopologies", DESCRIBED_SUBTOPOLOGY),
    structs("global_stores", GLOBAL_STORE),
];

pub(super) static STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE: Schema = Schema::new(
    0,
    &[
        string("group_id"),
        string("member_id"),
        int32("topology_epoch"),
        structure("topology_description", TOPOLOGY_DESCRIPTION),
    ],
);
