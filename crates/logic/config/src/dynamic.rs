//! Validates dynamic changes of a broker's configuration (KIP-226).
//!
//! The new values are layered over the properties file, and the result must pass the same checks as at startup. In
//! addition, a change can at most double or halve the size of a thread pool, as in Kafka.

use crate::broker_keys::{broker_key, broker_keys};
use crate::defaults::BrokerDefaults;
use crate::error::{ConfigError, ConfigErrors};
use crate::key::UpdateMode;
use crate::server::ServerConfig;
use crate::sources::providers::is_of_provider;
use crate::topic_tier::SAME_AS_RETENTION;
use crate::{security, value};

/// The keys that set the size of a thread pool. A dynamic change can at most double or halve the size.
const THREAD_POOLS: &[&str] = &[
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

/// Keys and key prefixes that can be changed at run time only for a single listener, as `listener.name.NAME.KEY`.
const OF_ONE_LISTENER: &[&str] = &[
    "ssl.engine.factory.class",
    "ssl.key.password",
    "ssl.keystore.",
    "ssl.truststore.",
];

/// The broker resource that a client changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerScope {
    /// One broker, by its id.
    Broker,
    /// All brokers: the resource with the empty name.
    Cluster,
}

/// Checks a single value for a broker resource.
///
/// # Errors
/// Unknown keys, keys that need a restart, keys that can't change for all brokers together, and invalid values.
pub fn validate_broker_config(key: &str, value: &str, scope: BrokerScope) -> Result<(), ConfigError> {
    if is_of_provider(key) {
        return Ok(());
    }
    let row = broker_key(key).ok_or_else(|| ConfigError::unknown(key, broker_keys()))?;
    let refused = |reason: &str| {
        Err(ConfigError::NotDynamic {
            key: key.to_owned(),
            reason: reason.to_owned(),
        })
    };
    if OF_ONE_LISTENER.iter().any(|start| key.starts_with(start)) {
        return refused("it must be set for one listener, as in listener.name.external.ssl.keystore.location");
    }
    match (row.update, scope) {
        (UpdateMode::ReadOnly, _) => refused("set it in the node's file and restart the node"),
        (UpdateMode::PerBroker, BrokerScope::Cluster) => {
            refused("it must be set for one broker, not as a cluster-wide default")
        }
        (UpdateMode::PerBroker, BrokerScope::Broker) | (UpdateMode::ClusterWide, _) => row.validate(value),
    }
}

impl BrokerDefaults {
    /// Checks the configuration that would result if `configs` replaced all dynamic values of `scope`.
    ///
    /// # Errors
    /// The first error that the change introduces. Errors that the current configuration already has are ignored.
    pub fn check_change<K, V>(
        &self,
        scope: BrokerScope,
        configs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<(), ConfigError>
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        let next = self.replacing(scope, configs);
        security::check_change(self, &next)?;
        let errors = |configs: &Self| match ServerConfig::without_security(&configs.merged()) {
            Ok(_) => Vec::new(),
            Err(ConfigErrors(errors)) => errors,
        };
        let refused = errors(&next);
        if !refused.is_empty() {
            let present = errors(self);
            if let Some(error) = refused.into_iter().find(|error| !present.contains(error)) {
                return Err(error);
            }
        }
        match next.check_tiers() {
            Err(error) if self.check_tiers().as_ref() != Err(&error) => return Err(error),
            Ok(()) | Err(_) => {}
        }
        THREAD_POOLS.iter().try_for_each(|key| self.check_threads(&next, key))
    }

