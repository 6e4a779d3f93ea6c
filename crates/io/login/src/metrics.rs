//! The metrics of logins and certificates. A node without TLS or SASL listeners exports none of these series.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

type Labels<const N: usize> = [(&'static str, String); N];

/// The metrics of logins and certificates. Clones share their values.
#[derive(Debug, Clone, Default)]
pub struct LoginMetrics {
    logins: Family<Labels<3>, Counter>,
    ended_sessions: Family<Labels<1>, Counter>,
    waiting: Family<Labels<1>, Gauge>,
    certificate_expiry: Family<Labels<1>, Gauge>,
}

impl LoginMetrics {
    /// Registers the metrics with the node's Prometheus registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("klamm_security");
        registry.register(
            "logins",
            "Logins with the result success, reauthentication or failure",
            self.logins.clone(),
        );
        registry.register(
            "waiting_logins",
            "Logins that wait for the node to begin them",
            self.waiting.clone(),
        );
        registry.register(
            "ended_sessions",
            "Connections closed because their session, user or token had ended",
            self.ended_sessions.clone(),
        );
        registry.register(
            "certificate_expiry_timestamp_seconds",
            "When the first certificate of the keystore expires",
            self.certificate_expiry.clone(),
        );
    }

    /// Counts a login attempt by listener, mechanism and result.
    pub fn count_login(&self, listener: &str, mechanism: &str, result: &str) {
        let labels = [("listener", listener), ("mechanism", mechanism), ("result", result)];
        self.logins
            .get_or_create(&labels.map(|(name, value)| (name, value.to_owned())))
            .inc();
    }

    /// Counts a connection that was closed because its session expired or its credential was deleted (LOGIN-4).
    pub fn count_ended_session(&self, listener: &str) {
        self.ended_sessions
            .get_or_create(&[("listener", listener.to_owned())])
            .inc();
    }

    /// The gauge of a listener's logins that haven't begun.
    #[must_use]
    pub fn waiting(&self, listener: &str) -> Gauge {
        self.waiting.get_or_create_owned(&[("listener", listener.to_owned())])
    }

    /// Sets the expiry of a listener's certificate.
    pub fn set_certificate_expiry(&self, listener: &str, unix_seconds: i64) {
        self.certificate_expiry
            .get_or_create(&[("listener", listener.to_owned())])
            .set(unix_seconds);
    }
}
