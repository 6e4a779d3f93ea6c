//! Per-client state: quota usage, and the metrics that clients push (KIP-714).

mod client_quotas;
mod client_telemetry;

pub(crate) use client_quotas::{Charge, ClientQuotas, QuotaClient, QuotaKind};
pub use client_telemetry::ClientTelemetry;
