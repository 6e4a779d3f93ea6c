//! Schemas of requests about transactions.

use super::super::schema::{
    Field, Schema, boolean, int8, int16, int32, int32s, int64, int64s, string, strings, structs, uuid,
};

const TOPIC: &[Field] = &[string("name"), int32s("partitions")];

const TRANSACTION: &[Field] = &[
    string("transactional_id"),
    int64("producer_id"),
    int16("producer_epoch"),
    boolean("verify_only"),
    structs("topics", TOPIC),
];

pub(super) static ADD_PARTITIONS_TO_TXN: Schema = Schema::new(
    3,
    &[
        structs("transactions", TRANSACTION).since(4),
        string("transactional_id").until(3),
        int64("producer_id").until(3),
        int16("producer_epoch").until(3),
        structs("topics", TOPIC).until(3),
    ],
);

pub(super) static ADD_OFFSETS_TO_TXN: Schema = Schema::new(
    3,
    &[
        string("transactional_id"),
        int64("producer_id"),
        int16("producer_epoch"),
        string("group_id"),
    ],
);

pub(super) static END_TXN: Schema = Schema::new(
    3,
    &[
        string("transactional_id"),
        int64("producer_id"),
        int16("producer_epoch"),
        boolean("committed"),
    ],
);

const MARKER: &[Field] = &[
    int64("producer_id"),
    int16("producer_epoch"),
    boolean("transaction_result"),
    structs("topics", TOPIC),
    int32("coordinator_epoch"),
    int8("transaction_version").since(2),
];

pub(super) static WRITE_TXN_MARKERS: Schema = Schema::new(1, &[structs("markers", MARKER)]);

const OFFSET: &[Field] = &[
    int32("partition_index"),
    int64("committed_offset"),
    int32("committed_leader_epoch").since(2),
    string("committed_metadata").nullable(),
];

const TOPIC_OFFSETS: &[Field] = &[
    string("name").until(5),
    uuid("topic_id").since(6),
    structs("partitions", OFFSET),
];

pub(super) static TXN_OFFSET_COMMIT: Schema = Schema::new(
    3,
    &[
        string("transactional_id"),
        string("group_id"),
        int64("producer_id"),
        int16("producer_epoch"),
        int32("generation_id").since(3),
        string("member_id").since(3),
        string("group_instance_id").since(3).nullable(),
        structs("topics", TOPIC_OFFSETS),
    ],
);

pub(super) static DESCRIBE_TRANSACTIONS: Schema = Schema::new(0, &[strings("transactional_ids")]);

pub(super) static LIST_TRANSACTIONS: Schema = Schema::new(
    0,
    &[
        strings("state_filters"),
        int64s("producer_id_filters"),
        int64("duration_filter").since(1),
        string("transactional_id_pattern").since(2).nullable(),
    ],
);
