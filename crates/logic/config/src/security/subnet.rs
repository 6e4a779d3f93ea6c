//! A range of IP addresses, as in `10.0.0.0/8`.

use core::net::IpAddr;
use std::str::FromStr;

/// One address, or all addresses with a prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subnet {
    address: IpAddr,
    host_bits: u32,
}

impl Subnet {
    /// Whether `address` is in the range. An IPv4 address equals its IPv6 form.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        let bits = |address: IpAddr| match address {
            IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
            IpAddr::V6(address) => address.to_bits(),
        };
        (bits(self.address) ^ bits(address)).leading_zeros() + self.host_bits >= u128::BITS
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(2, '/');
        let address: IpAddr = parts.next()?.parse().ok()?;
        let width = if address.is_ipv4() { u32::BITS } else { u128::BITS };
        let prefix = parts.next().map_or(Ok(width), str::parse::<u32>).ok()?;
        let host_bits = width.checked_sub(prefix)?;
        Some(Self { address, host_bits })
    }
}

impl FromStr for Subnet {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or("expected an IP address, or a range such as 10.0.0.0/8")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_ends_at_its_prefix() {
        for (range, inside, outside) in [
            ("10.0.0.1", "::ffff:10.0.0.1", "10.0.0.0"),
            ("10.0.0.0/8", "10.255.0.1", "11.0.0.0"),
            ("0.0.0.0/0", "192.0.2.1", "::1"),
            ("fd00::/8", "fdff::1", "fc00::1"),
        ] {
            let subnet = Subnet::parse(range).unwrap();
            let found = [inside, outside].map(|it| subnet.contains(it.parse().unwrap()));
            assert_eq!(found, [true, false], "{range}");
        }
        assert_eq!(["proxy", "10.0.0.0/33", "10.0.0.0/"].map(Subnet::parse), [None; 3]);
    }
}
