//! The addresses that an ACL applies to (KIP-1276).

// This crate must do no I/O, so it uses `core::net`. Unlike `std::net`, that module has no sockets.
use core::net::IpAddr;

use crate::WILDCARD;

/// A set of client addresses. An IPv4 client on an IPv6 socket is matched by its IPv4 address, as in Java.
#[derive(Debug, Clone, Copy)]
pub(crate) enum HostPattern {
    Any,
    /// A CIDR range: the addresses that differ from `network` only in their last `free_bits` bits.
    Range {
        network: IpAddr,
        free_bits: u32,
    },
}

impl HostPattern {
    /// Parses the host of an ACL. `None` for a text that matches no address, such as a host name.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text == WILDCARD {
            return Some(Self::Any);
        }
        let mut parts = text.splitn(2, '/');
        let written: IpAddr = parts.next()?.parse().ok()?;
        let free_bits = match parts.next() {
            Some(length) => width(written).checked_sub(length.parse().ok()?)?,
            None => 0,
        };
        let network = written.to_canonical();
        (free_bits <= width(network)).then_some(Self::Range { network, free_bits })
    }

    pub(crate) fn contains(self, address: IpAddr) -> bool {
        let Self::Range { network, free_bits } = self else {
            return true;
        };
        let different = match (network, address.to_canonical()) {
            (IpAddr::V4(network), IpAddr::V4(address)) => u128::from(network.to_bits() ^ address.to_bits()),
            (IpAddr::V6(network), IpAddr::V6(address)) => network.to_bits() ^ address.to_bits(),
            _ => return false,
        };
        different.unbounded_shr(free_bits) == 0
    }
}

fn width(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}
