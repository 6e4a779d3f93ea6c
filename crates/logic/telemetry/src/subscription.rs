//! The metrics that one client must push, and how often. Merges all of the cluster's subscriptions that match the
//! client.

use std::collections::BTreeSet;

use config::client_metrics::{ClientMetricsSubscription, ClientTrait, DEFAULT_INTERVAL_MS};
use types::ClientInstanceId;

/// The value of `metrics` that subscribes to every metric.
const ALL: &str = "*";

/// The properties of a client that a subscription can match.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientDescription {
    /// The client id in the request header. Subscriptions match it as `client_id`.
    pub client_id: String,
    /// `client_software_name`, from ApiVersions.
    pub software_name: String,
    /// `client_software_version`, from ApiVersions.
    pub software_version: String,
    /// The client's IP address. Subscriptions match it as `client_source_address`.
    pub source_address: String,
    /// The client's port. Subscriptions match it as `client_source_port`.
    pub source_port: String,
}

/// The metrics that a client must push, and how often.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// The subscription's id. It is the same on every broker, because a client may fetch its subscription from one
    /// broker and push to another.
    pub id: i32,
    /// The time between two pushes, in milliseconds.
    pub interval_ms: i32,
    /// Prefixes of metric names. `*` alone means all metrics, an empty list none.
    pub metrics: Vec<String>,
}

impl Subscription {
    /// Merges the subscriptions that match this client: all their metrics, and the shortest interval.
    pub(crate) fn of(
        all: &[ClientMetricsSubscription],
        instance_id: ClientInstanceId,
        client: &ClientDescription,
    ) -> Self {
        let instance_name = instance_id.to_string();
        let of = |wanted| match wanted {
            ClientTrait::InstanceId => instance_name.as_str(),
            ClientTrait::Id => client.client_id.as_str(),
            ClientTrait::SoftwareName => client.software_name.as_str(),
            ClientTrait::SoftwareVersion => client.software_version.as_str(),
            ClientTrait::SourceAddress => client.source_address.as_str(),
            ClientTrait::SourcePort => client.source_port.as_str(),
        };
        let matching = all.iter().filter(|subscription| subscription.is_for(of));
        let mut interval_ms = DEFAULT_INTERVAL_MS;
        let mut metrics = BTreeSet::new();
        for subscription in matching {
            interval_ms = interval_ms.min(subscription.interval_ms);
            metrics.extend(subscription.metrics.iter().map(String::as_str));
        }
        if metrics.contains(ALL) {
            metrics = BTreeSet::from([ALL]);
        }
        let metrics: Vec<String> = metrics.into_iter().map(str::to_owned).collect();
        Self {
            id: id(&metrics, interval_ms, instance_id),
            interval_ms,
            metrics,
        }
    }
}

/// Computes the subscription id as a checksum of metrics, interval and client, so that any change gives a new id.
fn id(metrics: &[String], interval_ms: i32, instance_id: ClientInstanceId) -> i32 {
    let mut checksum = types::crc32c(&interval_ms.to_be_bytes());
    for metric in metrics {
        checksum = types::crc32c_append(checksum, metric.as_bytes());
        checksum = types::crc32c_append(checksum, b"\n");
    }
    types::crc32c_append(checksum, instance_id.0.as_bytes()).cast_signed()
}
