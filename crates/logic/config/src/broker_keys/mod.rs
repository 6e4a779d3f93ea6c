//! All broker configuration keys of Kafka 4.x, in tables by subject, and Klamm's few own keys.
//!
//! Names, types, defaults, limits and update modes are Kafka's, except for the defaults listed in
//! `differences::DEFAULTS`. A key marked `Accepts` is validated, stored and returned by DescribeConfigs, but has no
//! effect. The module `without_effect` says what to use instead.

mod balance;
mod groups;
mod log;
mod lookup;
mod network;
mod nodes;
mod replication;
mod security;
mod tiered;
mod transactions;

pub use lookup::{BROKER_TABLES, all_broker_keys, broker_key, broker_keys};
pub(crate) use lookup::{dynamic_keys, internal_keys, is_plugins, is_removed, nearest_broker_key};
