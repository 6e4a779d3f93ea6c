//! Reads the connection limits from the current configuration. They are dynamic and may differ between listeners
//! (KIP-402, KIP-612).

use std::collections::HashMap;

use config::{BrokerDefaults, host_limits};
use rpc::Limits;

const MAX: &str = "max.connections";
const CREATION_RATE: &str = "max.connection.creation.rate";
const UNLIMITED: i32 = i32::MAX;

/// The limits for open connections, for all listeners and for each of `listeners`.
pub fn connection_limits<'a>(configs: &BrokerDefaults, listeners: impl IntoIterator<Item = &'a str>) -> Limits {
    let limit = |key| configs.number(key).map_or(usize::MAX, count);
    let own = |name: &str| Some((name.to_owned(), count(own_number(configs, name, MAX)?)));
    let hosts = host_limits(configs.get("max.connections.per.ip.overrides").unwrap_or_default());
    Limits {
        max: limit(MAX),
        by_listener: listeners.into_iter().filter_map(own).collect(),
        max_per_address: limit("max.connections.per.ip"),
        by_host: hosts.map(|(host, limit)| (host.to_owned(), count(limit))).collect(),
    }
}

/// The limits for new connections per second. A listener without an entry is unlimited.
#[derive(Debug, Default, PartialEq)]
pub(super) struct CreationRates {
    /// The limit for all listeners together, except the inter-broker listener.
    pub(super) all: Option<f64>,
    by_listener: HashMap<String, f64>,
}

impl CreationRates {
    pub(super) fn new<'a>(configs: &BrokerDefaults, listeners: impl IntoIterator<Item = &'a str>) -> Self {
        let all = configs.number(CREATION_RATE).and_then(rate);
        let own = |name: &str| {
            let own = own_number(configs, name, CREATION_RATE);
            Some((name.to_owned(), own.map_or(all, rate)?))
        };
        Self {
            all,
            by_listener: listeners.into_iter().filter_map(own).collect(),
        }
    }

    /// The limit for one listener, or `None` if it is unlimited.
    pub(super) fn of(&self, listener: &str) -> Option<f64> {
        self.by_listener.get(listener).copied()
    }
}

/// The number that `listener.name.NAME.KEY` sets for one listener, or `None` if that key isn't set.
fn own_number(configs: &BrokerDefaults, listener: &str, key: &str) -> Option<i64> {
    let key = format!("listener.name.{}.{key}", listener.to_ascii_lowercase());
    configs.get(&key)?;
    configs.number(&key)
}

fn count(limit: i64) -> usize {
    usize::try_from(limit).unwrap_or_default()
}

fn rate(limit: i64) -> Option<f64> {
    let limit = i32::try_from(limit).ok()?;
    (limit != UNLIMITED).then(|| f64::from(limit))
}

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;

    #[test]
    fn a_listeners_own_value_wins_over_the_nodes() {
        let file = "max.connections=7\nlistener.name.clients.max.connections=3\nmax.connections.per.ip.overrides=10.0.0.1:2, b:0\n\
                    max.connection.creation.rate=5\nlistener.name.clients.max.connection.creation.rate=9\n";
        let configs = BrokerDefaults::new(Properties::parse(file));
        let limits = connection_limits(&configs, ["CLIENTS", "BROKERS"]);
        let expected = Limits {
            max: 7,
            by_listener: HashMap::from([("CLIENTS".to_owned(), 3)]),
            max_per_address: i32::MAX as usize,
            by_host: vec![("10.0.0.1".to_owned(), 2), ("b".to_owned(), 0)],
        };
        assert_eq!(limits, expected);
        let rates = CreationRates::new(&configs, ["CLIENTS", "BROKERS"]);
        assert_eq!(
            (rates.all, rates.of("CLIENTS"), rates.of("BROKERS")),
            (Some(5.0), Some(9.0), Some(5.0))
        );
        let none = CreationRates::new(&BrokerDefaults::default(), ["CLIENTS"]);
        assert_eq!(none, CreationRates::default());
    }
}
