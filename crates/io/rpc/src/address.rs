//! The address of a node's internal services.

use std::fmt;

/// A host name or IP address, and a port. A name is resolved again for each connection, because its address may change.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PeerAddress {
    /// The name or address, IPv6 without brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl PeerAddress {
    /// An address with this host and port.
    #[must_use]
    pub fn new(host: &str, port: u16) -> Self {
        Self {
            host: host.to_owned(),
            port,
        }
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
