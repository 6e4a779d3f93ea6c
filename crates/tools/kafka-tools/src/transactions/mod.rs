//! `kafka-transactions` (`TransactionsCommand`, KIP-664).
//!
//! `command` defines the options. `coordinators` asks transaction coordinators about transactional ids. `producers`
//! asks replicas about their producers. `hanging` compares the coordinators' answers with the replicas' answers.

mod command;
mod coordinators;
mod hanging;
mod producers;

pub(super) use command::{OPTIONS, run};
