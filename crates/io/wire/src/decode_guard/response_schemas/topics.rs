//! The responses about topics, their replicas and their configurations.

use crate::decode_guard::schema::{
    Field, Schema, boolean, int8, int16, int32, int32s, string, structs, structure, uuid,
};

const METADATA_BROKERS: &[Field] = &[int32("node_id"), string("host"), int32("port"), string("rack").since(1)];

const METADATA_PARTITIONS: &[Field] = &[
    int16("error_code"),
    int32("partition_index"),
    int32("leader_id"),
    int32("leader_epoch").since(7),
    int32s("replica_nodes"),
    int32s("isr_nodes"),
    int32s("offline_replicas").since(5),
];

const METADATA_TOPICS: &[Field] = &[
    int16("error_code"),
    string("name"),
    uuid("topic_id").since(10),
    boolean("is_internal").since(1),
    structs("partitions", METADATA_PARTITIONS),
    int32("topic_authorized_operations").since(8),
];

pub(super) const METADATA: Schema = Schema::new(
    9,
    &[
        int32("throttle_time_ms").since(3),
        structs("brokers", METADATA_BROKERS),
        string("cluster_id").since(2),
        int32("controller_id").since(1),
        structs("topics", METADATA_TOPICS),
        int32("cluster_authorized_operations").since(8).until(10),
        int16("error_code").since(13),
    ],
);

const CREATE_TOPICS_CONFIGS: &[Field] = &[
    string("name"),
    string("value"),
    boolean("read_only"),
    int8("config_source"),
    boolean("is_sensitive"),
];

const CREATE_TOPICS_TOPICS: &[Field] = &[
    string("name"),
    uuid("topic_id").since(7),
    int16("error_code"),
    string("error_message"),
    int16("topic_config_error_code").since(5).tagged(0),
    int32("num_partitions").since(5),
    int16("replication_factor").since(5),
    structs("configs", CREATE_TOPICS_CONFIGS).since(5),
];

pub(super) const CREATE_TOPICS: Schema =
    Schema::new(5, &[int32("throttle_time_ms"), structs("topics", CREATE_TOPICS_TOPICS)]);

const DELETE_TOPICS_RESPONSES: &[Field] = &[
    string("name"),
    uuid("topic_id").since(6),
    int16("error_code"),
    string("error_message").since(5),
];

pub(super) const DELETE_TOPICS: Schema = Schema::new(
    4,
    &[int32("throttle_time_ms"), structs("responses", DELETE_TOPICS_RESPONSES)],
);

const DESCRIBE_CONFIGS_CONFIGS: &[Field] = &[
    string("name"),
    string("value"),
    boolean("read_only"),
    int8("config_source"),
    boolean("is_sensitive"),
    structs("synonyms", &[string("name"), string("value"), int8("source")]),
    int8("config_type").since(3),
    string("documentation").since(3),
];

const DESCRIBE_CONFIGS_RESULTS: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    int8("resource_type"),
    string("resource_name"),
    structs("configs", DESCRIBE_CONFIGS_CONFIGS),
];

pub(super) const DESCRIBE_CONFIGS: Schema = Schema::new(
    4,
    &[int32("throttle_time_ms"), structs("results", DESCRIBE_CONFIGS_RESULTS)],
);

const ALTER_CONFIGS_RESPONSES: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    int8("resource_type"),
    string("resource_name"),
];

pub(super) const ALTER_CONFIGS: Schema = Schema::new(
    2,
    &[int32("throttle_time_ms"), structs("responses", ALTER_CONFIGS_RESPONSES)],
);

const CREATE_PARTITIONS_RESULTS: &[Field] = &[string("name"), int16("error_code"), string("error_message")];

pub(super) const CREATE_PARTITIONS: Schema = Schema::new(
    2,
    &[int32("throttle_time_ms"), structs("results", CREATE_PARTITIONS_RESULTS)],
);

const ELECT_LEADERS_PARTITION_RESULT: &[Field] = &[int32("partition_id"), int16("error_code"), string("error_message")];

const ELECT_LEADERS_REPLICA_ELECTION_RESULTS: &[Field] = &[
    string("topic"),
    structs("partition_result", ELECT_LEADERS_PARTITION_RESULT),
];

pub(super) const ELECT_LEADERS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        int16("error_code").since(1),
        structs("replica_election_results", ELECT_LEADERS_REPLICA_ELECTION_RESULTS),
    ],
);

pub(super) const INCREMENTAL_ALTER_CONFIGS: Schema = Schema::new(
    1,
    &[int32("throttle_time_ms"), structs("responses", ALTER_CONFIGS_RESPONSES)],
);

const ALTER_PARTITION_REASSIGNMENTS_PARTITIONS: &[Field] =
    &[int32("partition_index"), int16("error_code"), string("error_message")];

const ALTER_PARTITION_REASSIGNMENTS_RESPONSES: &[Field] = &[
    string("name"),
    structs("partitions", ALTER_PARTITION_REASSIGNMENTS_PARTITIONS),
];

pub(super) const ALTER_PARTITION_REASSIGNMENTS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        boolean("allow_replication_factor_change").since(1),
        int16("error_code"),
        string("error_message"),
        structs("responses", ALTER_PARTITION_REASSIGNMENTS_RESPONSES),
    ],
);

const LIST_PARTITION_REASSIGNMENTS_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int32s("replicas"),
    int32s("adding_replicas"),
    int32s("removing_replicas"),
];

const LIST_PARTITION_REASSIGNMENTS_TOPICS: &[Field] = &[
    string("name"),
    structs("partitions", LIST_PARTITION_REASSIGNMENTS_PARTITIONS),
];

pub(super) const LIST_PARTITION_REASSIGNMENTS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("topics", LIST_PARTITION_REASSIGNMENTS_TOPICS),
    ],
);

pub(super) const LIST_CONFIG_RESOURCES: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        structs(
            "config_resources",
            &[string("resource_name"), int8("resource_type").since(1)],
        ),
    ],
);

const DESCRIBE_TOPIC_PARTITIONS_PARTITIONS: &[Field] = &[
    int16("error_code"),
    int32("partition_index"),
    int32("leader_id"),
    int32("leader_epoch"),
    int32s("replica_nodes"),
    int32s("isr_nodes"),
    int32s("eligible_leader_replicas"),
    int32s("last_known_elr"),
    int32s("offline_replicas"),
];

const DESCRIBE_TOPIC_PARTITIONS_TOPICS: &[Field] = &[
    int16("error_code"),
    string("name"),
    uuid("topic_id"),
    boolean("is_internal"),
    structs("partitions", DESCRIBE_TOPIC_PARTITIONS_PARTITIONS),
    int32("topic_authorized_operations"),
];

pub(super) const DESCRIBE_TOPIC_PARTITIONS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        structs("topics", DESCRIBE_TOPIC_PARTITIONS_TOPICS),
        structure("next_cursor", &[string("topic_name"), int32("partition_index")]).nullable(),
    ],
);
