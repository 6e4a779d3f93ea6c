//! The tools that put load on a cluster, to measure or to verify it. All but the share consumer use librdkafka.

mod client_config;
pub(super) mod consumer_perf_test;
mod date_format;
pub(super) mod e2e_latency;
mod events;
mod group_member;
mod latencies;
mod payloads;
pub(super) mod producer_perf_test;
mod read_test;
mod sender;
pub(super) mod share_consumer_perf_test;
mod transactions;
pub(super) mod verifiable_consumer;
pub(super) mod verifiable_producer;
