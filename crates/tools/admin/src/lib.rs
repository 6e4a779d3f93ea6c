//! The admin client that all tools share. It sends admin requests to any Kafka cluster and prints the results.
//!
//! * `connection`, `brokers`, `controllers`, `error_advice`: connect, send requests, explain errors.
//! * `topics`, `groups`, `configs`, `quorum`, `partitions`, `cluster_state`, `acls`, `users`, `node_users`, `quotas`,
//!   `transactions`, `mirrors`, `balance`, `usage`: requests by subject.
//! * `cluster`: the description of the whole cluster, with its problems and releases.
//! * `schemas`: the client of a schema registry, and records as JSON.
//! * `internal_records`, `json_text`: the records of internal topics, as JSON with ordered fields.
//! * `one_record`: writes one record without librdkafka. `key_places`: the partitions that have a key.
//! * `connection_options`, `profiles`, `cluster_choice`: which cluster a command means.
//! * `message_fields`: conversions between plain values and the fields of requests and responses.
//! * `clients`: librdkafka's producers and consumers. `share_consumer`: a member of a share group.
//! * `command_config`, `relay`, `local_security`: TLS and SASL for commands, librdkafka and local clusters.
//! * `output`, `progress`, `explain`, `printable`: tables, JSON, notes and errors, with control characters escaped.
//! * `command_line`, `advice`: command lines that the user can paste, alone and in messages.
//! * `duration`, `point_in_time`, `size`, `pair`, `text_files`, `client_properties`: parsers for what users enter.
//! * `program`, `stop_signal`, `file_limit`: the tool's own process, with its signals and limits.
//!
//! This crate talks to nodes only through Kafka's protocol and the registry's REST API.

pub mod acls;
pub mod advice;
pub mod balance;
pub mod bootstrap_servers;
pub mod brokers;
pub mod choices;
pub mod client_properties;
pub mod clients;
pub mod cluster;
pub mod cluster_choice;
pub mod cluster_state;
pub mod command_config;
pub mod command_line;
pub mod configs;
pub mod connection;
pub mod connection_options;
mod connection_sources;
pub mod controllers;
pub mod duration;
pub mod error_advice;
pub mod explain;
pub mod file_limit;
pub mod groups;
pub mod internal_records;
pub mod json_text;
pub mod key_places;
pub mod local_security;
pub mod message_fields;
pub mod mirrors;
pub mod node_users;
pub mod notices;
pub mod one_record;
pub mod output;
pub mod pair;
pub mod partitions;
pub mod point_in_time;
pub mod printable;
pub mod profiles;
pub mod program;
pub mod progress;
pub mod quorum;
pub mod quotas;
pub mod record_json;
pub mod registry_option;
pub mod relay;
pub mod schemas;
pub mod share_consumer;
pub mod size;
pub mod stop_signal;
pub mod text_files;
pub mod topics;
pub mod transactions;
pub mod usage;
pub mod users;
pub mod words;
