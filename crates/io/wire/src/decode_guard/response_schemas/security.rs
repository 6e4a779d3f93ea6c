//! The responses about ACLs, users, delegation tokens and quotas.

use crate::decode_guard::schema::{Field, NEVER, Schema, bytes, int8, int16, int32, int64, string, strings, structs};

pub(super) const SASL_HANDSHAKE: Schema = Schema::new(NEVER, &[int16("error_code"), strings("mechanisms")]);

const DESCRIBE_ACLS_ACLS: &[Field] = &[
    string("principal"),
    string("host"),
    int8("operation"),
    int8("permission_type"),
];

const DESCRIBE_ACLS_RESOURCES: &[Field] = &[
    int8("resource_type"),
    string("resource_name"),
    int8("pattern_type"),
    structs("acls", DESCRIBE_ACLS_ACLS),
];

pub(super) const DESCRIBE_ACLS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("resources", DESCRIBE_ACLS_RESOURCES),
    ],
);

pub(super) const CREATE_ACLS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        structs("results", &[int16("error_code"), string("error_message")]),
    ],
);

const DELETE_ACLS_MATCHING_ACLS: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    int8("resource_type"),
    string("resource_name"),
    int8("pattern_type"),
    string("principal"),
    string("host"),
    int8("operation"),
    int8("permission_type"),
];

const DELETE_ACLS_FILTER_RESULTS: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    structs("matching_acls", DELETE_ACLS_MATCHING_ACLS),
];

pub(super) const DELETE_ACLS: Schema = Schema::new(
    2,
    &[
        int32("throttle_time_ms"),
        structs("filter_results", DELETE_ACLS_FILTER_RESULTS),
    ],
);

const DESCRIBE_DELEGATION_TOKEN_TOKENS: &[Field] = &[
    string("principal_type"),
    string("principal_name"),
    string("token_requester_principal_type").since(3),
    string("token_requester_principal_name").since(3),
    int64("issue_timestamp"),
    int64("expiry_timestamp"),
    int64("max_timestamp"),
    string("token_id"),
    bytes("hmac"),
    structs("renewers", &[string("principal_type"), string("principal_name")]),
];

pub(super) const DESCRIBE_DELEGATION_TOKEN: Schema = Schema::new(
    2,
    &[
        int16("error_code"),
        structs("tokens", DESCRIBE_DELEGATION_TOKEN_TOKENS),
        int32("throttle_time_ms"),
    ],
);

const DESCRIBE_CLIENT_QUOTAS_ENTRIES: &[Field] = &[
    structs("entity", &[string("entity_type"), string("entity_name")]),
    structs("values", &[string("key"), int64("value")]),
];

pub(super) const DESCRIBE_CLIENT_QUOTAS: Schema = Schema::new(
    1,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("entries", DESCRIBE_CLIENT_QUOTAS_ENTRIES),
    ],
);

const ALTER_CLIENT_QUOTAS_ENTRIES: &[Field] = &[
    int16("error_code"),
    string("error_message"),
    structs("entity", &[string("entity_type"), string("entity_name")]),
];

pub(super) const ALTER_CLIENT_QUOTAS: Schema = Schema::new(
    1,
    &[
        int32("throttle_time_ms"),
        structs("entries", ALTER_CLIENT_QUOTAS_ENTRIES),
    ],
);

const DESCRIBE_USER_SCRAM_CREDENTIALS_RESULTS: &[Field] = &[
    string("user"),
    int16("error_code"),
    string("error_message"),
    structs("credential_infos", &[int8("mechanism"), int32("iterations")]),
];

pub(super) const DESCRIBE_USER_SCRAM_CREDENTIALS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        int16("error_code"),
        string("error_message"),
        structs("results", DESCRIBE_USER_SCRAM_CREDENTIALS_RESULTS),
    ],
);

const ALTER_USER_SCRAM_CREDENTIALS_RESULTS: &[Field] = &[string("user"), int16("error_code"), string("error_message")];

pub(super) const ALTER_USER_SCRAM_CREDENTIALS: Schema = Schema::new(
    0,
    &[
        int32("throttle_time_ms"),
        structs("results", ALTER_USER_SCRAM_CREDENTIALS_RESULTS),
    ],
);
