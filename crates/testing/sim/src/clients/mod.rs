//! Clients that speak Kafka's protocol over the simulated network. They handle metadata and error codes as librdkafka does.

mod assignment;
mod client;
mod connection;
mod consumer;
mod member;
mod producer;
mod topics;
mod workload;

pub(crate) use client::Client;
pub(crate) use producer::Writer;
pub(crate) use topics::{configuration, deletion};
pub(crate) use workload::{
    COMMIT_MS, CREATE_MS, Clients, FETCH_WAIT_MS, GROUP, REBALANCE_MS, SESSION_MS, TOPIC, UNCLEAN_ELECTION, values_of,
};
