//! The rows of the metrics table about the schema registry.

use super::row::Kind::*;
use super::row::Row;
use super::row::Source::*;

pub(super) const REGISTRY: &[Row] = &[
    Row(
        "klamm_registry_requests",
        Counter,
        "HTTP requests to the schema registry",
        Broker(|_, broker| Some(broker.registry.requests as f64)),
    ),
    Row(
        "klamm_registry_failed_requests",
        Counter,
        "HTTP requests that the schema registry answered with a status of 500 or above",
        Broker(|_, broker| Some(broker.registry.failed_requests as f64)),
    ),
    Row(
        "klamm_registry_subjects",
        Gauge,
        "Subjects. Only the leader of _schemas counts them, from its first request on",
        Broker(|_, broker| Some(broker.registry.subjects as f64)),
    ),
    Row(
        "klamm_registry_schemas",
        Gauge,
        "Schemas. Only the leader of _schemas counts them, from its first request on",
        Broker(|_, broker| Some(broker.registry.schemas as f64)),
    ),
];