    /// Checks the keys of tiered storage. Local retention can't exceed the total retention. The remote copy lag can't
    /// exceed local retention, because a segment must be copied to remote storage before it is deleted locally.
    fn check_tiers(&self) -> Result<(), ConfigError> {
        for unit in ["ms", "bytes"] {
            let (key, copied) = (
                format!("log.local.retention.{unit}"),
                format!("log.remote.copy.lag.{unit}"),
            );
            let kept = self.topic_value(&format!("retention.{unit}"));
            let kept = kept.and_then(|text| value::long(&text).ok()).unwrap_or(-1);
            let local = self.number(&key).unwrap_or(SAME_AS_RETENTION);
            if kept >= 0 && local != SAME_AS_RETENTION && !(0..=kept).contains(&local) {
                let expected = format!("must not be more than log.retention.{unit} ({kept})");
                return Err(ConfigError::invalid(key, local.to_string(), expected));
            }
            let local = if local == SAME_AS_RETENTION { kept } else { local };
            let lag = self.number(&copied).unwrap_or(0);
            if local >= 0 && lag > local {
                let expected = format!("must not be more than {key} ({local})");
                return Err(ConfigError::invalid(copied, lag.to_string(), expected));
            }
        }
        Ok(())
    }

    fn check_threads(&self, next: &Self, key: &str) -> Result<(), ConfigError> {
        let (Some(now), Some(wanted)) = (self.number(key), next.number(key)) else {
            return Ok(());
        };
        let (low, high) = (now / 2, now.saturating_mul(2));
        if wanted == now || (low..=high).contains(&wanted) {
            return Ok(());
        }
        let expected = format!("must be between {low} and {high} (half and double the current value, {now})");
        Err(ConfigError::invalid(key, wanted.to_string(), expected))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::properties::Properties;

    const FILE: &str = "process.roles=broker\nnode.id=1\nlisteners=PLAINTEXT://:1\ncontroller.listener.names=CONTROLLER\n\
                        controller.quorum.voters=2@localhost:2\nlog.dirs=/a,/b\nnum.io.threads=6\n";

    fn change(now: &str, key: &str, value: &str) -> Result<(), ConfigError> {
        let broker = BrokerDefaults::new(Properties::parse(&format!("{FILE}{now}")));
        broker.check_change(BrokerScope::Broker, [(key, value)])
    }

    #[test]
    fn only_dynamic_keys_can_change_at_run_time() {
        let check = validate_broker_config;
        assert_eq!(check("log.retention.ms", "5", BrokerScope::Cluster), Ok(()));
        assert!(check("log.retention.ms", "x", BrokerScope::Cluster).is_err());
        assert!(check("node.id", "5", BrokerScope::Broker).is_err());
        assert!(check("listeners", "PLAINTEXT://:1", BrokerScope::Cluster).is_err());
        assert!(check("no.such.key", "5", BrokerScope::Broker).is_err());
        assert!(check("ssl.keystore.type", "PEM", BrokerScope::Broker).is_err());
        assert_eq!(
            check("listener.name.a.ssl.keystore.type", "PEM", BrokerScope::Broker),
            Ok(())
        );
    }

    #[test]
    fn a_change_is_checked_together_with_the_file() {
        assert_eq!(change("", "cordoned.log.dirs", "/b"), Ok(()));
        for (key, value) in [
            ("cordoned.log.dirs", "/c"),
            ("log.cleaner.threads", "200"),
            ("listeners", "nonsense"),
            ("group.consumer.assignment.interval.ms", "15001"),
        ] {
            assert!(change("", key, value).is_err(), "{key}={value}");
        }
        // An error that the file already has doesn't prevent other changes.
        assert_eq!(change("max.connections=0\n", "log.retention.ms", "5"), Ok(()));
    }

    #[test]
    fn thread_pools_are_doubled_or_halved_at_most() {
        for (value, allowed) in [("2", false), ("3", true), ("12", true), ("13", false)] {
            assert_eq!(change("", "num.io.threads", value).is_ok(), allowed, "{value}");
        }
    }

    #[test]
    fn local_retention_cannot_exceed_retention() {
        let file = "log.retention.minutes=1\n";
        assert_eq!(change(file, "log.local.retention.ms", "60000"), Ok(()));
        assert!(change(file, "log.local.retention.ms", "60001").is_err());
        assert!(change(file, "log.local.retention.ms", "-1").is_err());
        assert!(change(file, "log.remote.copy.lag.ms", "60001").is_err());
        assert_eq!(change("log.retention.ms=-1\n", "log.local.retention.ms", "-1"), Ok(()));
    }
}
