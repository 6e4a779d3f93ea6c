//! The counters that requests update. The replicas' own counters are in `replicas/metrics`.

mod broker_metrics;
mod memory_metrics;
mod request_times;

pub(crate) use broker_metrics::ApiSeries;
pub use broker_metrics::{ApiLabels, BrokerMetrics};
pub use request_times::{RequestTimes, TimeCounts};
