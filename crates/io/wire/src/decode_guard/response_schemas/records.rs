//! The responses about records and offsets of partitions.

use crate::decode_guard::schema::{
    Field, Schema, bytes, int16, int32, int32s, int64, string, strings, structs, structure, uuid,
};

const PRODUCE_RECORD_ERRORS: &[Field] = &[int32("batch_index"), string("batch_index_error_message")];

const PRODUCE_PARTITION_RESPONSES: &[Field] = &[
    int32("index"),
    int16("error_code"),
    int64("base_offset"),
    int64("log_append_time_ms"),
    int64("log_start_offset").since(5),
    structs("record_errors", PRODUCE_RECORD_ERRORS).since(8),
    string("error_message").since(8),
    structure("current_leader", &[int32("leader_id"), int32("leader_epoch")])
        .since(10)
        .tagged(0),
];

const PRODUCE_RESPONSES: &[Field] = &[
    string("name").until(12),
    uuid("topic_id").since(13),
    structs("partition_responses", PRODUCE_PARTITION_RESPONSES),
];

const PRODUCE_NODE_ENDPOINTS: &[Field] = &[int32("node_id"), string("host"), int32("port"), string("rack")];

pub(super) const PRODUCE: Schema = Schema::new(
    9,
    &[
        structs("responses", PRODUCE_RESPONSES),
        int32("throttle_time_ms"),
        structs("node_endpoints", PRODUCE_NODE_ENDPOINTS).since(10).tagged(0),
    ],
);

const FETCH_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    int64("high_watermark"),
    int64("last_stable_offset"),
    int64("log_start_offset").since(5),
    structure("diverging_epoch", &[int32("epoch"), int64("end_offset")])
        .since(12)
        .tagged(0),
    structure("current_leader", &[int32("leader_id"), int32("leader_epoch")])
        .since(12)
        .tagged(1),
    structure("snapshot_id", &[int64("end_offset"), int32("epoch")])
        .since(12)
        .tagged(2),
    structs("aborted_transactions", &[int64("producer_id"), int64("first_offset")]),
    int32("preferred_read_replica").since(11),
    bytes("records"),
];

const FETCH_RESPONSES: &[Field] = &[
    string("topic").until(12),
    uuid("topic_id").since(13),
    structs("partitions", FETCH_PARTITIONS),
];

pub(super) const FETCH: Schema = Schema::new(
    12,
    &[
        int32("throttle_time_ms"),
        int16("error_code").since(7),
        int32("session_id").since(7),
        structs("responses", FETCH_RESPONSES),
        structs("node_endpoints", PRODUCE_NODE_ENDPOINTS).since(16).tagged(0),
    ],
);

const LIST_OFFSETS_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    int64("timestamp"),
    int64("offset"),
    int32("leader_epoch").since(4),
];

const LIST_OFFSETS_TOPICS: &[Field] = &[string("name"), structs("partitions", LIST_OFFSETS_PARTITIONS)];

pub(super) const LIST_OFFSETS: Schema = Schema::new(
    6,
    &[
        int32("throttle_time_ms").since(2),
        structs("topics", LIST_OFFSETS_TOPICS),
    ],
);

const DELETE_RECORDS_PARTITIONS: &[Field] = &[int32("partition_index"), int64("low_watermark"), int16("error_code")];

const DELETE_RECORDS_TOPICS: &[Field] = &[string("name"), structs("partitions", DELETE_RECORDS_PARTITIONS)];

pub(super) const DELETE_RECORDS: Schema = Schema::new(
    2,
    &[int32("throttle_time_ms"), structs("topics", DELETE_RECORDS_TOPICS)],
);

const OFFSET_FOR_LEADER_EPOCH_PARTITIONS: &[Field] = &[
    int16("error_code"),
    int32("partition"),
    int32("leader_epoch"),
    int64("end_offset"),
];

const OFFSET_FOR_LEADER_EPOCH_TOPICS: &[Field] = &[
    string("topic"),
    structs("partitions", OFFSET_FOR_LEADER_EPOCH_PARTITIONS),
];

pub(super) const OFFSET_FOR_LEADER_EPOCH: Schema = Schema::new(
    4,
    &[
        int32("throttle_time_ms"),
        structs("topics", OFFSET_FOR_LEADER_EPOCH_TOPICS),
    ],
);

const ADD_PARTITIONS_TO_TXN_TOPIC_RESULTS: &[Field] = &[
    string("name"),
    structs(
        "results_by_partition",
        &[int32("partition_index"), int16("partition_error_code")],
    ),
];

const ADD_PARTITIONS_TO_TXN_RESULTS_BY_TRANSACTION: &[Field] = &[
    string("transactional_id"),
    structs("topic_results", ADD_PARTITIONS_TO_TXN_TOPIC_RESULTS),
];

pub(super) const ADD_PARTITIONS_TO_TXN: Schema = Schema::new(
    3,
    &[
        int32("throttle_time_ms"),
        int16("error_code").since(4),
        structs("results_by_transaction", ADD_PARTITIONS_TO_TXN_RESULTS_BY_TRANSACTION).since(4),
        structs("results_by_topic_v3_and_below", ADD_PARTITIONS_TO_TXN_TOPIC_RESULTS).until(3),
    ],
);

const WRITE_TXN_MARKERS_TOPICS: &[Field] = &[
    string("name"),
    structs("partitions", &[int32("partition_index"), int16("error_code")]),
];

const WRITE_TXN_MARKERS_MARKERS: &[Field] = &[int64("producer_id"), structs("topics", WRITE_TXN_MARKERS_TOPICS)];

pub(super) const WRITE_TXN_MARKERS: Schema = Schema::new(1, &[structs("markers", WRITE_TXN_MARKERS_MARKERS)]);

const DESCRIBE_PRODUCERS_ACTIVE_PRODUCERS: &[Field] = &[
    int64("producer_id"),
    int32("producer_epoch"),
    int32("last_sequence"),
    int64("last_timestamp"),
    int32("coordinator_epoch"),
    int64("current_txn_start_offset"),
];

const DESCRIBE_PRODUCERS_PARTITIONS: &[Field] = &[
    int32("partition_index"),
    int16("error_code"),
    string("error_message"),
    structs("active_producers", DESCRIBE_PRODUCERS_ACTIVE_PRODUCERS),
];

const DESCRIBE_PRODUCERS_TOPICS: &[Field] = &[string("name"), structs("partitions", DESCRIBE_PRODUCERS_PARTITIONS)];

pub(super) const DESCRIBE_PRODUCERS: Schema = Schema::new(
    0,
    &[int32("throttle_time_ms"), structs("topics", DESCRIBE_PRODUCERS_TOPICS)],
);

const DESCRIBE_TRANSACTIONS_TRANSACTION_STATES: &[Field] = &[
    int16("error_code"),
    string("transactional_id"),
    string("transaction_state"),
    int32("transaction_timeout_ms"),
    int64("transaction_start_time_ms"),
    int64("producer_id"),
    int16("producer_epoch"),
    structs("topics", &[string("topic"), int32s("partitions")]),
];

pub(super) const DESCRIBE_TRANSACTIONS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        structs("transaction_states", DESCRIBE_TRANSACTIONS_TRANSACTION_STATES),
    ],
);

const LIST_TRANSACTIONS_TRANSACTION_STATES: &[Field] = &[
    string("transactional_id"),
    int64("producer_id"),
    string("transaction_state"),
];

pub(super) const LIST_TRANSACTIONS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        strings("unknown_state_filters"),
        structs("transaction_states", LIST_TRANSACTIONS_TRANSACTION_STATES),
    ],
);
