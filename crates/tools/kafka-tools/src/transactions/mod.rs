//! `kafka-transactions` (`TransactionsCommand`, KIP-664).
//!
//! `command` has the options. `coordinators` asks transaction coordinators about transactional ids. `producers` asks
//! replicas about their producers. `hanging` compares the answers of both.

mod command;
mod coordinators;
mod hanging;
mod producers;

pub(super) use command::{OPTIONS, run};
