//! Per-client state: connections, quotas, usage, the metrics that clients push (KIP-714), and the brokers that clients must leave.

mod client_connection;
mod client_groups;
mod client_quotas;
mod client_telemetry;
mod client_usage;
mod departures;
mod newcomer_watch;
mod scarce_resources;
mod shared_timer;
mod throttled_readers;

pub use client_connection::{ClientConnection, ClientSoftware};
pub(crate) use client_quotas::{Charge, ClientQuotas, QuotaClient, QuotaKind};
pub use client_telemetry::ClientTelemetry;
pub use client_usage::{ClientUsage, UserUsage};
pub(crate) use departures::{Departures, KnownDepartures, Notice};
pub(crate) use newcomer_watch::watch_newcomers;
pub(crate) use scarce_resources::scarce_resources;
pub(crate) use shared_timer::SharedTimer;
pub(crate) use throttled_readers::ThrottledReaders;
