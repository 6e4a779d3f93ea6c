//! What the broker keeps about its clients: how much of their quotas they have used, and the metrics that they push
//! (KIP-714).

mod client_quotas;
mod client_telemetry;

pub(crate) use client_quotas::{Charge, ClientQuotas, QuotaClient, QuotaKind};
pub use client_telemetry::ClientTelemetry;
