//! What a command needs around the procedures of `admin`: its options, its output, its process and librdkafka.
//!
//! * `connection_options`, `registry_option`, `profiles`, `cluster_choice`: which cluster a command means.
//! * `provider_options`, `token_file`: the identity provider, and the tokens of a profile.
//! * `choices`, `duration`, `point_in_time`, `size`, `pair`: parsers for what users enter.
//! * `output`, `progress`: tables, JSON, notes and errors, with control characters escaped.
//! * `program`, `stop_signal`, `file_limit`: the tool's own process, with its signals and limits.
//! * `clients`: librdkafka's producers and consumers. `relay`: TLS and SASL for them.
//! * `cluster_state`: blocking requests, for the threads of a test run. `local_security`: TLS and SASL for local clusters.

pub mod choices;
pub mod clients;
pub mod cluster_choice;
pub mod cluster_state;
pub mod connection_options;
pub mod duration;
pub mod file_limit;
pub mod local_security;
pub mod output;
pub mod pair;
pub mod point_in_time;
pub mod profiles;
pub mod program;
pub mod progress;
pub mod provider_options;
pub mod registry_option;
pub mod relay;
pub mod size;
pub mod stop_signal;
pub mod token_file;
