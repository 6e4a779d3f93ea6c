//! `klamm bench transactions`: producers that each commit one transaction after the other.
//!
//! librdkafka isn't used here. It lacks the protocol of KIP-890, and its timers would be part of every transaction.
//! One thread serves all producers through Klamm's own client.
//!
//! * `command`: the options, the measurement and its result.
//! * `producer`: the requests of a transaction. `batches`: its records. `retry`: the backoffs of Kafka's Java client.

mod batches;
mod command;
mod producer;
mod retry;

pub(crate) use command::TransactionsArgs;
