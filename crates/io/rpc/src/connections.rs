//! The limits on connections to a node. Kafka's protocol and gRPC share ports, so both kinds of connection count
//! towards the limits.
//!
//! The rules are those of Kafka's `ConnectionQuotas`: a limit for all listeners together, one for each listener, and
//! one for each address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::{SocketPlace, host_addresses};

/// The configured limits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    /// `max.connections`: the limit for all listeners together. It is also the limit for each listener that has no
    /// entry in `by_listener`.
    pub max: usize,
    /// `listener.name.NAME.max.connections`, by the listener's name.
    pub by_listener: HashMap<String, usize>,
    /// `max.connections.per.ip`.
    pub max_per_address: usize,
    /// `max.connections.per.ip.overrides`: host names or addresses with their own limits.
    pub by_host: Vec<(String, usize)>,
}

/// Counts the open connections: in total, by listener, and by address.
#[derive(Debug)]
pub struct ConnectionLimits {
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    limits: Limits,
    /// The connection limit for each IP address of the hosts in `limits.by_host`. A host name that hasn't been resolved
    /// yet has no entry.
    limits_by_address: HashMap<IpAddr, usize>,
    all: usize,
    by_listener: HashMap<String, usize>,
    by_address: HashMap<IpAddr, usize>,
}

/// The slot of one open connection. It counts against the connection limits until it is dropped.
#[derive(Debug)]
pub struct ConnectionSlot {
    limits: Arc<ConnectionLimits>,
    listener: String,
    address: IpAddr,
    place: Option<SocketPlace>,
}

impl ConnectionSlot {
    /// Makes the slot hold the connection's place in a [`SocketBudget`](crate::SocketBudget), too.
    #[must_use]
    pub fn with_place(mut self, place: SocketPlace) -> Self {
        self.place = Some(place);
        self
    }

    /// Whether the connection's address has more connections than its limit, because the limit was lowered.
    #[must_use]
    pub fn exceeds_limit_of_address(&self) -> bool {
        let open = self.limits.open.lock();
        let limit = open.limits_by_address.get(&self.address);
        open.by_address.get(&self.address) > Some(limit.unwrap_or(&open.limits.max_per_address))
    }
}

impl ConnectionLimits {
    /// Creates the counters for these limits, with no connection open.
    pub fn new(limits: Limits) -> Arc<Self> {
        let connections = Arc::new(Self { open: Mutex::default() });
        connections.set(limits);
        connections
    }

    /// Replaces the limits. Open connections stay open.
    pub fn set(self: &Arc<Self>, limits: Limits) {
        let mut open = self.open.lock();
        if open.limits.by_host != limits.by_host {
            open.limits_by_address = host_addresses::literal(&limits.by_host);
            host_addresses::look_up(self, &limits.by_host);
        }
        open.limits = limits;
    }

    /// Stores the resolved addresses of the hosts in `by_host`. Returns false and stores nothing if the per-host limits
    /// have changed during the lookup.
    pub(crate) fn add_addresses(&self, by_host: &[(String, usize)], found: &HashMap<IpAddr, usize>) -> bool {
        let mut open = self.open.lock();
        let is_current = open.limits.by_host == by_host;
        if is_current {
            for (address, limit) in found {
                open.limits_by_address.entry(*address).or_insert(*limit);
            }
        }
        is_current
    }

