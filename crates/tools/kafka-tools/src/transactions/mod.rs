//! `kafka-transactions` (`TransactionsCommand`, KIP-664).
//!
//! `command` has the options. `coordinators` asks about transactional ids, and `producers` about partitions. `hanging`
//! compares both views.

mod command;
mod coordinators;
mod hanging;
mod producers;

pub(super) use command::{OPTIONS, run};
