//! Client quotas (KIP-13, KIP-219, KIP-546): the quota that applies to a client, its measured rate, and its throttle
//! time.
//!
//! - [`applicable()`] finds the quota of a user and client id.
//! - [`Rate`] measures over windows like Kafka's sampled rates, so that throttle times are the same.
//! - [`TokenBucket`] allows a burst, and then throttles until the excess tokens are refilled (KIP-599).
//! - [`ClientMap`] stores a rate or bucket for each client, and drops idle ones.
//! - [`UsageTable`] keeps the recent usage of the heaviest clients, with or without a quota.
//! - [`UsageTotals`] keeps the whole usage of each user, for the metrics.
//! - [`FairQueue`] orders the clients that wait for the CPU or a disk.
//!
//! The caller supplies the current time.

mod applicable;
mod client_map;
mod fair_queue;
mod rate;
mod token_bucket;
mod usage_table;
mod usage_totals;

pub use applicable::{Applicable, applicable};
pub use client_map::ClientMap;
pub use fair_queue::FairQueue;
pub use rate::{Rate, Windows};
pub use token_bucket::TokenBucket;
pub use usage_table::{UsageRates, UsageTable};
pub use usage_totals::UsageTotals;
