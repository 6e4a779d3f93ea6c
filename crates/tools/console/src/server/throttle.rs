//! Limits the failed sign-ins of each browser address. Brokers see only the console's address, so they can't.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The most failed sign-ins of one address within [`WINDOW`].
const FAILURES_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(5 * 60);
/// The most addresses with failures. While the table is full, other addresses must wait, too.
const ADDRESSES_MAX: usize = 16_384;

/// The recent failures by address.
#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<HashMap<IpAddr, Failures>>);

#[derive(Debug)]
struct Failures {
    count: u32,
    until: Instant,
}

impl Throttle {
    /// Counts an attempt as failed, before it is made, so that parallel attempts can't pass the limit.
    ///
    /// # Errors
    /// How long the address must wait.
    pub(super) fn charge(&self, address: IpAddr) -> Result<(), Duration> {
        let (mut all, now, key) = (self.0.lock(), Instant::now(), network(address));
        all.retain(|_, failures| failures.until > now);
        if all.len() >= ADDRESSES_MAX && !all.contains_key(&key) {
            return Err(WINDOW);
        }
        let until = now + WINDOW;
        let failures = all.entry(key).or_insert(Failures { count: 0, until });
        if failures.count >= FAILURES_MAX {
            return Err(failures.until - now);
        }
        failures.count += 1;
        Ok(())
    }

    /// Takes back the charge of an attempt that wasn't refused. Earlier failures stay.
    pub(super) fn refund(&self, address: IpAddr) {
        if let Some(failures) = self.0.lock().get_mut(&network(address)) {
            failures.count = failures.count.saturating_sub(1);
        }
    }
}

/// An IPv6 host can use any address of its /64 network.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_address_waits_after_ten_failures_whatever_succeeded_between_them() {
        let throttle = Throttle::default();
        let [one, neighbour, other] = ["2001:db8::1", "2001:db8::2", "192.0.2.1"].map(|it| it.parse().unwrap());
        for _ in 0..FAILURES_MAX {
            throttle.charge(one).unwrap();
            throttle.refund(one);
            throttle.charge(one).unwrap();
        }
        assert_eq!(throttle.charge(neighbour), Err(WINDOW));
        assert_eq!(throttle.charge(other), Ok(()));
        tokio::time::advance(WINDOW).await;
        assert_eq!(throttle.charge(one), Ok(()));
    }
}