    /// Counts a new connection, or refuses it.
    ///
    /// # Errors
    /// A limit is reached. The error is the configuration key of that limit.
    pub fn open(self: &Arc<Self>, listener: &str, address: IpAddr) -> Result<ConnectionSlot, &'static str> {
        self.open_within(false, listener, address)
    }

    /// Like [`ConnectionLimits::open`], for a listener that only brokers use. The node-wide `max.connections` limit
    /// doesn't apply, so clients on other listeners can't block replication by using up all connections. The listener's
    /// own limit still applies.
    ///
    /// # Errors
    /// A limit is reached. The error is the configuration key of that limit.
    pub fn open_protected(self: &Arc<Self>, listener: &str, address: IpAddr) -> Result<ConnectionSlot, &'static str> {
        self.open_within(true, listener, address)
    }

    fn open_within(
        self: &Arc<Self>,
        is_protected: bool,
        listener: &str,
        address: IpAddr,
    ) -> Result<ConnectionSlot, &'static str> {
        let mut open = self.open.lock();
        let of_listener = open.by_listener.get(listener).copied().unwrap_or(0);
        let limit = open.limits.by_listener.get(listener).unwrap_or(&open.limits.max);
        let is_full = open.all >= open.limits.max;
        if of_listener >= *limit || (is_full && !is_protected) {
            return Err("max.connections");
        }
        let of_address = open.by_address.get(&address).copied().unwrap_or(0);
        if let Some(own) = open.limits_by_address.get(&address) {
            if of_address >= *own {
                return Err("max.connections.per.ip.overrides");
            }
        } else if of_address >= open.limits.max_per_address {
            return Err("max.connections.per.ip");
        }
        open.all += 1;
        open.by_listener.insert(listener.to_owned(), of_listener + 1);
        open.by_address.insert(address, of_address + 1);
        Ok(ConnectionSlot {
            limits: Arc::clone(self),
            listener: listener.to_owned(),
            address,
            place: None,
        })
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut open = self.limits.open.lock();
        open.all = open.all.saturating_sub(1);
        if let Some(count) = open.by_listener.get_mut(&self.listener) {
            *count = count.saturating_sub(1);
        }
        if let Some(count) = open.by_address.get_mut(&self.address) {
            *count = count.saturating_sub(1);
            if *count == 0 {
                open.by_address.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use tokio::time::{sleep, timeout};

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
    const THERE: IpAddr = IpAddr::V4(Ipv4Addr::BROADCAST);

    fn limits(max: usize, max_per_address: usize) -> Limits {
        Limits {
            max,
            max_per_address,
            ..Limits::default()
        }
    }

    #[test]
    fn connections_are_limited_in_total_and_by_address() {
        let connections = ConnectionLimits::new(limits(3, 2));
        let open = |address| connections.open("A", address);
        let first = open(HERE).unwrap();
        let _second = connections.open("B", HERE).unwrap();
        assert_eq!(open(HERE).unwrap_err(), "max.connections.per.ip");
        let _third = open(THERE).unwrap();
        assert_eq!(connections.open("B", THERE).unwrap_err(), "max.connections");
        drop(first);
        assert!(open(HERE).is_ok());
        connections.set(limits(9, 1));
        assert_eq!(open(HERE).unwrap_err(), "max.connections.per.ip");
        assert_eq!(
            connections.open_protected("A", HERE).unwrap_err(),
            "max.connections.per.ip"
        );
    }

    #[test]
    fn clients_cannot_use_up_the_connections_of_brokers_and_each_listener_has_its_limit() {
        let connections = ConnectionLimits::new(Limits {
            by_listener: HashMap::from([("CLIENTS".to_owned(), 1)]),
            ..limits(2, 9)
        });
        let _client = connections.open("CLIENTS", HERE).unwrap();
        assert_eq!(connections.open("CLIENTS", HERE).unwrap_err(), "max.connections");
        let _other = connections.open("OTHERS", HERE).unwrap();
        assert_eq!(connections.open("OTHERS", HERE).unwrap_err(), "max.connections");
        let brokers = [(); 2].map(|()| connections.open_protected("BROKERS", HERE).unwrap());
        assert_eq!(
            connections.open_protected("BROKERS", HERE).unwrap_err(),
            "max.connections"
        );
        drop(brokers);
        assert!(connections.open_protected("BROKERS", HERE).is_ok());
    }

    #[tokio::test]
    async fn hosts_may_have_their_own_limits() {
        let by_host = |host: &str, limit| Limits {
            by_host: vec![(host.to_owned(), limit)],
            ..limits(9, 1)
        };
        let connections = ConnectionLimits::new(by_host("255.255.255.255", 2));
        let _two = [(); 2].map(|()| connections.open("A", THERE).unwrap());
        assert_eq!(
            connections.open("A", THERE).unwrap_err(),
            "max.connections.per.ip.overrides"
        );
        let _one = connections.open("A", HERE).unwrap();
        assert!(connections.open("A", HERE).is_err());
        // The host name is resolved in the background, so the test retries until its limit takes effect.
        connections.set(by_host("localhost", 2));
        let found = async {
            while connections.open("A", HERE).is_err() {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(20), found).await.unwrap();
    }
}
