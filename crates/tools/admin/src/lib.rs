//! The procedures that the commands, the console and the simulation share. They send requests to any Kafka cluster, and
//! return the results. Options, printing and librdkafka are in `terminal`.
//!
//! * `connection`, `brokers`, `controllers`, `error_advice`: connect, send requests, explain errors.
//! * `topics`, `groups`, `configs`, `quorum`, `partitions`, `rescue`, `acls`, `users`, `node_users`, `quotas`,
//!   `policies`, `transactions`, `mirrors`, `balance`, `usage`: requests by subject.
//! * `cluster`: the description of the whole cluster, with its problems and releases.
//! * `audit`: searches the audit trail.
//! * `schemas`: the client of a schema registry, and records as JSON.
//! * `internal_records`, `json_text`: the records of internal topics, as JSON with ordered fields.
//! * `one_record`: writes one record without librdkafka. `key_places`: the partitions that have a key.
//! * `fetch_window`: the Fetches that read a partition, also backward.
//! * `as_code`: exports a cluster, and makes it match files.
//! * `erase`: removes the records of keys, and checks that no copy is left.
//! * `dry_run`: what a change would do, by the cluster's own rules.
//! * `message_fields`: conversions between plain values and the fields of requests and responses.
//! * `share_consumer`: a member of a share group.
//! * `connection_sources`, `command_config`, `client_properties`, `text_files`: a connection's settings and their files.
//! * `signed_in`: the tokens of `klamm login` in a connection. `disconnect`: ends a user's connections.
//! * `ambient`: the wall clock and the seed.
//! * `notices`: notes and progress. `explain`, `printable`, `words`: the text of errors and findings.
//! * `command_line`, `advice`: command lines that the user can paste, alone and in messages.
//!
//! This crate talks to nodes only through Kafka's protocol and the registry's REST API.

pub mod acls;
pub mod advice;
mod ambient;
pub mod as_code;
pub mod audit;
pub mod balance;
pub mod bootstrap_servers;
pub mod brokers;
pub mod client_properties;
pub mod cluster;
pub mod command_config;
pub mod command_line;
pub mod configs;
pub mod connection;
mod connection_sources;
pub mod controllers;
pub mod disconnect;
pub mod dry_run;
pub mod erase;
pub mod error_advice;
pub mod explain;
pub mod fetch_window;
pub mod groups;
pub mod internal_records;
pub mod json_text;
pub mod key_places;
pub mod message_fields;
pub mod mirrors;
pub mod node_users;
pub mod notices;
pub mod one_record;
pub mod partitions;
pub mod policies;
pub mod printable;
pub mod quorum;
pub mod quotas;
pub mod record_json;
pub mod rescue;
pub mod schemas;
pub mod share_consumer;
pub mod signed_in;
pub mod text_files;
pub mod topics;
pub mod transactions;
pub mod usage;
pub mod users;
pub mod words;
