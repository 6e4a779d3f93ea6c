//! Schemas of requests about configurations and quotas.
//!
//! They follow Kafka's `DescribeConfigsRequest.json` and so on, in the supported versions. In Kafka, AlterConfigs and
//! IncrementalAlterConfigs have structures with the same names, but with different fields.

use super::super::schema::{Field, Schema, boolean, int8, int8s, int64, string, strings, structs};

const DESCRIBE_CONFIGS_RESOURCE: &[Field] = &[
    int8("resource_type"),
    string("resource_name"),
    strings("configuration_keys").nullable(),
];

pub(super) static DESCRIBE_CONFIGS: Schema = Schema::new(
    4,
    &[
        structs("resources", DESCRIBE_CONFIGS_RESOURCE),
        boolean("include_synonyms"),
        boolean("include_documentation").since(3),
    ],
);

const ALTERABLE_CONFIG: &[Field] = &[string("name"), string("value").nullable()];

const ALTER_CONFIGS_RESOURCE: &[Field] = &[
    int8("resource_type"),
    string("resource_name"),
    structs("configs", ALTERABLE_CONFIG),
];

pub(super) static ALTER_CONFIGS: Schema = Schema::new(
    2,
    &[structs("resources", ALTER_CONFIGS_RESOURCE), boolean("validate_only")],
);

const INCREMENTAL_CONFIG: &[Field] = &[string("name"), int8("config_operation"), string("value").nullable()];

const INCREMENTAL_RESOURCE: &[Field] = &[
    int8("resource_type"),
    string("resource_name"),
    structs("configs", INCREMENTAL_CONFIG),
];

pub(super) static INCREMENTAL_ALTER_CONFIGS: Schema = Schema::new(
    1,
    &[structs("resources", INCREMENTAL_RESOURCE), boolean("validate_only")],
);

pub(super) static LIST_CONFIG_RESOURCES: Schema = Schema::new(0, &[int8s("resource_types").since(1)]);

const QUOTA_FILTER: &[Field] = &[string("entity_type"), int8("match_type"), string("match").nullable()];

pub(super) static DESCRIBE_CLIENT_QUOTAS: Schema =
    Schema::new(1, &[structs("components", QUOTA_FILTER), boolean("strict")]);

const QUOTA_ENTITY: &[Field] = &[string("entity_type"), string("entity_name").nullable()];

// `value` is a float64. It is declared as int64, because only its size of eight bytes matters here.
const QUOTA_OPERATION: &[Field] = &[string("key"), int64("value"), boolean("remove")];

const QUOTA_CHANGE: &[Field] = &[structs("entity", QUOTA_ENTITY), structs("ops", QUOTA_OPERATION)];

pub(super) static ALTER_CLIENT_QUOTAS: Schema =
    Schema::new(1, &[structs("entries", QUOTA_CHANGE), boolean("validate_only")]);
