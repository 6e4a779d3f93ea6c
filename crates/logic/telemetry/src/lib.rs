//! Client telemetry (KIP-714): the subscriptions of clients, the checks of their pushes, and the pushed metrics.
//!
//! - [`ClientInstances`] holds each client's subscription and latest metrics, and throttles early requests.
//! - [`samples()`] converts a push from OpenTelemetry's format to names, labels and values for Prometheus.
//!
//! TEL-1: memory is bounded, whatever clients send. When the estimated size exceeds [`KEPT_BYTES_MAX`], the metrics of
//! the least recently seen clients are dropped.
//! TEL-2: a client that sends no request for three push intervals is removed, with its metrics.
//!
//! The caller supplies the current time and the client instance ids, and decompresses the payload.

mod instances;
mod otlp;
mod samples;
mod subscription;

pub use instances::{ClientInstances, ClientSamples, KEPT_BYTES_MAX, Push};
pub use samples::{OWN_LABELS, Sample, cut, samples};
pub use subscription::{ClientDescription, Subscription};
