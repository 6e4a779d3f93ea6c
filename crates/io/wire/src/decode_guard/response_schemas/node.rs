//! The responses about nodes, their disks and the metadata quorum.

use crate::decode_guard::schema::{
    Field, Schema, boolean, int8, int8s, int16, int32, int64, string, strings, structs, uuid,
};

const API_VERSIONS_API_KEYS: &[Field] = &[int16("api_key"), int16("min_version"), int16("max_version")];

const API_VERSIONS_SUPPORTED_FEATURES: &[Field] = &[string("name"), int16("min_version"), int16("max_version")];

const API_VERSIONS_FINALIZED_FEATURES: &[Field] =
    &[string("name"), int16("max_version_level"), int16("min_version_level")];

pub(super) const API_VERSIONS: Schema = Schema::new(
    3,
    &[
        int16("error_code"),
        structs("api_keys", API_VERSIONS_API_KEYS),
        int32("throttle_time_ms").since(1),
        structs("supported_features", API_VERSIONS_SUPPORTED_FEATURES)
            .since(3)
            .tagged(0),
        int64("finalized_features_epoch").since(3).tagged(1),
        structs("finalized_features", API_VERSIONS_FINALIZED_FEATURES)
            .since(3)
            .tagged(2),
        boolean("zk_migration_ready").since(3).tagged(3),
    ],
);

const ALTER_REPLICA_LOG_DIRS_RESULTS: &[Field] = &[
    string("topic_name"),
    structs("partitions", &[int32("partition_index"), int16("error_code")]),
];

pub(super) const ALTER_REPLICA_LOG_DIRS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        structs("results", ALTER_REPLICA_LOG_DIRS_RESULTS),
    ],
);

const DESCRIBE_LOG_DIRS_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int64("partition_size"),
    int64("offset_lag"),
    boolean("is_future_key"),
];

const DESCRIBE_LOG_DIRS_TOPICS: &[Field] = &[string("name"), structs("partitions", DESCRIBE_LOG_DIRS_PARTITIONS)];

const DESCRIBE_LOG_DIRS_RESULTS: &[Field] = &[
    int16("error_code"),
    string("log_dir"),
    structs("topics", DESCRIBE_LOG_DIRS_TOPICS),
    int64("total_bytes").since(4),
    int64("usable_bytes").since(4),
    boolean("is_cordoned").since(5),
];

pub(super) const DESCRIBE_LOG_DIRS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        int16("error_code").since(3),
        structs("results", DESCRIBE_LOG_DIRS_RESULTS),
    ],
);

const DESCRIBE_QUORUM_CURRENT_VOTERS: &[Field] = &[
    int32("replica_id"),
    uuid("replica_directory_id").since(2),
    int64("log_end_offset"),
    int64("last_fetch_timestamp").since(1),
    int64("last_caught_up_timestamp").since(1),
];

const DESCRIBE_QUORUM_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    string("error_message").since(2),
    int32("leader_id"),
    int32("leader_epoch"),
    int64("high_watermark"),
    structs("current_voters", DESCRIBE_QUORUM_CURRENT_VOTERS),
    structs("observers", DESCRIBE_QUORUM_CURRENT_VOTERS),
];

const DESCRIBE_QUORUM_TOPICS: &[Field] = &[string("topic_name"), structs("partitions", DESCRIBE_QUORUM_PARTITIONS)];

const DESCRIBE_QUORUM_NODES: &[Field] = &[
    int32("node_id"),
    structs("listeners", &[string("name"), string("host"), int16("port")]),
];

pub(super) const DESCRIBE_QUORUM: Schema = Schema::new(
    0,
    &[
        int16("error_code"),
        string("error_message").since(2),
        structs("topics", DESCRIBE_QUORUM_TOPICS),
        structs("nodes", DESCRIBE_QUORUM_NODES).since(2),
    ],
);

const UPDATE_FEATURES_RESULTS: &[Field] = &[string("feature"), int16("error_code"), string("error_message")];

pub(super) const UPDATE_FEATURES: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("results", UPDATE_FEATURES_RESULTS).until(1),
    ],
);

const DESCRIBE_CLUSTER_BROKERS: &[Field] = &[
    int32("broker_id"),
    string("host"),
    int32("port"),
    string("rack"),
    boolean("is_fenced").since(2),
];

pub(super) const DESCRIBE_CLUSTER: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        int8("endpoint_type").since(1),
        string("cluster_id"),
        int32("controller_id"),
        structs("brokers", DESCRIBE_CLUSTER_BROKERS),
        int32("cluster_authorized_operations"),
    ],
);

pub(super) const GET_TELEMETRY_SUBSCRIPTIONS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        uuid("client_instance_id"),
        int32("subscription_id"),
        int8s("accepted_compression_types"),
        int32("push_interval_ms"),
        int32("telemetry_max_bytes"),
        boolean("delta_temporality"),
        strings("requested_metrics"),
    ],
);
