//! The address of a node's internal services.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use types::BrokerId;

/// How long a host name may still lead to a node's former address. CoreDNS keeps an answer for 30 s.
const NAME_LAG: Duration = Duration::from_secs(45);

/// A host name or IP address, and a port. A name is resolved again for each connection, because its address may change.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PeerAddress {
    /// The name or address, IPv6 without brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// The node that a call is meant for, if the caller knows it. Any other node refuses the call (NAME-1).
    pub node: Option<BrokerId>,
}

impl PeerAddress {
    /// An address with this host and port.
    #[must_use]
    pub fn new(host: &str, port: u16) -> Self {
        Self {
            host: host.to_owned(),
            port,
            node: None,
        }
    }

    /// This address, for calls that only `node` may answer.
    #[must_use]
    pub fn of(self, node: impl Into<Option<BrokerId>>) -> Self {
        let node = node.into();
        Self { node, ..self }
    }

    /// Whether both have the same host and port, whichever node they are meant for.
    #[must_use]
    pub fn is_at(&self, other: &Self) -> bool {
        self.host == other.host && self.port == other.port
    }
}

/// How long `host` may lead to the wrong machine without a mistake of the operator. Zero if no name server is involved.
#[must_use]
pub fn name_lag(host: &str) -> Duration {
    if host.parse::<IpAddr>().is_ok() || host.eq_ignore_ascii_case("localhost") {
        Duration::ZERO
    } else {
        NAME_LAG
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_ipv6_address_is_shown_in_brackets() {
        assert_eq!(PeerAddress::new("n1", 9093).to_string(), "n1:9093");
        assert_eq!(PeerAddress::new("127.0.0.1", 1).to_string(), "127.0.0.1:1");
        assert_eq!(PeerAddress::new("::1", 65535).to_string(), "[::1]:65535");
    }
}
