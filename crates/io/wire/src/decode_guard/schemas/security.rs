//! Schemas of requests about logins, ACLs, delegation tokens and SCRAM users.

use super::super::schema::{Field, Schema, bytes, int8, int32, int64, string, structs};

/// No version of `SaslHandshake` is flexible.
pub(super) static SASL_HANDSHAKE: Schema = Schema::new(i16::MAX, &[string("mechanism")]);

pub(super) static SASL_AUTHENTICATE: Schema = Schema::new(2, &[bytes("auth_bytes")]);

pub(super) static DESCRIBE_ACLS: Schema = Schema::new(2, ACL_FILTER);

const ACL_CREATION: &[Field] = &[
    int8("resource_type"),
    string("resource_name"),
    int8("resource_pattern_type"),
    string("principal"),
    string("host"),
    int8("operation"),
    int8("permission_type"),
];

pub(super) static CREATE_ACLS: Schema = Schema::new(2, &[structs("creations", ACL_CREATION)]);

const ACL_FILTER: &[Field] = &[
    int8("resource_type_filter"),
    string("resource_name_filter").nullable(),
    int8("pattern_type_filter"),
    string("principal_filter").nullable(),
    string("host_filter").nullable(),
    int8("operation"),
    int8("permission_type"),
];

pub(super) static DELETE_ACLS: Schema = Schema::new(2, &[structs("filters", ACL_FILTER)]);

const PRINCIPAL: &[Field] = &[string("principal_type"), string("principal_name")];

pub(super) static CREATE_DELEGATION_TOKEN: Schema = Schema::new(
    2,
    &[
        string("owner_principal_type").since(3).nullable(),
        string("owner_principal_name").since(3).nullable(),
        structs("renewers", PRINCIPAL),
        int64("max_lifetime_ms"),
    ],
);

pub(super) static RENEW_DELEGATION_TOKEN: Schema = Schema::new(2, &[bytes("hmac"), int64("renew_period_ms")]);

pub(super) static EXPIRE_DELEGATION_TOKEN: Schema = Schema::new(2, &[bytes("hmac"), int64("expiry_time_period_ms")]);

pub(super) static DESCRIBE_DELEGATION_TOKEN: Schema = Schema::new(2, &[structs("owners", PRINCIPAL).nullable()]);

const USER_NAME: &[Field] = &[string("name")];

pub(super) static DESCRIBE_USER_SCRAM_CREDENTIALS: Schema = Schema::new(0, &[structs("users", USER_NAME).nullable()]);

const SCRAM_DELETION: &[Field] = &[string("name"), int8("mechanism")];
const SCRAM_UPSERTION: &[Field] = &[
    string("name"),
    int8("mechanism"),
    int32("iterations"),
    bytes("salt"),
    bytes("salted_password"),
];

pub(super) static ALTER_USER_SCRAM_CREDENTIALS: Schema = Schema::new(
    0,
    &[
        structs("deletions", SCRAM_DELETION),
        structs("upsertions", SCRAM_UPSERTION),
    ],
);
