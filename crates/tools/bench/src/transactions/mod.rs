//! `klamm bench transactions`: producers that each commit one transaction after the other.
//!
//! librdkafka isn't used here. It lacks the protocol of KIP-890, and the delays of its internal timers would add to the
//! latency of every transaction. One thread drives all producers through Klamm's own Kafka client.
//!
//! * `command`: the options, the measurement and its result.
//! * `producer`: the requests of a transaction. `batches`: its records.

mod batches;
mod command;
mod producer;

pub(crate) use command::TransactionsArgs;
