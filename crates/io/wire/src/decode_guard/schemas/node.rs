//! Schemas of requests about nodes and the cluster.
//!
//! They follow Kafka's `ApiVersionsRequest.json`, `DescribeClusterRequest.json` and so on, in the supported versions.
//! An `ApiVersions` request of a newer version isn't checked. The broker answers it with `UNSUPPORTED_VERSION` without
//! reading the body.

use super::super::schema::{Field, Schema, boolean, bytes, int8, int16, int32, int32s, string, structs, uuid};

pub(super) static API_VERSIONS: Schema = Schema::new(
    3,
    &[
        string("client_software_name").since(3),
        string("client_software_version").since(3),
        string("cluster_id").since(5).nullable(),
        int32("node_id").since(5),
    ],
);

const ALTER_REPLICA_LOG_DIR_TOPIC: &[Field] = &[string("name"), int32s("partitions")];

const ALTER_REPLICA_LOG_DIR: &[Field] = &[string("path"), structs("topics", ALTER_REPLICA_LOG_DIR_TOPIC)];

pub(super) static ALTER_REPLICA_LOG_DIRS: Schema = Schema::new(2, &[structs("dirs", ALTER_REPLICA_LOG_DIR)]);

const DESCRIBABLE_LOG_DIR_TOPIC: &[Field] = &[string("topic"), int32s("partitions")];

pub(super) static DESCRIBE_LOG_DIRS: Schema =
    Schema::new(2, &[structs("topics", DESCRIBABLE_LOG_DIR_TOPIC).nullable()]);

const DESCRIBE_QUORUM_PARTITION: &[Field] = &[int32("partition_index")];

const DESCRIBE_QUORUM_TOPIC: &[Field] = &[string("topic_name"), structs("partitions", DESCRIBE_QUORUM_PARTITION)];

pub(super) static DESCRIBE_QUORUM: Schema = Schema::new(0, &[structs("topics", DESCRIBE_QUORUM_TOPIC)]);

pub(super) static DESCRIBE_CLUSTER: Schema = Schema::new(
    0,
    &[
        boolean("include_cluster_authorized_operations"),
        int8("endpoint_type").since(1),
        boolean("include_fenced_brokers").since(2),
    ],
);

pub(super) static GET_TELEMETRY_SUBSCRIPTIONS: Schema = Schema::new(0, &[uuid("client_instance_id")]);

pub(super) static PUSH_TELEMETRY: Schema = Schema::new(
    0,
    &[
        uuid("client_instance_id"),
        int32("subscription_id"),
        boolean("terminating"),
        int8("compression_type"),
        bytes("metrics"),
    ],
);

const FEATURE_UPDATE: &[Field] = &[
    string("feature"),
    int16("max_version_level"),
    boolean("allow_downgrade").until(0),
    int8("upgrade_type").since(1),
];

pub(super) static UPDATE_FEATURES: Schema = Schema::new(
    0,
    &[
        int32("timeout_ms"),
        structs("feature_updates", FEATURE_UPDATE),
        boolean("validate_only").since(1),
    ],
);

pub(super) static UNREGISTER_BROKER: Schema = Schema::new(0, &[int32("broker_id")]);

pub(super) static UNREGISTER_CONTROLLER: Schema = Schema::new(0, &[int32("controller_id")]);

// `port` is a uint16. It is declared as int16, because only its size of two bytes matters here.
const ADD_RAFT_VOTER_LISTENER: &[Field] = &[string("name"), string("host"), int16("port")];

pub(super) static ADD_RAFT_VOTER: Schema = Schema::new(
    0,
    &[
        string("cluster_id").nullable(),
        int32("timeout_ms"),
        int32("voter_id"),
        uuid("voter_directory_id"),
        structs("listeners", ADD_RAFT_VOTER_LISTENER),
        boolean("ack_when_committed").since(1),
    ],
);

pub(super) static REMOVE_RAFT_VOTER: Schema = Schema::new(
    0,
    &[
        string("cluster_id").nullable(),
        int32("voter_id"),
        uuid("voter_directory_id"),
    ],
);
